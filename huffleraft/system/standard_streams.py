"""Handles write errors on standard output and standard error while a command runs.

An unhandled error would end the command with exit code 1, but scripts read that code as a normal
result, such as "key not found". So if standard output cannot be written, for example because the
disk is full, the command prints a one-line error and exits with a distinct code. If the reader
merely closed the pipe, as `head` does, the command exits without a message.

Write errors on standard error are ignored, since there is nowhere to report them. Such an error
does not change a command's exit code, and a node keeps serving without logging.
"""

from __future__ import annotations

import codecs
import errno
import io
import os
import re
import select
import sys
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import Any, Final, TextIO

UNWRITABLE: Final = 74
"""The exit code when standard output cannot be written (`EX_IOERR` in sysexits.h)."""

BROKEN_PIPE: Final = 141
"""The exit code when the output pipe was closed. Shells report the same code for SIGPIPE."""

ESCAPED: Final = "huffleraft-escaped"
"""The name of the error handler that escapes unencodable characters as JSON does."""


def _escape(error: UnicodeError) -> tuple[str, int]:
    r"""Replace unencodable characters with `\uXXXX` escapes, so that JSON output stays valid."""
    assert isinstance(error, UnicodeEncodeError), "this handler is only used for encoding"
    unencodable = error.object[error.start : error.end]
    units = unencodable.encode("utf-16-be", "surrogatepass").hex()
    return re.sub("....", r"\\u\g<0>", units), error.end


codecs.register_error(ESCAPED, _escape)


@contextmanager
def guarded(program: str) -> Iterator[None]:
    """Handle write errors on standard output and standard error within the `with` block.

    If standard output could not be written, exit the process when the block ends. The error message
    starts with the name *program*.
    """
    if sys.stdout is not sys.__stdout__:  # the application has replaced stdout, so leave it alone
        yield
        return
    originals = sys.stdout, sys.stderr
    output = _StandardOutput(sys.stdout)
    sys.stdout = _text(output, sys.stdout)
    sys.stderr = errors = _text(_StandardError(sys.stderr), sys.stderr)
    try:
        yield
    finally:
        with suppress(SystemExit):
            sys.stdout.flush()
        if output.failure is not None and output.exit_code != BROKEN_PIPE:
            why = output.failure.strerror
            print(
                f"{program}: standard output cannot be written: {why}; the output was lost; "
                "redirect standard output elsewhere",
                file=sys.stderr,
            )
        sys.stdout = originals[0]
        if sys.stderr is errors:  # a server keeps its own stream, so that no traceback can block
            sys.stderr = originals[1]
        if output.failure is not None:
            sys.exit(output.exit_code)


def _text(file: _File, original: TextIO | None) -> TextIO:
    """Wrap *file* in a text stream with the same encoding as the stream *original*."""
    if original is None:
        return io.TextIOWrapper(io.BufferedWriter(file), "utf-8", ESCAPED)
    chosen = original.errors in {"replace", "ignore", "xmlcharrefreplace", "namereplace"}
    return io.TextIOWrapper(
        io.BufferedWriter(file),
        original.encoding,
        original.errors if chosen else ESCAPED,
        line_buffering=bool(original.line_buffering or getattr(original, "write_through", False)),
    )


class _File(io.RawIOBase):
    """Wraps the raw file of a standard stream.

    *stream* is None if the process was started with that stream closed.
    """

    def __init__(self, stream: TextIO | None) -> None:
        super().__init__()
        buffer: Any = getattr(stream, "buffer", None)
        self._file = getattr(buffer, "raw", buffer)

    def writable(self) -> bool:
        """Return True, even if the file is closed: `write` handles that case."""
        return True

    def isatty(self) -> bool:
        """Return whether the file is a terminal."""
        return self._file is not None and bool(self._file.isatty())

    def fileno(self) -> int:
        """Return the file descriptor. Raise OSError if the file is closed."""
        return int(self._require_open().fileno())

    def _require_open(self) -> Any:
        if self._file is None:
            raise OSError(errno.EBADF, os.strerror(errno.EBADF))
        return self._file

    def _write(self, data: Any) -> int:
        while (written := self._require_open().write(data)) is None:
            # The write would block. This happens if another process that shares the file has put it
            # in non-blocking mode. Wait until the file is writable.
            select.select([], [self._file], [])
        return int(written)


class _StandardOutput(_File):
    """Standard output. The first write error makes the command exit."""

    failure: OSError | None = None

    @property
    def exit_code(self) -> int:
        """The exit code that corresponds to the write error in `failure`."""
        if sys.platform == "win32" and self.failure and self.failure.errno == errno.EINVAL:
            return BROKEN_PIPE  # This is how Windows reports a closed pipe.
        return BROKEN_PIPE if isinstance(self.failure, BrokenPipeError) else UNWRITABLE

    def write(self, data: Any) -> int:
        """Write *data*.

        The first write error raises SystemExit, because libraries do not swallow that exception.
        """
        if self.failure is None:
            try:
                return self._write(data)
            except OSError as error:
                self.failure = error
            sys.exit(self.exit_code)
        return len(data)


class _StandardError(_File):
    """Standard error, which ignores write errors."""

    def write(self, data: Any) -> int:
        """Write *data*, or silently drop it if the write fails."""
        with suppress(OSError):
            return self._write(data)
        return len(data)


def exit_codes_text(codes: Mapping[int, str]) -> str:
    """Format the list of exit codes that appears at the end of `--help`.

    The list contains the entries of *codes*, plus the two exit codes that all commands share.
    """
    common = {
        UNWRITABLE: "standard output cannot be written, so the output is lost",
        BROKEN_PIPE: "the reader of standard output closed it, as `| head` does",
    }
    lines = [f"  {code:>3}  {meaning}" for code, meaning in sorted({**codes, **common}.items())]
    return "\n".join(["\b", "Exit codes:", *lines])  # \b stops click from rewrapping the lines
