"""Binary protocols of which nothing is known. Their messages differ only by size and order."""

from __future__ import annotations

from dataclasses import replace
from typing import Final, Literal, NamedTuple

from jepsen_lite.machine.proxy.messages.protocols.pieces import (
    BURST_SECONDS,
    ENDLESS,
    Origin,
    Piece,
    opaque,
)
from jepsen_lite.machine.proxy.messages.protocols.text import is_json, json_piece

_LABEL: Final = "binary message"

_PLAUSIBLE_LENGTHS: Final = range(4, 1 << 20)
"""The lengths that are believed although no layout explains the bytes that have arrived."""

_CONVINCING_FRAMES: Final = 8
"""A layout that explains this many frames in a row need not explain the rest."""


class _Layout(NamedTuple):
    """A length field of *width* bytes at *offset*, which leaves out *extra* bytes of its frame."""

    offset: int
    width: int
    order: Literal["big", "little"]
    extra: int

    @property
    def end(self) -> int:
        """The offset of the first byte after the field."""
        return self.offset + self.width

    def length(self, data: bytes, at: int = 0) -> int:
        """Return the length of the frame that starts at the offset *at* of *data*."""
        declared = int.from_bytes(data[at + self.offset : at + self.end], self.order)
        return max(self.end, declared + self.extra)

    def has_body(self, data: bytes) -> bool:
        """Return whether the first frame of *data* is longer than an empty one."""
        return self.length(data) > max(self.end, self.extra)

    def fits(self, data: bytes) -> bool:
        """Return whether *data* consists of whole frames, or starts with enough of them."""
        at = 0
        for _ in range(_CONVINCING_FRAMES):
            at += self.length(data, at)
            if at >= len(data):
                return at == len(data)
        return True


_LAYOUTS: Final = (
    _Layout(0, 4, "big", 4),
    _Layout(0, 4, "little", 4),
    _Layout(0, 4, "big", 0),
    _Layout(0, 4, "little", 0),  # MongoDB
    _Layout(0, 8, "big", 8),
    _Layout(0, 8, "little", 8),
    _Layout(1, 4, "big", 5),
    _Layout(3, 4, "big", 8),  # AMQP
    _Layout(0, 3, "little", 4),  # MySQL
    _Layout(0, 2, "big", 2),
)


class Binary:
    """A message is a frame, if a common length field explains the bytes, or else a burst."""

    def __init__(self) -> None:
        self._layouts = list(_LAYOUTS)
        """The layouts in the order in which they are tried. The one that fitted last is first."""
        self._has_fitted = False

    def read(self, data: bytes, origin: Origin) -> Piece:
        """Return the first piece of *data*."""
        layout = self._fitting_layout(data)
        if layout is None:
            return self._guess(data)
        self._layouts.remove(layout)
        self._layouts.insert(0, layout)
        self._has_fitted = True
        length = layout.length(data)
        body = data[layout.end : length]
        return json_piece(length, body, origin) if is_json(body) else opaque(length, _LABEL)

    def _fitting_layout(self, data: bytes) -> _Layout | None:
        # Zeros are an empty frame in most layouts, so that is no reason to change layouts.
        candidates = (one for one in self._layouts if one == self._layouts[0] or one.has_body(data))
        return next((one for one in candidates if one.fits(data)), None)

    def _guess(self, data: bytes) -> Piece:
        """Return a piece that a pause ends, or else the length that the likeliest layout gives."""
        length = self._layouts[0].length(data)
        if (self._has_fitted or length > len(data)) and length in _PLAUSIBLE_LENGTHS:
            return replace(opaque(length, _LABEL), ends_after=BURST_SECONDS)
        return replace(opaque(len(data), _LABEL), length=ENDLESS, ends_after=BURST_SECONDS)
