"""A journal stores a server's durable state in one file, as a sequence of records.

The first record is a whole `DiskImage`, and each later one is a batch of writes. A record is one
frame, so a batch is either read back completely or not at all (O2).

The version of the first frame is the journal's format. An earlier release refuses a later one.

| Format | First record |
|--|--|
| 1 | The image, in version 1 of `values`. |
| 2 | The same, followed by the `SnapshotFile` that it names. |
| 3 | The image, in version 2 of `values`, which adds identities, hashes and the promise. |
| 4 | The image, in version 3 of `values`, which adds the mark. Only a marked image uses it. |
| 5 | The image, in version 4 of `values`, which adds the dispute. Only an image with one uses it. |

In formats 1 and 2, the second record may be an empty write whose number is the origin.

A later record has version 1, or else version 6 if a `History` follows its writes. That history has
no leaderships if they are unchanged. An earlier release refuses such a record too.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import replace
from typing import Any, Final

from huffleraft.core import Entry, Persist
from huffleraft.driver.disk import DiskImage, SnapshotFile
from huffleraft.driver.errors import DecodeError, NewerFormatError
from huffleraft.driver.history import History
from huffleraft.driver.replica.frames import (
    HEADER_SIZE,
    MAGIC,
    frame,
    frame_parts,
    frame_size,
    torn_frame_size_max,
    unframe,
)
from huffleraft.driver.replica.values import decode, encode, encode_parts, encoder

_Writes = tuple[Persist, ...]
_encode_writes: Final = encoder(_Writes)
_WritesAndHistory = tuple[_Writes, History]
_encode_with_history: Final = encoder(_WritesAndHistory)
_ImageAndFile = tuple[DiskImage, SnapshotFile]
_NAMES_FILE: Final = 2
_HAS_IDENTITIES: Final = 3
_HAS_MARK: Final = 4
_HAS_DISPUTE: Final = 5
_HAS_HISTORY: Final = 6
_NEWEST: Final = _HAS_HISTORY


def encode_image(image: DiskImage) -> bytes:
    """Return a new journal that holds *image*. Replace the old journal with it atomically."""
    last = [encode_with_history((), image.history)] if image.history else []
    return b"".join(_image_record(image) + last)


def _image_record(image: DiskImage) -> list[bytes]:
    if image.mark or image.dispute:
        format_ = _HAS_DISPUTE if image.dispute else _HAS_MARK
        return frame_parts(encode_parts(DiskImage, image, format_ - 1), format_)
    if image.snapshot_file or image.promise or image.storage or image.origin or image.imported:
        return frame_parts(encode_parts(DiskImage, image, 2), _HAS_IDENTITIES)
    return frame_parts(encode_parts(DiskImage, image))


def encode_with_history(writes: _Writes, history: History) -> bytes:
    """Return the record to append for *writes*, and for the *history* that results from them."""
    return frame(_encode_with_history((writes, history)), _HAS_HISTORY)


def encode_writes(writes: Iterable[Persist]) -> bytes:
    """Return the record to append to a journal for *writes*."""
    return frame(_encode_writes(tuple(writes)))


def encode_entry(entry: Entry) -> bytes:
    """Return *entry* as one frame, for a host that stores entries in its own tables."""
    return frame(encode(Entry, entry))


def decode_entry(data: bytes) -> Entry:
    """Return the entry in *data*. Raises DecodeError unless it is exactly one valid entry."""
    entry: Entry = decode(Entry, unframe(data))
    return entry


def decode_journal(data: bytes) -> DiskImage:
    """Return the state that a journal holds.

    A crash during a write can leave an invalid last record, so an invalid end is ignored unless it
    shows signs of a second record. Other damage raises DecodeError, and a record from a newer
    release raises NewerFormatError. These bytes alone cannot reveal that a journal was cut short,
    but `JournalFile` can (see docs/embed/journal.md).

    After a restart, start a new journal with `encode_image`. Do not append to the old journal,
    because it may end with an invalid record.
    """
    try:
        records = _records(data)
        image, writes = _decode_image(*next(records)), list[Persist]()
        history: History | None = None
        for record, version in records:
            if version == _HAS_HISTORY:
                batch, news = decode(_WritesAndHistory, record)
                earlier = history.leaderships if history else ()
                history = History(news.committed, news.leaderships or earlier)
            else:
                batch = _decode_record(_Writes, record)
            writes += batch
        if writes and writes[0] == Persist(writes[0].write) and not image.origin:
            image = replace(image, origin=writes[0].write)
        return replace(image.after(*writes), history=history)
    except NewerFormatError as error:
        raise NewerFormatError(
            f"a newer release wrote this journal ({error}); keep it, and upgrade huffleraft"
        ) from None
    except ValueError as error:
        raise DecodeError(f"the journal is damaged, or is not a journal: {error}") from None


def _decode_image(record: memoryview, version: int) -> DiskImage:
    if version == _HAS_HISTORY:
        raise _mixed_up("does not start with an image")
    if version >= _HAS_IDENTITIES:
        return decode(DiskImage, record, version - 1)  # type: ignore[no-any-return]
    if version == _NAMES_FILE:
        pair: _ImageAndFile = decode(_ImageAndFile, record)
        return replace(pair[0], snapshot_file=pair[1])
    image: DiskImage = _decode_record(DiskImage, record)
    return image


def _decode_record(kind: object, record: memoryview) -> Any:
    """Decode a record of type *kind*. Raise a specific error if images and writes are mixed up."""
    try:
        return decode(kind, record)
    except DecodeError as error:
        try:
            decode(_Writes if kind is DiskImage else DiskImage, record)
        except DecodeError:
            raise error from None
    raise _mixed_up("does not start with an image" if kind is DiskImage else "holds a second image")


def _mixed_up(mistake: str) -> DecodeError:
    return DecodeError(
        f"it {mistake}, so write.replaces was ignored (O2); "
        "replace the file if write.replaces is true, and append to it otherwise"
    )


def _records(data: bytes) -> Iterator[tuple[memoryview, int]]:
    """Yield the payload and the version of each record."""
    start = 0
    while start == 0 or start < len(data):
        try:
            end = start + frame_size(data, start, _NEWEST)
            record = unframe(memoryview(data)[start:end], _NEWEST)
        except NewerFormatError:
            raise
        except DecodeError as error:
            if start > 0 and _may_be_torn(data, start):
                return
            raise DecodeError(f"at byte {start}, {error}") from None
        version = data[start + len(MAGIC)]
        if start and version not in (1, _HAS_HISTORY):
            raise _mixed_up("holds a second image")
        yield record, version
        start = end


def _may_be_torn(data: bytes, start: int) -> bool:
    """Return whether the invalid bytes from *start* on could be a single unfinished record."""
    try:
        return start + frame_size(data, start, _NEWEST) >= len(data)
    except DecodeError:
        size_max = torn_frame_size_max(data[start : start + HEADER_SIZE])
        return start + size_max >= len(data) and not _has_record(data, start + 1)


def _has_record(data: bytes, start: int) -> bool:
    """Return whether a record, whole or not, starts at or after *start*."""
    while (start := data.find(MAGIC, start)) >= 0:
        try:
            end = start + frame_size(data, start, _NEWEST)
        except NewerFormatError:
            return True
        except DecodeError:
            start += 1
            continue
        if not _is_other_frame(data[start:end]):
            return True
        start = end
    return False


def _is_other_frame(data: bytes) -> bool:
    """Return whether *data* is an intact frame but not a record. A command may contain those."""
    try:
        payload = unframe(data, _NEWEST)
    except DecodeError:
        return False
    try:
        decode(_WritesAndHistory if data[len(MAGIC)] == _HAS_HISTORY else _Writes, payload)
    except DecodeError:
        return True
    return False
