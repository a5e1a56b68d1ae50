"""Explain why a machine forbids namespaces, and how its administrator can allow them."""

from __future__ import annotations

from pathlib import Path
from typing import Final

NO_NSENTER: Final = "nsenter is not installed. Install the package util-linux."
NO_TUN: Final = (
    "Run `sudo modprobe tun`, and check that /dev/net/tun has mode 0666. "
    "Start a container with `--device /dev/net/tun`."
)
NO_FUSE: Final = (
    "Run `sudo modprobe fuse`, and check that /dev/fuse has mode 0666. "
    "Start a container with `--device /dev/fuse --cap-add SYS_ADMIN --cap-add SYS_PTRACE "
    "--security-opt apparmor=unconfined`."
)
NO_SYSCTL: Final = (
    "Containers mount /proc/sys read-only. Start Docker with `--security-opt "
    "systempaths=unconfined`, or Podman with `--security-opt unmask=/proc/sys`."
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


def why_forbidden(root: Path = Path("/")) -> str:
    """Return the likely reasons why a namespace could not be set up, each with its remedy."""
    reasons = [
        f"{cause} To allow them for all users until the next boot, run "
        f"`sudo sysctl {setting}={allowing}`."
        for setting, forbidding, allowing, cause in _SETTINGS
        if _read(root / "proc/sys" / setting.replace(".", "/")) == forbidding
    ]
    if (root / ".dockerenv").exists() or (root / "run/.containerenv").exists():
        reasons.append(
            "Containers usually forbid namespaces. Run outside the container, or start it with "
            "`--privileged`."
        )
    return " ".join(reasons) or (
        "A sandbox or a security policy may forbid it. "
        "`unshare --map-root-user --net --mount true` must succeed."
    )


def _read(path: Path) -> str | None:
    try:
        return path.read_text().strip()
    except OSError:
        return None
