"""Copies of the solution with some of its text replaced."""

import re
from pathlib import Path

from huffleraft.lab import solution, solution_with_clients, solution_with_membership
from huffleraft.lab.files import load_server

SOURCE = Path(solution.__file__).read_text(encoding="utf-8")
_CLIENTS = Path(solution_with_clients.__file__).read_text(encoding="utf-8")
_MEMBERSHIP = Path(solution_with_membership.__file__).read_text(encoding="utf-8")


def with_clients(basic=SOURCE):
    """Return one file in which the solution to stage 6 extends the server in the text *basic*."""
    rebased = ("solution.Server", "Server", "from huffleraft.lab.solution import Role\n", "")
    return basic + edited(rebased, _CLIENTS)


def with_membership():
    """Return one file with the solutions to all stages."""
    own = re.sub(r"from huffleraft\.lab\.solution.*\n", "", _MEMBERSHIP)
    return with_clients() + edited(("solution_with_clients.Server", "Server"), own)


def solution_to(stage):
    return {6: with_clients(), 7: with_membership()}.get(stage, SOURCE)


def mistaken(mistake):
    """Return the source of the solution with a value of `MISTAKES` planted in it."""
    stage, _, *replacements = mistake
    return edited(replacements, solution_to(stage))


def edited(replacements, source=SOURCE):
    """Return *source* with each old text, which must occur once, replaced by the next text."""
    for old, new in zip(replacements[::2], replacements[1::2], strict=True):
        assert source.count(old) == 1, f"the solution has {source.count(old)} of {old!r}"
        source = source.replace(old, new)
    return source


def server_from(source, folder):
    path = folder / "raft.py"
    path.write_text(source, encoding="utf-8")
    return load_server(path)
