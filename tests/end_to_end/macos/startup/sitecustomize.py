"""Makes the project's code see macOS, in every process that has this folder on its PYTHONPATH.

Libraries still see Linux, and the kernel is still Linux. So this finds only the use of names, files
and addresses that macOS lacks.
"""

import errno
import fcntl
import os
import resource
import select
import signal
import socket
import sys
import time
from types import ModuleType

MISSING = {
    os: """fdatasync pipe2 memfd_create eventfd pidfd_open posix_fadvise posix_fallocate splice
        sched_getaffinity sched_setaffinity copy_file_range getxattr setxattr listxattr removexattr
        getresuid setresuid getrandom unshare setns waitid O_PATH O_TMPFILE O_DIRECT O_NOATIME
        ST_NOEXEC""",
    select: "epoll EPOLLIN EPOLLOUT EPOLLHUP EPOLLERR EPOLLET POLLRDHUP",
    signal: "pidfd_send_signal sigtimedwait sigwaitinfo SIGRTMIN SIGRTMAX SIGPWR",
    socket: """AF_NETLINK AF_PACKET TCP_KEEPIDLE TCP_USER_TIMEOUT TCP_INFO TCP_QUICKACK TCP_CORK
        SO_PEERCRED SOCK_CLOEXEC SOCK_NONBLOCK MSG_MORE MSG_CMSG_CLOEXEC""",
    fcntl: "F_SETSIG F_SETLEASE F_GETLEASE F_SETPIPE_SZ F_GETPIPE_SZ F_OFD_SETLK F_OFD_GETLK",
    resource: "prlimit",
    time: "CLOCK_BOOTTIME pthread_getcpuclockid",
}
MISSING_IN_LIBC = """prctl unshare setns inotify_init1 timerfd_create memfd_create fallocate syncfs
    sync_file_range umount2 renameat2 process_vm_readv mallopt malloc_trim"""
MISSING_PATHS = ("/proc/", "/sys/", "/dev/fuse/", "/dev/shm/", "/dev/full/", "/dev/net/")
STANDARD_LIBRARY = (os.__file__.removesuffix("os.py"), "<frozen")
AF_NETLINK = socket.AF_NETLINK
F_FULLFSYNC = 51
OPEN_MAX = 10240
SOCKET_PATH_MAX = 103


def is_project(frame):
    file = frame.f_code.co_filename
    if package := file.partition("site-packages/")[2]:
        return package.startswith(("huffleraft", "jepsen_lite"))
    return not file.startswith(STANDARD_LIBRARY)


def disguise(module, names, shown=None):
    """Hide *names* from the project, or give them the value *shown*. Tests can still patch them."""
    values = vars(module)

    def attribute(name, real):
        def get(_):
            if (value := values.get(name)) is real and is_project(sys._getframe(1)):
                value = shown
            if value is None:
                raise AttributeError(name)
            return value

        return property(get, lambda _, new: values.update({name: new}), lambda _: values.pop(name))

    attributes = {name: attribute(name, values.get(name)) for name in names.split()}
    # importlib creates every module with `type(sys)`, and those must not inherit the disguise.
    attributes["__new__"] = lambda _, *arguments: ModuleType(*arguments)
    module.__class__ = type("module", (ModuleType,), attributes)


def fail(number, *path):
    raise OSError(number, os.strerror(number), *path)


def check_path(path):
    is_path = isinstance(path, str | bytes | os.PathLike)
    if is_path and f"{os.fsdecode(path)}/".startswith(MISSING_PATHS):
        fail(errno.ENOENT, os.fspath(path))


def check_address(address):
    if isinstance(address, tuple):
        if str(address[0]).startswith("127.") and address[0] != "127.0.0.1":
            fail(errno.EADDRNOTAVAIL)
    elif len(address) > SOCKET_PATH_MAX or os.fsdecode(address).startswith("\0"):
        fail(errno.ENOENT)


class PathChecking:
    """Wraps a function of `os` that has no audit event. Like it, this never becomes a method."""

    def __init__(self, function):
        self.function = function
        for support in (os.supports_dir_fd, os.supports_fd, os.supports_follow_symlinks):
            if function in support:
                support.add(self)

    def __call__(self, path, **options):
        check_path(path)
        return self.function(path, **options)


def audit(event, arguments):
    match event:
        case "open" | "os.listdir" | "os.scandir":
            check_path(arguments[0])
        case "socket.bind":
            check_address(arguments[1])
        case "socket.__new__" if arguments[1] == AF_NETLINK:
            fail(errno.EAFNOSUPPORT)
        case "ctypes.dlsym" if arguments[1] in MISSING_IN_LIBC.split():
            raise AttributeError(f"dlsym({arguments[1]}): symbol not found")
        case "resource.setrlimit" if arguments[0] == resource.RLIMIT_NOFILE:
            if not 0 <= arguments[1][0] <= OPEN_MAX:
                raise ValueError("current limit exceeds maximum limit")


def fcntl_with_full_sync(fd, command, *arguments, real=fcntl.fcntl, fsync=os.fsync):
    return fsync(fd) if command == F_FULLFSYNC else real(fd, command, *arguments)


fcntl.F_FULLFSYNC, fcntl.fcntl = F_FULLFSYNC, fcntl_with_full_sync
socket.TCP_KEEPALIVE = socket.TCP_KEEPIDLE
os.stat, os.lstat, os.readlink = map(PathChecking, (os.stat, os.lstat, os.readlink))
for one, missing in MISSING.items():
    disguise(one, missing)
disguise(sys, "platform", "darwin")
sys.addaudithook(audit)
