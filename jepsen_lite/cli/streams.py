"""Keep a write error on a standard stream from looking like a verdict.

An unhandled error would exit with code 1, which means that a violation was found.
"""

from __future__ import annotations

import errno
import io
import os
import select
import sys
from collections.abc import Iterator
from contextlib import contextmanager, redirect_stderr, redirect_stdout
from typing import Any, TextIO

from jepsen_lite.support.exits import BROKEN_PIPE, UNWRITABLE


class _File(io.RawIOBase):
    """The file under a standard *stream*, which is None if it was closed when the process started.

    The first write error is stored in `failure`, and the data is discarded from then on. If the
    file is *essential*, that error also raises SystemExit, which libraries do not swallow.
    """

    def __init__(self, stream: TextIO | None, *, essential: bool) -> None:
        super().__init__()
        self._descriptor = -1 if stream is None else stream.fileno()
        buffer: Any = getattr(stream, "buffer", None)
        self._raw = getattr(buffer, "raw", buffer)
        self._essential = essential
        self.failure: OSError | None = None
        self.text = io.TextIOWrapper(
            io.BufferedWriter(self),
            getattr(stream, "encoding", "utf-8"),
            "backslashreplace",
            line_buffering=True,
        )

    def writable(self) -> bool:
        return True

    def isatty(self) -> bool:
        return os.isatty(self._descriptor)

    def fileno(self) -> int:
        if self._descriptor < 0:
            raise OSError(errno.EBADF, os.strerror(errno.EBADF))
        return self._descriptor

    def write(self, data: Any) -> int:
        while self.failure is None:
            try:
                return self._write(data)
            except BlockingIOError:  # another process has put the file in non-blocking mode
                select.select([], [self], [])
            except OSError as error:
                self.failure = error
                if self._essential:
                    sys.exit(UNWRITABLE)
        return len(data)

    def _write(self, data: Any) -> int:
        if sys.platform == "win32" and self._raw is not None:
            try:
                return int(self._raw.write(data))  # A console would garble UTF-8 from `os.write`.
            except OSError as error:
                if error.errno == errno.EINVAL:  # This is how Windows reports a closed pipe.
                    raise BrokenPipeError from error
                raise
        return os.write(self.fileno(), data)


@contextmanager
def guarded() -> Iterator[None]:
    """Ignore write errors on standard error, and exit with a distinct code for standard output."""
    if sys.stdout is not sys.__stdout__ or sys.stderr is not sys.__stderr__:
        yield  # the application has replaced the streams, so leave them alone
        return
    output, errors = _File(sys.stdout, essential=True), _File(sys.stderr, essential=False)
    try:
        with redirect_stdout(output.text), redirect_stderr(errors.text):
            try:
                yield
            finally:
                output.text.flush()
    finally:
        if isinstance(output.failure, BrokenPipeError):
            sys.exit(BROKEN_PIPE)
        if output.failure is not None:
            errors.text.write(
                f"jepsen-lite: standard output cannot be written: {output.failure.strerror}; "
                "the output was lost; redirect standard output elsewhere\n"
            )
            sys.exit(UNWRITABLE)
