"""Checks that a leader does not risk the quorum, or leave without a successor, against evidence."""

import math

from huffleraft.core import ConfigurationRequested, Leader, Received
from tests.verification.service_simulator.conditions import CUT, DELAY, Severity


class SuccessionChecks:
    def __init__(self, world):
        self._world = world
        self._heard, self._asked = {}, {}
        """For each term and peer, when the leader last heard it, and asked it to take over."""
        world.cluster.on_step.append(self._stepped)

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
            halfway = self._asked.get(key, -math.inf) + 0.4 * world.place.election_min
            if self._heard.get(key, 0) < halfway:
                failed.add(peer)
        failed |= {one.id for one in world.cluster.members if self._is_long_gone(one, server)}
        world.require(
            server.configuration.is_quorum(set(server.configuration.members) - failed),
            "quorum-kept",
            f"{server.id} began a change that needs {sorted(failed)}, which it knows to be away",
        )

    def _is_long_gone(self, member, server):
        """Whether *member* has exited, and the leader has had time to see its connections close."""
        world, process = self._world, member.process
        if process is None or process.ended > world.now - world.place.latency - 0.01:
            return False
        leader = next(one for one in world.cluster.members if one.id == server.id)
        return not any(world.conditions.had(one, process.ended) for one in (leader, CUT, DELAY))

    def _check_successor(self, old, new):
        world = self._world
        if (
            new.id in new.configuration.voters
            or world.conditions.worst(world.now) > Severity.FOLLOWER
        ):
            return
        for member in world.cluster.running:
            stays = member.id in old.configuration.voters and member.id in new.configuration.voters
            if stays and not world.conditions.had(member, world.now):
                world.fail("has-successor", f"{new.id} removes itself, but {member.id} could lead")
