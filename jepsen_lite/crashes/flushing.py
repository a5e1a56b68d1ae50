"""Make a run flush its acknowledgements, where that changes nothing else for the program.

The usual ways do change something. With a terminal, programs print colors and start pagers.
`stdbuf` and `PYTHONUNBUFFERED` also split the writes of a command whose output goes to a file. The
latter even writes a line and its newline separately, so the lines of two threads can get mixed.
"""

from __future__ import annotations

import os
import re
import shlex
from pathlib import Path
from typing import Final

from jepsen_lite.crashes.options import Action
from jepsen_lite.crashes.startup import jepsen_lite_flush

_STARTUP: Final = str(Path(jepsen_lite_flush.__file__).parent)
_SETTINGS: Final = (
    ("PYTHONPATH", ":", _STARTUP),
    # Unlike `sitecustomize`, this works with `python -S`, and hides no module of the user's.
    ("PYTHONWARNINGS", ",", jepsen_lite_flush.OPTION),
    ("PERL5OPT", " ", "-M5;$|=1if-p(STDOUT)"),
)
_OWN_PATH: Final = re.compile(r"\s*(?:env |export )?(?:\w+=[\w./]* +)*PYTHONPATH=(?=\S)")


def flushing(action: Action) -> Action:
    """Prepare this process and its environment for *action*, and return what to run."""
    for name, separator, value in _SETTINGS:
        os.environ[name] = separator.join(filter(None, (os.environ.get(name), value)))
    if not isinstance(action, str):
        jepsen_lite_flush.flush_lines()
    elif start := _OWN_PATH.match(action):
        return f"{start[0]}{shlex.quote(_STARTUP)}:{action[start.end() :]}"
    return action
