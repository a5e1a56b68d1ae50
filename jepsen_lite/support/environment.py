"""Keep the user's environment variables from reconfiguring the programs that a run starts."""

import os
from collections.abc import Mapping


def without(*prefixes: str) -> dict[str, str | None]:
    """Return the changes that remove the variables with *prefixes*, and those about proxies."""
    return {
        name: None
        for name in os.environ
        if name.startswith(prefixes) or name.lower().endswith("_proxy")
    }


def environment_with(changes: Mapping[str, str | None]) -> dict[str, str]:
    """Return a copy of our environment with *changes*, in which None removes a variable."""
    return {name: value for name, value in {**os.environ, **changes}.items() if value is not None}
