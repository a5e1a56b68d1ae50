"""The messages of the FUSE protocol, as <linux/fuse.h> and fuse(4) define them.

A layout skips the fields that we neither read nor set.
"""

from __future__ import annotations

import os
from enum import IntEnum
from struct import Struct
from typing import Final

VERSION: Final = (7, 37)
WRITE_BYTES_MAX: Final = 1 << 20
REQUEST_BYTES_MAX: Final = WRITE_BYTES_MAX + 4096


class Opcode(IntEnum):
    """The requests that we serve. The kernel has a fallback or a clean error for all others."""

    LOOKUP = 1
    FORGET = 2
    GETATTR = 3
    SETATTR = 4
    READLINK = 5
    SYMLINK = 6
    MKNOD = 8
    MKDIR = 9
    UNLINK = 10
    RMDIR = 11
    RENAME = 12
    LINK = 13
    OPEN = 14
    READ = 15
    WRITE = 16
    STATFS = 17
    RELEASE = 18
    FSYNC = 20
    SETXATTR = 21
    INIT = 26
    OPENDIR = 27
    READDIR = 28
    RELEASEDIR = 29
    FSYNCDIR = 30
    CREATE = 35
    INTERRUPT = 36
    IOCTL = 39
    BATCH_FORGET = 42
    FALLOCATE = 43
    RENAME2 = 45
    TMPFILE = 51


# Flags of INIT.
ASYNC_READ: Final = 1 << 0
BIG_WRITES: Final = 1 << 5
PARALLEL_DIROPS: Final = 1 << 18
MAX_PAGES: Final = 1 << 22

# Flags of the response to OPEN.
KEEP_CACHE: Final = 1 << 1
NO_FLUSH: Final = 1 << 5

# Flags of SETATTR.
SET_MODE: Final = 1 << 0
SET_UID: Final = 1 << 1
SET_GID: Final = 1 << 2
SET_SIZE: Final = 1 << 3
SET_ATIME: Final = 1 << 4
SET_MTIME: Final = 1 << 5
SET_ATIME_NOW: Final = 1 << 7
SET_MTIME_NOW: Final = 1 << 8

# The flag of FSYNC.
DATA_ONLY: Final = 1

# Our own ioctls, for the calls that FUSE does not pass on.
SYNC_DISK: Final = 0x4AE0
WRITE_RANGE: Final = 0x4018_4AE1  # the upper half tells the kernel to send a RANGE along
RANGE: Final = Struct("=QQQ")  # inode, start, end
STAND_IN: Final = 0x4008_4AE2  # the sender will sync for the thread with this NUMBER
AWAIT_SYNC: Final = 0x4AE3  # a stand-in's fsync returns at once, and takes effect only here
EXPECT_NAMING: Final = 0x4008_4AE4  # the thread with this NUMBER is about to rename or link

OWN_OPEN: Final = os.O_RDONLY | os.O_APPEND
"""The flags with which we open a program's file, so that the disk can ignore our `close`."""

IN_HEADER: Final = Struct("=IIQQIII4x")  # length, opcode, unique, inode, uid, gid, thread
OUT_HEADER: Final = Struct("=IiQ")  # length, negative errno, unique

# These two include the header.
WRITE_IN: Final = Struct("=IIQQ24xQ16xI4x")  # length, opcode, unique, inode, offset, open flags
WRITER: Final = Struct("=32xI24xI")  # of a whole write request: thread, write flags
WRITE_CACHE: Final = 1
WRITE_OUT: Final = Struct("=I4xQI4x")  # length, unique, size

INVALIDATE_INODE: Final = 2  # a notification, whose code takes the place of the negative errno
INVALIDATION: Final = Struct("=Qq8x")  # inode, and an offset of -1 for only its attributes
NUMBER: Final = Struct("=Q")  # the whole body of FORGET, and the start of RENAME, LINK and RELEASE
INIT_IN: Final = Struct("=IIII")  # major, minor, read-ahead, flags
INIT_OUT: Final = Struct("=IIIIHHIIH34x")  # the same, two queue limits, write size, tick, pages
BATCH_FORGET_IN: Final = Struct("=I4x")  # count
FORGET_ONE: Final = Struct("=QQ")  # inode, count
SETATTR_IN: Final = Struct("=I12xQ8xqq8xII4xI4xII4x")  # flags, size, times, their ns, mode, owner
CREATE_IN: Final = Struct("=4xI8x")  # mode
MKNOD_IN: Final = Struct("=I12x")  # mode
MKDIR_IN: Final = Struct("=I4x")  # mode
RENAME2_IN: Final = Struct("=QI4x")  # new parent, flags
TRANSFER_IN: Final = Struct("=QQI20x")  # READ and READDIR: handle, offset, size
FSYNC_IN: Final = Struct("=QI4x")  # handle, flags
FALLOCATE_IN: Final = Struct("=8xQQI4x")  # offset, length, mode
RELEASE_IN: Final = Struct("=8xI12x")  # open flags
SETXATTR_IN: Final = Struct("=8x")
IOCTL_IN: Final = Struct("=12xI16x")  # command

IOCTL_OUT: Final = bytes(16)
ENTRY_OUT: Final = Struct("=Q8xQQ8x")  # inode, seconds to cache the name and the attributes
ATTR_OUT: Final = Struct("=Q8x")  # seconds to cache the attributes
ATTR: Final = Struct("=QQQqqqIIIIIII4xI4x")  # inode, sizes, times, mode, links, owner, block size
OPEN_OUT: Final = Struct("=QI4x")  # handle, flags
STATFS_OUT: Final = Struct("=QQQQQIII28x")  # blocks, inodes, block size, name length, block size
DIRENT: Final = Struct("=QQII")  # inode, offset of the next entry, length of the name, type
