"""Check what a target's `commands`, `once` and `environment` return."""

from __future__ import annotations

import os
import shutil
from collections.abc import Mapping, Sequence
from itertools import islice
from pathlib import Path
from typing import Any, Final

from jepsen_lite.errors import TargetError
from jepsen_lite.target import Node

_SCRIPTS: Final = (".py", ".js", ".jar", ".rb", ".sh")


def checked_commands(commands: object, hook: str = "commands") -> list[list[str]]:
    """Return the result of the target's *hook* as lists of strings. Paths and numbers count."""

    def is_list(value: object) -> bool:
        return isinstance(value, list | tuple) and bool(value)

    lines: Any = commands
    if not is_list(lines) or not all(
        is_list(line) and all(isinstance(word, str | int | float | os.PathLike) for word in line)
        for line in lines
    ):
        raise TargetError(
            f"{hook}() must return a list of command lines, each a list of strings, such as "
            f'[["server", "--port", "1234"]], but it returned {commands!r}'
        )
    return [[str(word) for word in line] for line in lines]


def checked_environment(environment: object) -> dict[str, str | None]:
    """Return the result of `Target.environment` as strings, apart from None."""
    if not isinstance(environment, Mapping):
        raise TargetError(f"environment() must return a dict, but it returned {environment!r}")
    return {str(name): None if value is None else str(value) for name, value in environment.items()}


def check_program(program: str, node: Node, environment: Mapping[str, str | None]) -> None:
    """Raise `TargetError` if *program* cannot be executed. A wrapper would only log the error."""
    if os.sep not in program:
        if shutil.which(program, path=environment.get("PATH")) is None:
            raise TargetError(f"cannot start {node.name}: {program!r} is not on the PATH")
    elif shutil.which(node.dir / program) is None:
        hint = "" if Path(program).is_absolute() else f" in the node's directory, {node.dir}"
        raise TargetError(f"cannot start {node.name}: {program!r} is not an executable file{hint}")


def name_of_program(command: Sequence[str]) -> str:
    """Return the program of *command*, with its script if it has one. The rest may be secret."""
    scripts = (one for one in command[1:] if one.endswith(_SCRIPTS) and os.path.isfile(one))  # noqa: PTH113  # Path.is_file raises for a long name
    return " ".join(Path(word).name for word in (command[0], *islice(scripts, 1)))
