"""Measure how many mutants of the core `huffleraft compare` kills.

    make mutation SEED=N && python -m tests.bugs.mutmut.comparison

This takes the mutants that the core's tests killed in the last `make mutation`. Each stands for a
port: it gets the requests of a whole comparison, and is killed if an answer differs or it crashes.
"""

from __future__ import annotations

import ast
import os
import resource
import signal
import sys
from functools import cache
from importlib import import_module
from pathlib import Path

from huffleraft.compare.protocol import Start, first_difference
from huffleraft.compare.runs import Call, call_core, perform
from huffleraft.compare.tour import stages
from huffleraft.core import Effect, Server
from huffleraft.scripts.json_forms import form_of
from tests.bugs.mutmut.__main__ import KILLED
from tests.bugs.mutmut.workspace import MEMORY_MAX, ROOT, read_outcomes

FOLDER = ROOT / "runs" / "mutation" / "core"
CPU_SECONDS = 60
"""A mutant that takes longer loops forever."""


def main() -> int:
    """Print each survivor, and the share of kills."""
    names = [name for name, outcome in read_outcomes(FOLDER).items() if outcome in KILLED]
    calls = all_calls()
    assert not is_killed(None, calls), "the core itself must pass"
    survivors = 0
    for name in names:
        if not is_killed(name, calls):
            survivors += 1
            print(name, flush=True)
    print(f"{len(names) - survivors} of {len(names)} killed; to see a survivor, run in {FOLDER}:")
    print("mutmut show NAME")
    return 0


def all_calls() -> list[Call]:
    """Return the calls of a whole comparison."""
    runs = (source for stage in stages() for _, source in stage.runs)
    return [call for source in runs for call in perform(source, None).calls]


def is_killed(name: str | None, calls: list[Call]) -> bool:
    """Plant the mutant *name* in a child process, and return whether any of *calls* differs."""
    planted = _function_of(name) if name else None
    if child := os.fork():
        return os.waitpid(child, 0)[1] != 0
    try:
        resource.setrlimit(resource.RLIMIT_AS, (MEMORY_MAX, MEMORY_MAX))
        signal.setitimer(signal.ITIMER_VIRTUAL, CPU_SECONDS)
        if planted:
            original, mutant = planted
            for part in ("__code__", "__defaults__", "__kwdefaults__"):
                setattr(original, part, getattr(mutant, part))
        os._exit(any_differs(calls))
    finally:
        os._exit(1)


def any_differs(calls: list[Call]) -> bool:
    """Repeat the requests of *calls* on servers of their own, as a port does."""
    servers, answer = dict[str, Server](), form_of(tuple[Effect, ...])
    for call in calls:
        name, request = call.request.server, call.request
        if isinstance(request, Start):  # A port builds these values itself.
            request = form_of(Start).decode(form_of(Start).encode(request))
        servers[name], effects = call_core(servers.get(name, call.server), request)
        if first_difference(call.effects, answer.encode(effects)):
            return True
    return False


def _function_of(name: str) -> tuple[object, object]:
    """Return the function that the mutant *name* changes, and the changed one."""
    module_name, _, mangled = name.rpartition(".")
    module = import_module(module_name)
    original: object = module
    path = mangled.partition("__mutmut_")[0]
    for part in path.split("ǁ")[1:] or [path.removeprefix("x_")]:
        original = getattr(original, part)
    scope = dict(vars(module))
    source = "from __future__ import annotations\n" + ast.unparse(_mutants(module_name)[mangled])
    exec(source, scope)
    return original, scope[mangled]


@cache
def _mutants(module: str) -> dict[str, ast.FunctionDef]:
    text = Path(FOLDER, "mutants", *module.split(".")).with_suffix(".py").read_text("utf-8")
    return {one.name: one for one in ast.walk(ast.parse(text)) if isinstance(one, ast.FunctionDef)}


if __name__ == "__main__":
    sys.exit(main())
