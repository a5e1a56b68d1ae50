"""Find the paths that a program makes up, so that numbered or random names count as one."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping
from typing import Final

FAMILY_MIN: Final = 16
"""This many similar names in one place are taken to be made up, even if they have no numbers."""

TREE_MIN: Final = 64
"""This many unrelated names are a *tree*: data that a program copies, and has not named itself."""


def families_by_use(uses: Mapping[str, Hashable]) -> dict[str, str]:
    """Like `families_of`, but in a tree, join the many paths that have equal *uses*."""
    families = families_of(uses)
    if len(set(families.values())) >= TREE_MIN:
        alike = defaultdict(list)
        for path, use in uses.items():
            alike[use].append(path)
        for use, paths in alike.items():
            if len({families[path] for path in paths}) >= FAMILY_MIN:
                families |= dict.fromkeys(paths, f"** {use}")
    return families


def families_of(paths: Iterable[str]) -> dict[str, str]:
    """Return a pattern for each of *paths*, which is the same for the members of a family."""
    families: dict[str, str] = {}
    places = [("", [(path, path) for path in set(paths)])]
    while places:
        directory, members = places.pop()
        below: defaultdict[str, list[tuple[str, str]]] = defaultdict(list)
        for path, rest in members:
            name, _, deeper = rest.partition("/")
            below[name].append((path, deeper))
        for pattern, names in _group(sorted(below)):
            family = f"{directory}/{pattern}"
            members = [member for name in names for member in below[name]]
            families |= {path: family for path, rest in members if not rest}
            places.append((family, [(path, rest) for path, rest in members if rest]))
    return families


def _group(names: list[str]) -> Iterator[tuple[str, list[str]]]:
    """Yield the families among the *names* of one directory, or of one family of directories."""
    series = _split(names, _without_numbers)
    left = {alike[0]: alike for alike in series.values()}
    likenesses: list[Callable[[str], str]] = [
        lambda name: _extension(name).rjust(len(name), "?"),
        lambda name: "?" * len(name),
        lambda name: f"*{_extension(name)}",
        lambda _: "*",
    ]
    for likeness in likenesses:
        for pattern, firsts in _split(left, likeness).items():
            if len(firsts) >= FAMILY_MIN:
                yield pattern, [name for first in firsts for name in left.pop(first)]
    yield from ((_without_numbers(first), alike) for first, alike in left.items())


def _split(names: Iterable[str], pattern_of: Callable[[str], str]) -> dict[str, list[str]]:
    groups = defaultdict(list)
    for name in names:
        groups[pattern_of(name)].append(name)
    return groups


def _without_numbers(name: str) -> str:
    """Replace numbers, hashes, and the random part of the usual temporary names."""
    return re.sub(r"(?<=tmp)\.?\w{6,}|[0-9a-f]{8,}|\d+", "#", name)


def _extension(name: str) -> str:
    return name[name.rindex(".") :] if "." in name else ""
