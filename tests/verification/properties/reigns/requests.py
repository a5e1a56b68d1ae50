"""What clients and operators ask for. They do not care whether it is a good moment."""

from __future__ import annotations

from huffleraft.core import Leader, NodeId
from tests.verification.properties.reigns.stage import Stage


def make_requests(stage: Stage, leader: NodeId) -> None:
    """Ask *leader* for anything, and often the leaders that it has deposed too."""
    habits, dice = stage.habits, stage.dice
    for node in [one for one in stage.with_role(Leader) if one == leader or stage.chance(0.4)]:
        if stage.chance(habits.changes):
            _change_members(stage, node)
        if stage.chance(habits.writes):
            _write(stage, node)
        if stage.chance(habits.transfers):
            _transfer(stage, node)
        if stage.chance(habits.reads):
            _read(stage, node)
    if stage.chance(habits.reads / 2):
        _read(stage, dice.choice(stage.nodes))


def ask_anything(stage: Stage, node: NodeId) -> None:
    """Make some requests of *node*, whatever its role and the habits of the schedule."""
    kinds = [_read, _read, _write, _transfer, _change_members]
    for ask in stage.dice.sample(kinds, stage.dice.randint(1, 4)):
        ask(stage, node)


def add_entries(stage: Stage, leader: NodeId) -> None:
    """Ask *leader* for a write or a change of the members."""
    stage.dice.choice([_write, _change_members])(stage, leader)


def read_where_stale(stage: Stage) -> None:
    """Read from a server that lacks a commit, and help it to get the read confirmed."""
    cluster, known = stage.cluster, len(stage.committed)
    stale = [
        one for one in stage.nodes if cluster[one].leader and cluster[one].last_applied < known
    ]
    if not stale:
        return
    deposed = [node for node in stale if stage.has_role(node, Leader)]
    node = stage.dice.choice(deposed if deposed and stage.chance(0.7) else stale)
    if stage.chance(stage.habits.restarts / 2):
        stage.restart(node)
        stage.arrive_if_potent(node, stage.nodes)
    _read(stage, node)
    if stage.habits.late_messages:
        stage.arrive_if_potent(node, stage.nodes)
    if stage.chance(0.7):
        stage.exchange([node, *stage.no_later_than(node, stage.nodes)], stops=0.5)


def _ask(stage: Stage, verb: str, node: NodeId, *arguments: object) -> None:
    stage.situations.note_request(node, verb)
    stage.play(verb, node, *arguments)


def _read(stage: Stage, node: NodeId) -> None:
    by_lease = stage.chance(0.7 if stage.has_role(node, Leader) else 0.15)
    _ask(stage, "read", node, stage.habits.options.limits.lease and by_lease)


def _write(stage: Stage, node: NodeId) -> None:
    _ask(stage, "write", node, stage.dice.choice([1, 1, 1, 2, 3]))


def _transfer(stage: Stage, node: NodeId) -> None:
    _ask(stage, "transfer", node, stage.dice.choice([None, None, *stage.nodes]))


def _change_members(stage: Stage, leader: NodeId) -> None:
    """Ask for a change. If it is refused, ask for another."""
    log, nodes = stage.cluster[leader].log, stage.nodes
    for _ in range(2):
        if stage.cluster[leader].log is log:
            voters = _draw_voters(stage, leader)
            learners = {node for node in nodes if node not in voters and stage.chance(0.8)}
            _ask(stage, "configure", leader, voters, learners)


def _draw_voters(stage: Stage, leader: NodeId) -> set[NodeId]:
    """Return the voters for a change of any form. A new one must first be a learner."""
    dice, nodes, now = stage.dice, stage.nodes, stage.cluster[leader].configuration
    voters, learners = set(now.voters), set(now.learners)
    if stage.chance(0.05 if len(now.members) == len(nodes) else 0.3):
        return voters
    one_more = {dice.choice(now.learners)} if learners else set()
    one_less = {dice.choice(now.voters)} if voters else set()
    forms = [voters | one_more, voters - one_less]
    if len(voters) > 1 and stage.chance(stage.habits.lingering / 2):
        return voters - {leader}
    if stage.chance(stage.habits.leaps):
        forms = [
            voters | learners,
            voters | learners,
            voters - {leader},
            (voters - one_less) | one_more,
            {dice.choice(now.members or nodes)},
            learners,
            learners | {leader},
            {node for node in now.members if stage.chance(0.6)},
        ]
    return dice.choice([form for form in forms if form and form != voters] or [voters])
