"""A path that the state explorer takes can be replayed as a script on an ordinary test cluster."""

from __future__ import annotations

from dataclasses import replace
from random import Random
from typing import TypeAlias

import pytest

from huffleraft.core import Server
from huffleraft.core.invariants import canonical
from huffleraft.scripts.scenario import run_script
from tests.verification.state_explorer.catalogue import WORLDS
from tests.verification.state_explorer.initial_state import begin
from tests.verification.state_explorer.moves import Move
from tests.verification.state_explorer.replay import PathScript
from tests.verification.state_explorer.world import World

Known: TypeAlias = tuple[object, ...]


def walk(world: World, rng: Random, most: int) -> tuple[list[Move], list[list[Known]]]:
    """Return a random walk through *world*, and the state of its servers after each move."""
    moves, state, servers = list[Move](), world.initial, list[list[Known]]()
    for _ in range(most):
        possible = list(world.successors(state))
        if not possible:
            break
        # Letters are many and other moves are few: each kind gets its turn, and power fails late,
        # when there is something to lose.
        kinds = sorted({kind(move) for move, _ in possible})
        if len(moves) < most // 3:
            kinds = [one for one in kinds if not one.startswith("crash")] or kinds
        chosen = rng.choice(kinds)
        move, state = rng.choice([one for one in possible if kind(one[0]) == chosen])
        moves.append(move)
        servers.append([known(world.nodes[k].server) for k in state[:-3]])
    return moves, servers


def kind(move: Move) -> str:
    """Return a label for the kind of *move*. A crash's label includes how many writes survive."""
    return f"{move.word} {move.what}" if move.word == "crash" else move.word


def known(server: Server) -> Known:
    """Return the state of *server*, without command payloads and the leader stickiness flag."""
    server = canonical(server)
    log = server.log
    ids = [entry.id for entry in log.between(log.first_index, log.last_index)]
    marks = (server.commit_index, server.last_applied, server.snapshot, server.membership)
    return (server.vote, log.base, ids, server.disk, type(server.role), *marks)


@pytest.mark.long
@pytest.mark.parametrize(
    "seed", [4, 5, *(pytest.param(seed, marks=pytest.mark.full) for seed in range(6, 12))]
)
@pytest.mark.parametrize("name", WORLDS)
def test_replaying_a_random_walk_on_a_cluster_gives_the_same_states(name: str, seed: int) -> None:
    check_walk(begin(WORLDS[name].large), seed)


@pytest.mark.long
@pytest.mark.parametrize("name", WORLDS)
def test_random_walks_through_every_world_are_safe_under_any_decisions(name: str) -> None:
    world = begin(replace(WORLDS[name].large, any_decisions=True))
    for seed in range(3):
        check_walk(world, seed)

    assert world.decisions


def check_walk(world: World, seed: int) -> None:
    moves, servers = walk(world, Random(seed), 30)
    replayed: list[list[Known]] = []

    path_script = PathScript(
        world, moves, lambda cluster: replayed.append([known(cluster[node]) for node in world.ids])
    )

    assert path_script.broken is None
    assert replayed == servers


def test_a_random_walk_can_be_run_as_a_golden_script() -> None:
    world = begin(WORLDS["membership"].small)
    moves, _ = walk(world, Random(1), 10)

    script = run_script(PathScript(world, moves).script("A walk."))

    assert script.startswith("# A walk.\n\ncluster n1 n2 n3 spare n4\n")
