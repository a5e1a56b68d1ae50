"""Runs a headless browser that can connect only to localhost."""

import shutil
import subprocess
from pathlib import Path

import pytest


def browse(folder: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    """Run headless Chromium with *arguments*, and return the completed process."""
    chromium = shutil.which("chromium") or shutil.which("chromium-browser")
    if chromium is None:
        pytest.skip("Chromium is not installed, so the page was not checked in a browser")
    command = [
        *(chromium, "--headless", "--no-sandbox", "--disable-gpu", "--no-first-run"),
        *("--disable-background-networking", "--disable-component-update", "--disable-sync"),
        *("--enable-logging=stderr", f"--user-data-dir={folder / 'profile'}"),
        *("--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", *arguments),
    ]
    return subprocess.run(command, capture_output=True, text=True, timeout=150, check=False)
