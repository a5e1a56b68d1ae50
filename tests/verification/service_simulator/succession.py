"""Checks that a leader does not risk the quorum, or leave without a successor, against evidence."""

import math

from huffleraft.core import ConfigurationRequested, Leader, Received
from tests.verification.service_simulator import excuses
from tests.verification.service_simulator.conditions import Condition


class SuccessionChecks:
    def __init__(self, world):
        self._world = world
        self._heard, self._asked = {}, {}
        """For each term and peer, when the leader last heard it, and asked it to take over."""

    def start(self):
        self._world.cluster.on_step.append(self._stepped)

    def _stepped(self, old, event, new, _effects):
        if not (isinstance(old.role, Leader) and isinstance(new.role, Leader)):
            return
        if isinstance(event, Received):
            self._heard[new.current_term, event.message.source] = self._world.now
        elif new.role.transfer and not old.role.transfer:
            self._asked[new.current_term, new.role.transfer.to] = self._world.now
        is_checked = isinstance(event, ConfigurationRequested) and not event.force
        if is_checked and new.configuration.voters != old.configuration.voters:
            self._check_quorum(new)
            self._check_successor(old, new)

    def _check_quorum(self, server):
        world, failed = self._world, set()
        for peer in server.peers:
            key = server.current_term, peer
            halfway = self._asked.get(key, -math.inf) + 0.4 * world.environment.election_min
            if self._heard.get(key, 0) < halfway:
                failed.add(peer)
        gone = [one for one in world.cluster.members if self._is_long_gone(one)]
        if _has_quorum(server, without=failed | {one.id for one in gone}):
            return
        leader = next(one for one in world.cluster.members if one.id == server.id)
        for member in gone:
            if not excuses.leader_missed_an_exit(world, leader, member):
                failed.add(member.id)
        world.require(
            _has_quorum(server, without=failed),
            "quorum-kept",
            f"{server.id} began a change that needs {sorted(failed)}, which it knows to be away",
        )

    def _is_long_gone(self, member):
        """Whether *member* has exited, and the leader has had time to see its connections close."""
        world, process = self._world, member.process
        return process is not None and process.ended <= world.now - world.environment.latency - 0.01

    def _check_successor(self, old, new):
        world = self._world
        if new.id in new.configuration.voters:
            return
        for member in world.cluster.running:
            stays = member.id in old.configuration.voters and member.id in new.configuration.voters
            if not stays or excuses.fault_prevents_a_handover(world, member, world.now):
                continue
            if excuses.voter_needs_a_snapshot(world, old, member):
                world.conditions.mark(Condition.NO_SUCCESSOR)
            else:
                world.fail("has-successor", f"{new.id} removes itself, but {member.id} could lead")


def _has_quorum(server, *, without):
    return server.configuration.is_quorum(set(server.configuration.members) - without)
