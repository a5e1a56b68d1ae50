"""Explain how to allow namespaces and FUSE, so that no second refusal follows the remedy."""

from __future__ import annotations

import os
import shutil
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

DEVICE_VARIABLE: Final = "JEPSEN_LITE_FUSE_DEVICE"
"""The environment variable that names another device than /dev/fuse."""

DOCKER_OPTIONS: Final = (
    "--user root --device /dev/fuse --device /dev/net/tun --cap-add SYS_ADMIN --cap-add NET_ADMIN "
    "--cap-add SYS_PTRACE --security-opt apparmor=unconfined --security-opt systempaths=unconfined"
)

_SETTINGS: Final = (
    # The setting, the value that forbids namespaces, a value that allows them, and the cause.
    ("user.max_user_namespaces", "0", "10000", "User namespaces are turned off."),
    ("user.max_net_namespaces", "0", "10000", "Network namespaces are turned off."),
    ("user.max_mnt_namespaces", "0", "10000", "Mount namespaces are turned off."),
    ("kernel.unprivileged_userns_clone", "0", "1", "Only root may create user namespaces."),
    (
        "kernel.apparmor_restrict_unprivileged_userns",
        "1",
        "0",
        "AppArmor restricts user namespaces, which is the default since Ubuntu 24.04.",
    ),
)


def remedy(root: Path = Path("/")) -> str:
    """Return all that this machine needs, whichever obstacle was met first."""
    return " ".join(_steps(root)) or (
        "A sandbox or a security policy may forbid namespaces. "
        "`unshare --map-root-user --net --mount true` must succeed."
    )


def fuse_device() -> str:
    """Return the path of the FUSE device."""
    return os.environ.get(DEVICE_VARIABLE, "/dev/fuse")


def nsenter_path() -> str | None:
    """Return the path of nsenter, or None if it is not installed."""
    return shutil.which("nsenter") or shutil.which("nsenter", path=os.defpath)


def is_container(root: Path = Path("/")) -> bool:
    """Return whether there is a mark of Docker or Podman, or a read-only /proc/sys."""
    with suppress(OSError):
        if os.statvfs(root / "proc/sys").f_flag & os.ST_RDONLY:
            return True
    return (root / ".dockerenv").exists() or (root / "run/.containerenv").exists()


def _steps(root: Path) -> Iterator[str]:
    if nsenter_path() is None:
        yield "Install the package util-linux, which has nsenter."
    if is_container(root):
        yield (
            f"Run outside the container, or start it with `{DOCKER_OPTIONS}`. "
            "If the host lacks those devices, run `sudo modprobe fuse; sudo modprobe tun` there."
        )
        return
    for module, device in {"fuse": fuse_device(), "tun": "/dev/net/tun"}.items():
        try:
            os.close(os.open(root / device.lstrip("/"), os.O_RDWR))
        except OSError:
            yield f"Run `sudo modprobe {module}`, and check that {device} has mode 0666."
    for setting, forbidding, allowing, cause in _SETTINGS:
        if _read(root / "proc/sys" / setting.replace(".", "/")) == forbidding:
            yield (
                f"{cause} To allow them for all users until the next boot, run "
                f"`sudo sysctl {setting}={allowing}`."
            )


def _read(path: Path) -> str | None:
    try:
        return path.read_text().strip()
    except OSError:
        return None
