"""What the target tells the launcher. It goes through the environment, since it has secrets."""

from __future__ import annotations

import json
import sys
from dataclasses import asdict, dataclass, field
from typing import Final

VARIABLE: Final = "JEPSEN_LITE_LAUNCH"

RELEASE: Final = "release"

PID_NOTE: Final = "pid"
"""The file in the launcher's cwd that names a process in the application's network."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Launch:
    """How to run a process of the application in *folder*, which gets *copy* in its place.

    With the defaults, the launcher runs its command in *copy*, and only masks the output.
    """

    folder: str = ""
    copy: str
    temporary: str = ""
    """The directory that takes the place of /tmp."""
    installed: list[str] = field(default_factory=list)
    """The directories of *folder* that the copy lacks. The process cannot change them."""
    is_isolated: bool = False
    port: int = 0
    """The port on which the process may listen."""
    services: dict[str, int] = field(default_factory=dict)
    """The ports to which it may connect, by role."""
    variables: dict[str, str] = field(default_factory=dict)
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
