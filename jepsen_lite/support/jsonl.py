"""JSON Lines files that are appended to during a run and remain readable after a crash."""

from __future__ import annotations

from pathlib import Path
from typing import TypeVar

import msgspec

from jepsen_lite.masking import mask_passwords

T = TypeVar("T")


class Lines:
    """A JSON Lines file that is open for appending. Writes are not buffered.

    If it is *masked*, it gets no password of a URL. That must not change data that is checked.
    """

    def __init__(self, path: Path, *, masked: bool = False) -> None:
        self._masked = masked
        path.parent.mkdir(parents=True, exist_ok=True)
        self._file = path.open("ab", buffering=0)
        self._encoder = msgspec.json.Encoder()

    def append(self, line: object) -> None:
        """Write one object as a line. After a crash, only the last line can be incomplete."""
        encoded = self._encoder.encode(line) + b"\n"
        self._file.write(mask_passwords(encoded.decode()).encode() if self._masked else encoded)

    def close(self) -> None:
        """Close the file."""
        self._file.close()


def read_lines(path: Path, kind: type[T]) -> tuple[T, ...]:
    """Decode each line of *path* as the type *kind*. Return () if the file does not exist.

    If a line is invalid, raise a ValueError that gives the line number. The exception is a last
    line with no newline: a crash may have truncated it, so it is skipped if it is invalid.
    """
    if not path.exists():
        return ()
    decoder = msgspec.json.Decoder(kind)
    lines = path.read_bytes().split(b"\n")
    found: list[T] = []
    for number, line in enumerate(lines, 1):
        try:
            found.append(decoder.decode(line))
        except msgspec.DecodeError as error:
            if number == len(lines):
                break
            raise ValueError(f"{path.name}, line {number}: {error}") from error
    return tuple(found)
