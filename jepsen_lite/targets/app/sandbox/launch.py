"""What the target tells the launcher. It goes through the environment, since it has secrets."""

from __future__ import annotations

import json
import sys
from dataclasses import asdict, dataclass
from typing import Final

VARIABLE: Final = "JEPSEN_LITE_LAUNCH"

RELEASE: Final = "release"


@dataclass(frozen=True, slots=True, kw_only=True)
class Launch:
    """How to run a process of the application in *folder*, which gets *copy* in its place."""

    folder: str
    copy: str
    temporary: str
    """The directory that takes the place of /tmp."""
    installed: list[str]
    """The directories of *folder* that the copy lacks. The process cannot change them."""
    is_isolated: bool
    port: int
    """The port on which the process may listen."""
    services: dict[str, int]
    """The ports to which it may connect, by role."""
    variables: dict[str, str]
    secrets: list[str]
    """The values that must not reach the log."""

    def environment(self) -> dict[str, str]:
        """Return the environment variables of the launcher."""
        return {VARIABLE: json.dumps(asdict(self))}


def launcher(name: str, line: str) -> list[str]:
    """Return the command that runs the shell command *line* of the process *name*.

    A connection to a service leaves the file `call_note(role)` in its cwd, except for `RELEASE`.
    """
    module = "jepsen_lite.targets.app.sandbox.launcher"
    code = f"import sys; sys.path[:] = {sys.path!a}; from {module} import main; main()"
    return [sys.executable, "-c", code, name, line]


def call_note(role: str) -> str:
    """Return the name of the file which says that a node has connected to *role*."""
    return f"called-{role}"
