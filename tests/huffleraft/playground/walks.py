"""Helpers that call the engine, and that make random runs from the moves that it offers."""

import json
import random

from huffleraft.playground import bugs, clock
from huffleraft.playground.api import handle
from huffleraft.playground.moves import moves
from huffleraft.playground.run import Run

CLUSTERS = (
    "cluster n1 n2 n3",
    "cluster n1 n2 n3 spare n4 n5 trailing_entries=0",
    "cluster n1 n2 n3 lease",
    "cluster n1 n2 n3 n4 n5 batch 8",
    "cluster n1 spare n2 n3",
)
_GROUPS = {
    "message": 12,
    "timer": 4,
    "client": 4,
    "server": 2,
    "disk": 3,
    "network": 1,
    "members": 2,
}
_REPAIRS = ("restart", "heal", "fast", "flush", "deliver", "snapshot")


def call(op, script=None, **fields):
    return json.loads(handle(json.dumps({"op": op, "script": script, **fields})))


def lines(script):
    """Split a script that is written on one line, with semicolons."""
    return [line.strip() for line in script.split(";")] if isinstance(script, str) else script


def frames_of(script, bug=None):
    response = call("run", lines(script), bug=bug)
    assert response["error"] is None, response["error"]
    return response["frames"]


def last(script, bug=None):
    return frames_of(script, bug)[-1]


def walk(seed, bug=None, length=150):
    """Return a script that mixes the clock's choices with random moves, mostly repairs."""
    rng, run = random.Random(seed), Run(bug)
    script = [CLUSTERS[seed % len(CLUSTERS)], "elect n1"]
    with bugs.switched_on(bug):
        while run.lines < length:
            if run.lines == len(script):
                script.append(_choose(rng, run))
            list(run.play(script[run.lines]))
    return script


def _choose(rng, run):
    if rng.random() < 0.5 and (command := clock.next_command(run.cluster)):
        return command
    # `stabilize` takes many steps, and each of them is also a move.
    offered = [move for move in moves(run) if move.command != "stabilize"]
    groups = sorted({move.group for move in offered})
    (group,) = rng.choices(groups, [_GROUPS[group] for group in groups])
    commands = [move.command for move in offered if move.group == group]
    weights = [6 if command.startswith(_REPAIRS) else 1 for command in commands]
    return rng.choices(commands, weights)[0]
