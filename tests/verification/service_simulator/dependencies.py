"""Decides whether a fault or a planned change has touched anything that a call relies on.

Every call relies on the leader, on a quorum, and on the process that makes it. A client's call also
relies on the nodes that the client uses. A fault of any other member or machine does not touch it.
"""

import math

from huffleraft.core import Candidate, Leader
from jepsen_lite.machine.proxy.links import CLIENTS
from tests.verification.service_simulator import internals
from tests.verification.service_simulator.conditions import Condition


class Dependencies:
    """Records the conditions `DISRUPTION`, `HANDOVER` and `CONTACT`, and answers questions.

    *life* is the incarnation of a node or a client machine, or None for the shared clients.
    *endpoints* are the addresses that a client's call has tried, if they are known. Otherwise each
    of the client's connections counts.
    """

    def __init__(self, world):
        self._world, self._conditions = world, world.conditions
        self._is_disrupted = False
        self._led_at = {}
        """For each member's id, when it last acted as the leader of the newest term."""
        self._followed_until = {}
        """For the ids of a follower and its deposed leader, when it stopped following."""

    def start(self):
        self._world.checks.append(self.review)
        self._world.cluster.on_step.append(self._stepped)

    def had_fault(self, life, since, endpoints=None):
        """Whether a fault has touched the calls of *life*."""
        if self.was_disrupted(since) or self.had_own_fault(life, since):
            return True
        if life in self._world.cluster.processes:
            return self.relied_on_an_impaired_peer(life, since)
        if endpoints is None:
            return self._conditions.had(Condition.CONTACT, since, of=life.node if life else CLIENTS)
        return bool(self.impaired_among(endpoints, since))

    def had_event(self, life, since, endpoints=None):
        """Whether a fault or a planned change has touched the calls of *life*."""
        had, process = self._conditions.had, self._world.cluster.processes.get(life)
        if process is None:  # the change may have started or stopped a node that the client uses
            has_changed = had(Condition.CHANGE, since)
        else:
            is_settled = process.stays and self._conditions.settles(process.ready_at) <= since
            has_changed = had(Condition.HANDOVER, since) or not is_settled
        return has_changed or self.had_fault(life, since, endpoints)

    def had_own_fault(self, life, since):
        """Whether the member or the client machine that runs *life* was impaired."""
        process = self._world.cluster.processes.get(life)
        subject = process.member if process else life.node if life else CLIENTS
        return self._conditions.had(Condition.IMPAIRED, since, of=subject)

    def relied_on_an_impaired_peer(self, life, since):
        """Whether the node *life* joined through an impaired member, or took one for the leader.

        A node that is just joining can follow a deposed leader after the others have moved on.
        """
        process = self._world.cluster.processes[life]
        if process.ready_at > since and self.impaired_among(process.member.seeds, since):
            return True
        name, leader = process.member.id, process.api and process.api.server.leader
        return any(
            leader == one.id or self._followed_until.get((name, one.id), -math.inf) >= since
            for one in self._world.cluster.everyone
            if self._conditions.ended(Condition.IMPAIRED, of=one) >= since
        )

    def was_disrupted(self, since):
        """Whether a fault has touched the leader or the quorum."""
        self.review()
        return self._conditions.had(Condition.DISRUPTION, since)

    def met_a_disruption(self, since):
        """Like `was_disrupted`, but without the time in which clients find the nodes again."""
        self.review()
        in_transit = self._world.environment.round_trip
        return self._conditions.ended(Condition.DISRUPTION) + in_transit >= since

    def leader_was_unsteady(self, since):
        """Whether the service was disrupted, or a planned change has moved the leadership."""
        return self.was_disrupted(since) or self._conditions.had(Condition.HANDOVER, since)

    def impaired(self, since):
        """Return the present and removed members that were impaired."""
        everyone = self._world.cluster.everyone
        return [one for one in everyone if self._conditions.had(Condition.IMPAIRED, since, of=one)]

    def impaired_among(self, endpoints, since):
        """Return those of the impaired members that have run at one of *endpoints*."""
        cluster, addresses = self._world.cluster, self._world.network.addresses
        there = {
            process.member
            for life, process in cluster.processes.items()
            if addresses[life.node] in endpoints
        }
        return [one for one in self.impaired(since) if one in there]

    def review(self):
        """Record what the present faults touch."""
        cluster = self._world.cluster
        impaired = [one for one in cluster.everyone if self._is_impaired(one)]
        if not (impaired or self._is_disrupted):
            return
        sound = [one for one in cluster.open if one not in impaired and _is_serving(one)]
        is_needed = bool(impaired) and self._is_needed(impaired, sound)
        if is_needed or self._is_disrupted:
            self._conditions.mark(Condition.DISRUPTION)
            # The others may seem settled, until a member with a higher term deposes their leader.
            self._is_disrupted = is_needed or not self._has_settled(sound)
        for client in self._world.links.clients_of({one.machine for one in impaired}):
            self._conditions.mark(Condition.CONTACT, of=client)

    def _is_impaired(self, member):
        return self._conditions.ended(Condition.IMPAIRED, of=member) >= self._world.now

    def _is_needed(self, impaired, sound):
        """Whether an *impaired* member leads, has just led, is about to, or completes a quorum."""
        cluster = self._world.cluster
        leader, names = cluster.leader, {one.id for one in impaired}
        recently = self._world.now - self._world.environment.election_min
        if any(self._led_at.get(name, -math.inf) > recently for name in names):
            return True  # it may still owe the responses to forwarded requests
        term = max((_server(one).current_term for one in sound), default=0)
        for server in (_server(one) for one in impaired if one.process and one.process.api):
            is_in_charge = isinstance(server.role, Leader | Candidate)
            if server.current_term > term or (server.current_term == term and is_in_charge):
                return True
        transfer = leader and _server(leader).role.transfer
        if transfer and transfer.to in names:
            return True
        views = [cluster.configuration, *(_server(one).configuration for one in sound)]
        return any(
            names.intersection(view.electors) and not view.is_quorum({one.id for one in sound})
            for view in views
            if view is not None
        )

    def _has_settled(self, sound):
        """Whether the *sound* members follow one of their own, and have applied its first entry.

        A transfer that a fault has delayed must have ended too.
        """
        leader = self._world.cluster.leader
        if leader not in sound or _server(leader).role.transfer:
            return False
        nodes = [internals.node(one.process.api) for one in sound]
        first = _server(leader).role.term_start
        return all(node.server.leader == leader.id and node.applied >= first for node in nodes)

    def _stepped(self, old, _event, new, _effects):
        is_current = new.current_term >= self._world.cluster.observer.newest_term
        if isinstance(new.role, Leader) and is_current:
            self._led_at[new.id] = self._world.now
        if old.leader != new.leader:
            self._followed_until[new.id, old.leader] = self._world.now
        is_handing_over = isinstance(new.role, Leader) and new.role.transfer is not None
        has_new_role = type(new.role) is not type(old.role)
        if is_handing_over or has_new_role:
            self.review()
            if self._conditions.had(Condition.CHANGE, self._world.now):
                self._conditions.mark(Condition.HANDOVER)


def _server(member):
    return member.process.api.server


def _is_serving(member):
    return member.process.stays and member.process.is_ready
