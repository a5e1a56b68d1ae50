"""Show nodes by their roles, as in `worker.2`. Stored data keeps the names n1, n2 and so on."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Final, Self

from jepsen_lite.outcome.gaps import Gap

_QUOTED_OR_NODE: Final = re.compile(
    r""" "(?:[^"\\]|\\.)*" | (?<!\w)'[^']*' | (?<![\w/\\.=@-]) n\d+ (?![\w/\\@-]|[.:]\w) """,
    re.VERBOSE,
)


class NodeLabels:
    """The labels of nodes whose *roles* are given in order. They are also valid in a schedule."""

    def __init__(self, roles: Sequence[str] = ()) -> None:
        sizes, seen = Counter(roles), Counter[str]()
        self.by_node: dict[str, str] = {}
        for number, role in enumerate(roles, 1):
            seen[role] += 1
            self.by_node[f"n{number}"] = f"{role}.{seen[role]}" if sizes[role] > 1 else role
        self._roles = roles

    @classmethod
    def of_settings(cls, settings: Mapping[str, object]) -> Self:
        """Return the labels of the run whose `run.toml` has these *settings*."""
        roles = settings.get("roles")
        return cls([str(role) for role in roles] if isinstance(roles, list) else ())

    def __call__(self, node: str) -> str:
        """Return the label of *node*, or its name if it has no role."""
        return self.by_node.get(node, node)

    def stored_name(self, label: str) -> str:
        """Return the name that the run's files have for the node *label*."""
        return next((node for node, own in self.by_node.items() if own == label), label)

    def in_text(self, text: str) -> str:
        """Label the nodes in a message, except in quotes, paths and a log on later lines."""
        first, newline, rest = text.partition("\n")
        return _QUOTED_OR_NODE.sub(lambda found: self(found[0]), first) + newline + rest

    def in_gaps(self, gaps: Iterable[Gap]) -> tuple[Gap, ...]:
        """Return *gaps* for display."""
        text = self.in_text
        return tuple(
            replace(
                gap, subject=text(gap.subject), reason=text(gap.reason), remedy=text(gap.remedy)
            )
            for gap in gaps
        )

    def legend(self) -> str:
        """Return a text such as "db is n1; app.1 to app.3 are n2 to n4", or "" without roles."""
        nodes: dict[str, list[str]] = {}
        for node, role in zip(self.by_node, self._roles, strict=True):
            nodes.setdefault(role, []).append(node)
        parts = []
        for role, (first, *others) in nodes.items():
            word, last = "to" if others[1:] else "and", (first, *others)[-1]
            several = f"{self(first)} {word} {self(last)} are {first} {word} {last}"
            parts.append(several if others else f"{role} is {first}")
        return "; ".join(parts)
