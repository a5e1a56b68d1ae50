"""Run a command with only the privileges that a default Docker container has.

    python tests/support/container.py [--root] [OPTIONS OF DOCKER] COMMAND...

The command gets its own processes, network and /dev, a read-only /proc/sys, Docker's capabilities,
and the refusals of Docker's seccomp profile that a program is likely to meet. Its PID 1 never reaps
an orphan, as in GitHub's container jobs. The files and the kernel are the host's, and there is no
AppArmor profile and no control group.

If root starts it without `--root`, the command runs as the user nobody, who must be allowed to use
the current directory. The exit code is `LEFT_PROCESSES` if any process outlives the command.
"""

import argparse
import ctypes
import errno
import fcntl
import os
import platform
import signal
import socket
import struct
import subprocess
import sys
from functools import cache
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
NOBODY = 65534
LEFT_PROCESSES = 99

CAPABILITIES = 0xA804_25FB
"""Docker's default set, as /proc/self/status shows it."""
FURTHER_CAPABILITIES = {"NET_ADMIN": 12, "SYS_PTRACE": 19, "SYS_ADMIN": 21}

MACHINES = ("x86_64", "aarch64")
CLONE, CLONE3 = (56, 220), 435
REFUSED = {
    "add_key": (248, 217),
    "bpf": (321, 280),
    "fanotify_init": (300, 262),
    "kcmp": (312, 272),
    "keyctl": (250, 219),
    "mount": (165, 40),
    "open_by_handle_at": (304, 265),
    "perf_event_open": (298, 241),
    "pivot_root": (155, 41),
    "request_key": (249, 218),
    "setdomainname": (171, 162),
    "sethostname": (170, 161),
    "setns": (308, 268),
    "umount2": (166, 39),
    "unshare": (272, 97),
    "userfaultfd": (323, 282),
}
"""The numbers of these calls on each of the `MACHINES`."""
FOR_SYS_ADMIN = {"mount", "setdomainname", "sethostname", "setns", "umount2", "unshare"}
REFUSED_EVERYWHERE = (*range(425, 434), 438, 440, 442)
"""io_uring, the new mount calls, pidfd_getfd, process_madvise and mount_setattr."""

NEW_MOUNTS, NEW_USERS, NEW_PIDS, NEW_NETWORK = 1 << 17, 1 << 28, 1 << 29, 1 << 30
ANY_NAMESPACE = 0x7E02_0000
READ_ONLY, NO_PROGRAMS, REMOUNT, BIND, RECURSIVE, PRIVATE = 1, 14, 32, 1 << 12, 1 << 14, 1 << 18
SET_DEATH_SIGNAL, SET_SECCOMP, DROP_CAPABILITY = 1, 22, 24


def in_container(*command, as_root=False):
    """Return the arguments that run *command* in the container."""
    return [sys.executable, "-I", __file__, *["--root"] * as_root, *map(str, command)]


def require_container():
    """Skip the test if this machine cannot imitate a container, for example because it is one."""
    import pytest  # noqa: PLC0415  # the script should start quickly

    if platform.machine() not in MACHINES or not _has_namespaces():
        pytest.skip("the imitation of a container needs namespaces, on x86-64 or arm64")


@cache
def _has_namespaces():
    trial = "unshare --map-root-user --net --pid --fork --mount-proc true"
    return subprocess.run(["sh", "-c", trial], capture_output=True, check=False).returncode == 0


def libc(name, *arguments):
    if getattr(ctypes.CDLL(None, use_errno=True), name)(*arguments) < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()), f"{name}{arguments}")


def mount(source, target, flags=0, options=""):
    """Mount *source*, which is a path with `BIND`, and otherwise a type of file system."""
    source = os.fsencode(source)
    libc("mount", source, os.fsencode(target), source, flags, options.encode())


def keep_only(directory, paths):
    """Replace *directory* with one that anyone can read, and that holds only *paths*."""
    originals = {path: os.open(path, os.O_PATH) for path in sorted(paths)}
    mount("tmpfs", directory, options="mode=755")
    for path, descriptor in originals.items():
        original = Path(f"/proc/self/fd/{descriptor}")
        if original.is_dir():
            path.mkdir(parents=True, exist_ok=True)
        else:
            path.parent.mkdir(exist_ok=True)
            path.touch()
        mount(original, path, BIND | RECURSIVE)


def mount_system_directories(options):
    libc("unshare", NEW_MOUNTS)
    mount("none", "/", RECURSIVE | PRIVATE)
    mount("proc", "/proc", NO_PROGRAMS)
    if "systempaths=unconfined" not in options.security_opt:
        mount("/proc/sys", "/proc/sys", BIND)
        mount("none", "/proc/sys", BIND | REMOUNT | READ_ONLY | NO_PROGRAMS)
    dev = Path("/dev")
    devices = "full", "null", "random", "tty", "urandom", "zero", *options.device
    keep_only(dev, [dev / name for name in devices])
    (dev / "shm").mkdir()
    mount("tmpfs", dev / "shm", NO_PROGRAMS, "size=64m")
    (dev / "pts").mkdir()
    mount("devpts", dev / "pts", options="ptmxmode=666")
    (dev / "ptmx").symlink_to("pts/ptmx")
    (dev / "fd").symlink_to("/proc/self/fd")
    for number, name in enumerate(("stdin", "stdout", "stderr")):
        (dev / name).symlink_to(f"fd/{number}")
    keep_only("/run", [])
    Path("/run/.containerenv").touch()  # Podman's mark; Docker's would be in the host's root


def show_to_nobody():
    """Make Python, the project and the current directory reachable, even below /root."""
    needed = {Path(path).resolve() for path in (sys.base_prefix, sys.prefix, ROOT, ".")}
    for parent in sorted({parent for path in needed for parent in path.parents}):
        if not parent.stat().st_mode & 0o001:
            keep_only(parent, [path for path in needed if parent in path.parents])


def start_loopback():
    libc("unshare", NEW_NETWORK)
    set_flags, up = 0x8914, 1
    with socket.socket() as any_socket:
        fcntl.ioctl(any_socket, set_flags, struct.pack("16sh22x", b"lo", up))


def refuse_calls(allowed):
    load, if_equal, if_any_bit, finish = 0x20, 0x15, 0x45, 0x06
    fail, allow, first_argument, filter_mode = 0x5_0000, 0x7FFF_0000, 16, 2
    column = MACHINES.index(platform.machine())
    numbers = [
        *(row[column] for name, row in REFUSED.items() if name not in allowed),
        *REFUSED_EVERYWHERE,
    ]
    program = [(load, 0, 0, 0)]
    for number, error in (dict.fromkeys(numbers, errno.EPERM) | {CLONE3: errno.ENOSYS}).items():
        program += [(if_equal, 0, 1, number), (finish, 0, 0, fail | error)]
    program += [
        (if_equal, 0, 3, CLONE[column]),
        (load, 0, 0, first_argument),
        (if_any_bit, 0, 1, ANY_NAMESPACE),
        (finish, 0, 0, fail | errno.EPERM),
        (finish, 0, 0, allow),
    ]
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *line) for line in program))
    libc("prctl", SET_SECCOMP, filter_mode, struct.pack("HP", len(program), ctypes.addressof(code)))


def be_init(options, as_nobody):
    """Set up the container as its PID 1, run the command, and return the exit code."""
    libc("prctl", SET_DEATH_SIGNAL, signal.SIGKILL.value)
    os.setsid()
    os.umask(0o022)
    here = Path.cwd()
    mount_system_directories(options)
    start_loopback()
    user = {}
    if as_nobody:
        show_to_nobody()
        user = {"user": NOBODY, "group": NOBODY, "extra_groups": []}
        os.environ.update(HOME=str(here), USER="nobody", LOGNAME="nobody")
    refuse_calls(FOR_SYS_ADMIN if "SYS_ADMIN" in options.cap_add else ())
    capabilities = CAPABILITIES | sum({1 << FURTHER_CAPABILITIES[name] for name in options.cap_add})
    for number in range(int(Path("/proc/sys/kernel/cap_last_cap").read_text()) + 1):
        if not capabilities >> number & 1:
            libc("prctl", DROP_CAPABILITY, number)
    code = subprocess.call(options.command, cwd=here, **user)
    if left := Path("/proc/1/task/1/children").read_text().split():
        for pid in left:
            sys.stderr.write(f"left behind: {Path('/proc', pid, 'comm').read_text()}")
        return LEFT_PROCESSES
    return code if code >= 0 else 128 - code


def main():
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("--user", choices=["root"])
    parser.add_argument("--root", dest="user", action="store_const", const="root")
    for name in ("--cap-add", "--device", "--security-opt"):
        parser.add_argument(name, action="append", default=[])
    parser.add_argument("command", nargs=argparse.REMAINDER)
    options = parser.parse_args()
    as_root = options.user == "root"
    user, group = os.geteuid(), os.getegid()
    if user:
        libc("unshare", NEW_USERS)
        Path("/proc/self/setgroups").write_text("deny")
        Path("/proc/self/uid_map").write_text(f"{0 if as_root else user} {user} 1")
        Path("/proc/self/gid_map").write_text(f"{0 if as_root else group} {group} 1")
    libc("unshare", NEW_PIDS)
    if init := os.fork():
        return os.waitstatus_to_exitcode(os.waitpid(init, 0)[1])
    return be_init(options, as_nobody=not (user or as_root))


if __name__ == "__main__":
    sys.exit(main())
