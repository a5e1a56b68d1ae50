"""The encoding of a file is found however few of its bytes there are, or arrive at once."""

import gzip
import io

import pytest

from jepsen_lite.history import text
from jepsen_lite.history.text import open_text

ENCODINGS = ("utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32", "utf-32-be")


class SlowPipe(io.RawIOBase):
    """Delivers *data* in pieces of *size* bytes."""

    def __init__(self, data, size):
        self._data, self._size = io.BytesIO(data), size

    def readable(self):
        return True

    def readinto(self, buffer):
        return self._data.readinto(memoryview(buffer)[: self._size])


@pytest.mark.parametrize("encoding", ENCODINGS)
def test_a_very_short_file_is_read(tmp_path, encoding):
    path = tmp_path / "history"
    for content in ("", "\n", "[]", "[é]"):
        for data in (content.encode(encoding), gzip.compress(content.encode(encoding))):
            path.write_bytes(data)
            with open_text(path) as file:
                assert file.read() == content


@pytest.mark.parametrize("encoding", ENCODINGS)
def test_a_pipe_that_delivers_few_bytes_at_once_is_read(tmp_path, monkeypatch, encoding):
    for size in (1, 2, 3):
        pipe = io.BufferedReader(SlowPipe('["é"]'.encode(encoding), size))
        monkeypatch.setattr(text, "open", lambda *_, pipe=pipe, **__: pipe, raising=False)
        with open_text(tmp_path / "pipe") as file:
            assert file.read() == '["é"]'
