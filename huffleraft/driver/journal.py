"""A journal stores a server's durable state in one file, as a sequence of records.

The first record is a whole `DiskImage`, and each later one is a batch of writes. A record is one
frame, so a batch is either read back completely or not at all (O2).

An image that names a snapshot file is followed by that `SnapshotFile`, in a frame of version 2, so
that a release which does not know about such files refuses the journal.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import replace
from itertools import chain
from typing import Any, Final

from huffleraft.core import Entry, Persist
from huffleraft.driver.disk import DiskImage, SnapshotFile
from huffleraft.driver.errors import DecodeError, NewerFormatError
from huffleraft.driver.frames import (
    HEADER_SIZE,
    MAGIC,
    frame,
    frame_parts,
    frame_size,
    torn_frame_size_max,
    unframe,
)
from huffleraft.driver.values import decode, encode, encode_parts, encoder

_Writes = tuple[Persist, ...]
_encode_writes: Final = encoder(_Writes)
_ImageAndFile = tuple[DiskImage, SnapshotFile]
NAMES_FILE: Final = 2
"""The frame version of an image that names a snapshot file."""


def encode_image(image: DiskImage) -> bytes:
    """Return a new journal that holds *image*. Replace the old journal with it atomically."""
    return b"".join(image_parts(image))


def image_parts(image: DiskImage) -> list[bytes]:
    """Return the result of `encode_image` in parts, so that a large snapshot is copied once."""
    if image.snapshot_file is not None:
        return frame_parts(encode_parts(_ImageAndFile, (image, image.snapshot_file)), NAMES_FILE)
    return frame_parts(encode_parts(DiskImage, image))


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
        image = _decode_image(next(records), version=data[len(MAGIC)])
        return image.after(*chain.from_iterable(_decode_record(_Writes, one) for one in records))
    except NewerFormatError as error:
        raise NewerFormatError(
            f"a newer release wrote this journal ({error}); keep it, and upgrade huffleraft"
        ) from None
    except ValueError as error:
        raise DecodeError(f"the journal is damaged, or is not a journal: {error}") from None


def _decode_image(record: memoryview, version: int) -> DiskImage:
    if version == NAMES_FILE:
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
    mistake = "does not start with an image" if kind is DiskImage else "holds a second image"
    raise DecodeError(
        f"it {mistake}, so write.replaces was ignored (O2); "
        "replace the file if write.replaces is true, and append to it otherwise"
    )


def _records(data: bytes) -> Iterator[memoryview]:
    start = 0
    while start == 0 or start < len(data):
        try:
            newest = NAMES_FILE if start == 0 else 1
            end = start + frame_size(data, start, newest)
            yield unframe(memoryview(data)[start:end], newest)
        except NewerFormatError:
            raise
        except DecodeError as error:
            if start > 0 and _may_be_torn(data, start):
                return
            raise DecodeError(f"at byte {start}, {error}") from None
        start = end


def _may_be_torn(data: bytes, start: int) -> bool:
    """Return whether the invalid bytes from *start* on could be a single unfinished record."""
    try:
        return start + frame_size(data, start) >= len(data)
    except DecodeError:
        size_max = torn_frame_size_max(data[start : start + HEADER_SIZE])
        return start + size_max >= len(data) and not _has_record(data, start + 1)


def _has_record(data: bytes, start: int) -> bool:
    """Return whether a record, whole or not, starts at or after *start*."""
    while (start := data.find(MAGIC, start)) >= 0:
        try:
            end = start + frame_size(data, start)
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
        payload = unframe(data)
    except DecodeError:
        return False
    try:
        decode(_Writes, payload)
    except DecodeError:
        return True
    return False
