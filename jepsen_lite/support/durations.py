"""Parse durations on the command line, such as 90s, 10m or 2h. The default unit is seconds."""

import re
from typing import Final

import click

_SECONDS: Final = {"": 1, "s": 1, "m": 60, "h": 3600}


def parse_duration(text: str | float) -> float:
    """Convert a duration such as "10m" to seconds. Raise `click.BadParameter` if it is invalid."""
    found = re.fullmatch(r"(\d+(?:\.\d+)?)\s*([smh]?)", str(text).strip())
    if found is None:
        raise click.BadParameter(f"{text!a} is not a duration such as 90s, 10m or 2h")
    return float(found[1]) * _SECONDS[found[2]]
