"""Saves the script of a counterexample, so that it can be opened in the playground."""

from __future__ import annotations

import zlib
from pathlib import Path

FOLDER = Path("runs", "counterexamples")
"""Where counterexamples are saved, relative to the working directory."""


def save_script(script: str) -> Path:
    """Save *script* and return its path, or raise OSError.

    The file's name is a checksum of the script, so a repeated failure adds no new file.
    """
    data = script.encode()
    path = FOLDER / f"{zlib.crc32(data):08x}.txt"
    FOLDER.mkdir(parents=True, exist_ok=True)
    path.write_bytes(data)
    return path


def save_counterexample(script: str, bug: str | None = None) -> str:
    """Save *script*, and return a message with the command that opens it in the playground.

    That command switches *bug* on. If saving fails, the message says so and nothing is raised.
    """
    option = f" --bug {bug}" if bug else ""
    try:
        path = save_script(script)
    except OSError as error:
        return (
            f"The script could not be saved in {FOLDER}: {error.strerror}.\n"
            f"To step through it, copy it to a file and run: huffleraft playground FILE{option}"
        )
    return f"The script is saved. To step through it, run: huffleraft playground {path}{option}"
