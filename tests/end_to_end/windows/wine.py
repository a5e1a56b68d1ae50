"""Install CPython for Windows and the project's wheel in build/windows, to be run by Wine."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).parents[3]
FOLDER = ROOT / "build" / "windows"
HOME = FOLDER / "python"
PYTHON = ["wine", str(HOME / "python.exe")]
VERSION = "3.12"

VARIABLES = {
    "WINEPREFIX": str(FOLDER / "prefix"),
    "WINEDEBUG": "-all",
    # Wine 8 crashes in the WMI query of `platform.machine`. Without wbemprox, Python skips it.
    "WINEDLLOVERRIDES": "mscoree,mshtml,wbemprox,winemenubuilder.exe=",
    "WINEPATH": f"Z:{HOME};Z:{HOME}/Library/bin",
    "LC_ALL": "C.UTF-8",  # Wine then reads file names as UTF-8, and uses the code page 1252.
}


class SetupError(Exception):
    pass


def call(*words):
    # A file, because Wine's services would inherit a pipe and keep it open.
    log = FOLDER / "setup.log"
    with log.open("wb") as file:
        options = {"stdin": subprocess.DEVNULL, "stdout": file, "stderr": file}
        done = subprocess.run(words, env=os.environ | VARIABLES, check=False, **options)
    if done.returncode:
        raise SetupError(f"{words[0]} failed with code {done.returncode}; see {log}")


def install():
    """Install whatever is missing, and a fresh wheel. Yield the name of each step before it."""
    FOLDER.mkdir(parents=True, exist_ok=True)
    if not shutil.which("wine"):
        if os.geteuid() or not shutil.which("apt-get"):
            raise SetupError("Wine is missing; on Debian, install the packages wine and wine64")
        yield "Wine"
        call("apt-get", "update")
        call("apt-get", "install", "-y", "--no-install-recommends", "wine", "wine64")
    if not (HOME / "python.exe").exists():
        if not shutil.which("micromamba"):
            raise SetupError("micromamba is missing; it is needed to download Python for Windows")
        yield f"Python {VERSION} for Windows"
        source = ["--platform", "win-64", "-c", "conda-forge"]
        call("micromamba", "create", "-y", "-p", HOME, *source, f"python={VERSION}")
    yield "the wheel"
    uv = [sys.executable, "-m", "uv"]
    shutil.rmtree(FOLDER / "dist", ignore_errors=True)
    call(*uv, "build", "--wheel", "--out-dir", FOLDER / "dist", ROOT)
    call(
        *(*uv, "pip", "install", "--target", HOME / "Lib" / "site-packages"),
        *("--python-platform", "x86_64-pc-windows-msvc", "--python-version", VERSION),
        *("--only-binary", ":all:", "--reinstall-package", "huffleraft"),
        *(FOLDER / "dist").glob("*.whl"),
        *("hypothesis", "pytest"),
    )


def start():
    """Start Wine's services, which run until `stop`."""
    Path(VARIABLES["WINEPREFIX"]).mkdir(exist_ok=True)
    stop()
    call("wineserver", "-p")
    call("wine", "winecfg", "-v", "win10")


def stop():
    """Stop the services and programs of our own Wine prefix."""
    for option in ("-k", "-w"):
        subprocess.run(["wineserver", option], env=os.environ | VARIABLES, check=False)
