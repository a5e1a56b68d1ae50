"""Installs the pinned release of Pyodide, which the playground on the site runs in."""

from __future__ import annotations

import fcntl
import shutil
import subprocess
from pathlib import Path
from typing import Final

from docs.site.paths import SiteError

VERSION: Final = "314.0.8"


def install(build: Path) -> Path:
    """Return the directory of the npm package under *build*. Install it if it is not there."""
    prefix = build / f"pyodide-{VERSION}"
    prefix.mkdir(parents=True, exist_ok=True)
    with (prefix / "installing").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # `make site` and a test may run at once
        if not (prefix / "package-lock.json").exists():  # npm writes this file last
            _download(prefix)
    return prefix / "node_modules" / "pyodide"


def _download(prefix: Path) -> None:
    if shutil.which("npm") is None:
        raise SiteError("npm is needed to download Pyodide (Debian: apt install npm)")
    options = ["--no-audit", "--no-fund", "--ignore-scripts", "--loglevel=error"]
    command = ["npm", "install", *options, "--prefix", str(prefix), f"pyodide@{VERSION}"]
    if subprocess.run(command, stdout=subprocess.DEVNULL, check=False).returncode:
        raise SiteError(f"npm could not install Pyodide {VERSION}")
