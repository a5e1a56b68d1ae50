"""System calls that some builds of Python, such as conda's, lack."""

import ctypes

from jepsen_lite.machine.namespaces.privileges import call_libc

RWF_DSYNC, RWF_SYNC, RWF_APPEND, RWF_ATOMIC = 0x2, 0x4, 0x10, 0x40


class _Vector(ctypes.Structure):
    _fields_ = (("base", ctypes.c_char_p), ("length", ctypes.c_size_t))


def pwritev2(file, buffers, offset, flags):
    vectors = (_Vector * len(buffers))(*((data, len(data)) for data in buffers))
    return call_libc("pwritev2", file, vectors, len(buffers), ctypes.c_int64(offset), flags)


def copy_file_range(source, target, count, source_offset=None, target_offset=None):
    read_at, write_at = (
        None if offset is None else ctypes.byref(ctypes.c_int64(offset))
        for offset in (source_offset, target_offset)
    )
    size = ctypes.c_size_t(count)
    return call_libc("copy_file_range", source, read_at, target, write_at, size, 0)
