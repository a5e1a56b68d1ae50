"""Choose the services that an application gets."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from typing import Final

VARIABLES: Final = {"db": "DATABASE_URL", "redis": "REDIS_URL"}
"""For the role of each service, the variable that has its URL."""

_SCHEMES: Final = {"db": "postgres", "redis": "redis"}
_MENTIONS: Final = {"db": rb"(?i)DATABASE_URL|PGHOST", "redis": rb"(?i)REDIS_URL"}


def is_needed(role: str, variables: Mapping[str, str], sources: Iterable[bytes]) -> bool:
    """Return whether the user's *variables*, or else the application's *sources*, ask for *role*.

    A mention can be idle, so a run checks that the application connects to a service.
    """
    if (url := variables.get(VARIABLES[role])) is not None:
        return url.startswith(_SCHEMES[role])
    return any(re.search(_MENTIONS[role], source) for source in sources)
