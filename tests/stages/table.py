"""Reads the table of stages. Its opening comment explains the fields."""

import tomllib
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path, PurePath

TABLE = ".ci/stages.toml"

TIERS = ("everyday", "long", "full")
"""All but the first are also markers. A test with both belongs to the last."""

STAGES_AT_ONCE = {"alone": 1, "waiting": 2, "computing": 2}


@dataclass(frozen=True)
class Stage:
    name: str
    command: str
    budget: int
    full: bool = False
    extras: Sequence[str] = ()
    programs: Sequence[str] = ()
    phase: str = "alone"
    tier: str | None = None
    paths: Sequence[str] = ("",)


def load_stages(root: Path) -> list[Stage]:
    """Return the stages of the checkout at *root*."""
    rows = tomllib.loads((root / TABLE).read_text("utf-8"))
    return [Stage(name, **fields) for name, fields in rows.items()]


def find_stage(stages: Sequence[Stage], file: PurePath, tier: str) -> Stage:
    """Return the stage that runs the tests of *tier* in *file*, which is relative to tests/."""
    matches = [
        (len(path), stage)
        for stage in stages
        if stage.tier == tier
        for path in stage.paths
        if file.is_relative_to(path)
    ]
    return max(matches, key=lambda match: match[0])[1]
