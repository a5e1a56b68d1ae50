"""Copies of the solution with some of its text replaced."""

from pathlib import Path

from huffleraft.lab import solution, solution_with_clients
from huffleraft.lab.files import load_server

SOURCE = Path(solution.__file__).read_text(encoding="utf-8")
_CLIENTS = Path(solution_with_clients.__file__).read_text(encoding="utf-8")


def with_clients(basic=SOURCE):
    """Return one file in which the solution to stage 6 extends the server in the text *basic*."""
    rebased = ("solution.Server", "Server", "from huffleraft.lab.solution import Role\n", "")
    return basic + edited(rebased, _CLIENTS)


def mistaken(mistake):
    """Return the source of the solution with a value of `MISTAKES` planted in it."""
    stage, _, *replacements = mistake
    return edited(replacements, with_clients() if stage == 6 else SOURCE)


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
