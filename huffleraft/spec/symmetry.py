"""Permutes the names of the servers in a recorded transition.

No rule of the protocol depends on a server's name, so every permutation is an equally valid
transition.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Mapping
from itertools import permutations

from huffleraft.spec.refinement_logs import Json


def renamings(record: Json) -> Iterator[Json]:
    """Yield *record* under every permutation of the server names, starting with the identity."""
    return (renamed(record, names) for names in name_permutations(record))


def name_permutations(record: Json) -> list[dict[str, str]]:
    """Return every permutation of the server names in *record*, starting with the identity."""
    everyone = sorted(record["after"]["node"]["match_index"])
    return [dict(zip(everyone, names, strict=True)) for names in permutations(everyone)]


def renamed(record: Json, names: Mapping[str, str]) -> Json:
    """Return *record* with the servers renamed according to *names*."""
    match record:
        case dict():
            return {names.get(key, key): renamed(item, names) for key, item in record.items()}
        case list():
            parts = [renamed(item, names) for item in record]
            # A list of names or of sent messages represents a TLA+ set, so sort it after renaming.
            # Any other list represents a sequence, and keeps its order.
            is_set = parts and (isinstance(parts[0], str) or "message" in _keys(parts[0]))
            return sorted(parts, key=_text) if is_set else parts
        case str():
            return names.get(record, record)
        case _:
            return record


def _keys(record: Json) -> Iterable[str]:
    return record if isinstance(record, dict) else ()


def _text(record: Json) -> str:
    return json.dumps(record, sort_keys=True)
