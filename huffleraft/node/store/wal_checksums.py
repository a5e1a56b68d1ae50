"""Compute the checksums of SQLite's write-ahead log quickly.

SQLite defines the checksum as a loop over pairs of 32-bit words. Each step computes, modulo 2^32,
`s0 += first + s1; s1 += second + s0`. After a crash, a node verifies thousands of pages before it
can serve requests. In Python, the loop would take longer than reading the pages.

This module avoids the loop. Each new sum equals the previous two sums plus one word, much as in the
Fibonacci sequence. The final result therefore depends linearly on the two sums at any earlier
point, and the coefficients are Fibonacci numbers. So we can split a page into parts, checksum each
part separately, and combine the results with those coefficients.

All parts are processed at once. The page is read as one large integer and divided into fixed-width
*lanes*, as in a SIMD register. Each lane holds one part.
"""

from __future__ import annotations

import struct
from functools import cache
from typing import TypeAlias

Checksum: TypeAlias = tuple[int, int]

WORD = 0xFFFFFFFF


def checksum_words(byte_order: str, raw: bytes, seed: Checksum) -> Checksum:
    """Return the checksum of *raw*, computed with the same word-by-word loop as SQLite.

    The two sums start at *seed*. *byte_order* is `<` or `>`. Use this function for short inputs.
    """
    s0, s1 = seed
    pairs = iter(struct.unpack(f"{byte_order}{len(raw) // 4}I", raw))
    for first, second in zip(pairs, pairs, strict=True):
        s0 = (s0 + first + s1) & WORD
        s1 = (s1 + second + s0) & WORD
    return s0, s1


def checksum_page(byte_order: str, page: bytes, seed: Checksum) -> Checksum:
    """Return the same result as `checksum_words`, but faster for a whole *page*.

    The length of *page* must be a power of two and at least 16.
    """
    if byte_order == ">":
        page = struct.pack(f"<{len(page) // 4}I", *struct.unpack(f">{len(page) // 4}I", page))
    bits = len(page) * 8
    whole, lanes = int.from_bytes(page, "little"), _lanes(bits)
    s0 = whole & lanes
    s1 = (whole >> 32 & lanes) + s0
    s0 += (whole >> 64 & lanes) + s1
    s1 += (whole >> 96 & lanes) + s0
    # Each pass halves the number of lanes, by combining the sums in the lower half of the integer
    # with the corresponding sums in the upper half.
    while bits > _LANE:
        bits //= 2
        lanes = _lanes(bits)
        s0, s1 = _combine((s0 & lanes, s1 & lanes), (s0 >> bits, s1 >> bits), bits // 32, lanes)
    return _combine(seed, (s0, s1), len(page) // 4, WORD)


def _combine(earlier: Checksum, later: Checksum, words: int, lanes: int) -> Checksum:
    """Combine the checksums of two parts of a page, *earlier* and *later*, into one.

    *words* is the distance between the ends of the two parts, in 32-bit words.
    """
    before, here, after = _fibonacci(words)
    return (
        (before * earlier[0] + here * earlier[1] + later[0]) & lanes,
        (here * earlier[0] + after * earlier[1] + later[1]) & lanes,
    )


_LANE = 128
"""The width of a lane in bits. A page is split into equal lanes, which are summed in parallel.

A lane starts out with four 32-bit words of the page. It is also wide enough for the 64-bit products
that `_combine` computes.
"""


@cache
def _lanes(bits: int) -> int:
    """Return a mask that selects the lowest word of each lane in an integer of *bits* bits."""
    return sum(WORD << at for at in range(0, bits, _LANE))


@cache
def _fibonacci(number: int) -> tuple[int, int, int]:
    """Return the Fibonacci numbers F(number - 1), F(number) and F(number + 1), modulo 2^32."""
    before, here = 1, 0
    for _ in range(number):
        before, here = here, (before + here) & WORD
    return before, here, (before + here) & WORD
