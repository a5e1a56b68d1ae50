"""Run `guest.py` on Debian's arm64 kernel under QEMU, in the imitated container.

This needs Debian 12 with qemu-system-arm and cpio. It unpacks the guest's packages in build/arm64,
and installs nothing on the host. The guest has no network and no disk.
"""

import shutil
import subprocess
import sys
from functools import partial
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
BUILD = ROOT / "build/arm64"
SYSTEM = BUILD / "system"
PACKAGES = "python3", "dash", "coreutils", "grep", "gzip", "mount"
PASSED = "arm64: all cases passed"

INIT = f"""#!/bin/sh
export PATH=/usr/bin:/bin PYTHONPATH=/project:/libraries
mkdir -p /proc /run /tmp && chmod 755 / && chmod 1777 /tmp && cd /tmp
mount -t proc proc /proc && mount -t devtmpfs dev /dev
python3 /project/tests/support/container.py python3 -u /project/guest.py && echo {PASSED}
echo o > /proc/sysrq-trigger
exec sleep 60
"""

run = partial(subprocess.run, check=True, cwd=BUILD)


def apt(program, *words):
    """Run a program of apt with the host's sources, as on an empty arm64 system."""
    settings = {
        "APT::Architecture": "arm64",
        "APT::Architectures": "arm64",
        "APT::Install-Recommends": "false",
        "Dir::State": BUILD / "apt",
        "Dir::State::status": BUILD / "apt/status",
        "Dir::Cache": BUILD / "apt",
    }
    options = [f"-o{name}={value}" for name, value in settings.items()]
    return run([program, "-q", *options, *words], stdout=subprocess.PIPE, text=True).stdout


def download():
    shutil.rmtree(BUILD, ignore_errors=True)
    for name in ("lists", "archives"):
        (BUILD / "apt" / name / "partial").mkdir(parents=True)
    (BUILD / "apt/status").touch()
    apt("apt-get", "update")
    apt("apt-get", "install", "--yes", "--download-only", *PACKAGES)
    for package in BUILD.glob("apt/archives/*.deb"):
        run(["dpkg-deb", "--extract", package, SYSTEM])
    shutil.rmtree(SYSTEM / "usr/share")
    install = Path(sys.executable).with_name("uv"), "pip", "install", "--quiet"
    platform = "--python-platform=aarch64-manylinux_2_28", "--python-version=3.11"
    wanted = "-r", ROOT / "pyproject.toml", "-c", ROOT / "constraints.txt"
    run([*install, *platform, *wanted, "--target", SYSTEM / "libraries"])
    _, _, kernel, *_ = apt("apt-cache", "depends", "linux-image-cloud-arm64").split()
    apt("apt-get", "download", kernel)
    run(["sh", "-c", "dpkg-deb --fsys-tarfile linux-image-*.deb | tar -x ./boot"])


def pack():
    """Put the working tree into the system, and the system into an initial RAM disk."""
    shutil.rmtree(project := SYSTEM / "project", ignore_errors=True)
    for name in ("huffleraft", "jepsen_lite", "tests/support"):
        shutil.copytree(ROOT / name, project / name)
    for path in (ROOT / "README.md", Path(__file__).with_name("guest.py")):
        shutil.copy(path, project)
    (SYSTEM / "init").write_text(INIT)
    (SYSTEM / "init").chmod(0o755)
    if sys.version_info[:2] == (3, 11):  # Compiling takes much longer under emulation.
        run(
            [sys.executable, "-m", "compileall", "-q", "-x", "networkx|sqlalchemy|pygments", SYSTEM]
        )
    run(["sh", "-c", "find . | cpio --quiet -o -H newc -R 0:0 > ../initrd"], cwd=SYSTEM)


def boot():
    """Show the guest's console, and return whether its cases have passed."""
    (kernel,) = BUILD.glob("boot/vmlinuz-*")
    command = [
        *("timeout", "--foreground", "30m", "qemu-system-aarch64", "-machine", "virt"),
        *("-cpu", "cortex-a72", "-m", "2G", "-nic", "none", "-nographic", "-no-reboot"),
        *("-kernel", kernel, "-initrd", BUILD / "initrd", "-append", "quiet panic=-1"),
    ]
    has_passed = False
    with subprocess.Popen(
        command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True
    ) as qemu:
        for line in qemu.stdout:
            print(line, end="", flush=True)  # noqa: T201
            has_passed |= line.strip() == PASSED
    return has_passed


if __name__ == "__main__":
    if not all(map(shutil.which, ("apt-get", "cpio", "qemu-system-aarch64"))):
        sys.exit("This needs Debian 12. Run `sudo apt-get install qemu-system-arm cpio`.")
    if not (BUILD / "boot").exists():
        download()
    pack()
    sys.exit(not boot())
