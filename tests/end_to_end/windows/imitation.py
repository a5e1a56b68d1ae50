"""Run `-m MODULE` or `-c CODE` as Python would, without the POSIX names that Windows lacks.

This finds an import or a call that cannot work there. Files and sockets remain those of the host.
"""

import os
import runpy
import select
import signal
import sys
import sysconfig
import time
from importlib import import_module

# These would load modules that only Windows has, so they must see the real platform.
LIBRARIES = "asyncio ctypes multiprocessing.connection shutil urllib.request uuid zoneinfo click"
MODULES = "fcntl grp pty pwd resource termios tty uvloop"
NAMES = {
    os: "fork register_at_fork killpg getuid geteuid pread pwrite O_CLOEXEC O_NOFOLLOW O_DIRECTORY",
    select: "poll epoll POLLIN",
    signal: "SIGKILL SIGSTOP SIGCONT SIGHUP SIGQUIT SIGPIPE SIGALRM SIGUSR1 setitimer",
    time: "clock_gettime CLOCK_BOOTTIME CLOCK_MONOTONIC",
}

if __name__ == "__main__":
    for library in LIBRARIES.split():
        import_module(library)
    sysconfig.get_config_vars()
    import_module("asyncio").new_event_loop().close()  # The first loop decides the kind of all.
    sys.modules.update(dict.fromkeys(MODULES.split()))
    for module, names in NAMES.items():
        for name in names.split():
            vars(module).pop(name, None)
    sys.platform = "win32"
    sys.stdout.reconfigure(encoding="cp1252")
    _, option, *sys.argv = sys.argv
    if option == "-m":
        runpy.run_module(sys.argv[0], run_name="__main__")
    else:
        exec(sys.argv[0], {"__name__": "__main__"})
