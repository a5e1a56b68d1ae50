"""One call of `change_members` with random arguments, in any of their documented forms."""

import asyncio
from contextlib import contextmanager
from typing import NamedTuple

from huffleraft.raftstore import Newcomer
from tests.verification.service_simulator.changes import Changes, require_possible

_DRAWS = 20


class _Addition(NamedTuple):
    starts_as_learner: bool
    """Otherwise the new node also asks for its own promotion."""
    stays_learner: bool
    """The argument `learner` of its `Newcomer`."""

    def will_vote(self, removed):
        """A node that was started as a learner is promoted only to replace a member."""
        return not self.starts_as_learner or (bool(removed) and not self.stays_learner)


class CombinedChanges(Changes):
    async def combine(self, member):
        """Add, promote and remove several members at once. *member* is often among the last."""
        draws = (self._draw(member) for _ in range(_DRAWS))
        drawn = next((one for one in draws if self._is_safe(*one)), None)
        require_possible(drawn)
        additions, promoted, removed = drawn
        cluster = self._cluster
        added = {}
        for addition in additions:
            new = self._aim.subject = self._new_member(learner=addition.starts_as_learner)
            added[new] = addition
            await self._launch(new, must_be_ready=bool(removed))
        roles = {one: added[one].will_vote(removed) for one in added} | dict.fromkeys(
            promoted, True
        )
        change = {
            "add": [self._newcomer(one, added[one]) for one in added],
            "promote": [one.id for one in promoted],
            "remove": [one.id for one in removed],
        }
        self._world.note(f"--- {change}")
        stopped = [one for one in removed if not one.should_run]
        raised = [one for one in roles if roles[one] and not one.votes]

        def has_effect(now):
            is_raised = all(one.id in now.voters for one in raised)
            return is_raised and set(change["remove"]).isdisjoint((*now.voters, *now.learners))

        with self._departure(removed), self._requiring_one_step(raised, removed):
            result = await self._until_done(
                lambda api: api.change_members(**change, **self._hurry(api)),
                has_effect if raised or removed else None,
            )
            self._check_result(result, roles, removed)
            for one in raised:
                one.votes = True
            await asyncio.gather(*(self._forget(one, is_stopped=one in stopped) for one in removed))
        for one in added:
            await cluster.until_ready(one)
        self._changed_at = self._world.now
        self._world.counts["change: several leave at once"] += len(removed) > 1
        self._world.counts["change: several join at once"] += len(added) > 1

    def _draw(self, member):
        rng, cluster = self._forms, self._cluster
        others = [one for one in cluster.members if one is not member]
        removed = rng.sample(others, min(len(others), rng.choice([0, 0, 1, 1, 2])))
        if rng.random() < 0.6:
            removed.insert(rng.randint(0, len(removed)), member)
        learners = [one for one in cluster.running if not one.votes and one not in removed]
        promoted = [one for one in learners if rng.random() < 0.7]
        kinds = [_Addition(True, False)] * 3 + [_Addition(True, True), _Addition(False, False)]
        count = min(len(cluster.free_machines), rng.choice([0, 0, 1, 1, 2, 3]))
        return rng.choices(kinds, k=count), promoted, removed

    def _is_safe(self, additions, promoted, removed):
        """Whether the change names anybody, and a majority of the future voters will be running."""
        staying = [one for one in self._cluster.members if one.votes and one not in removed]
        new = len(promoted) + sum(one.will_vote(removed) for one in additions)
        running = new + sum(one.should_run for one in staying)
        return bool(additions or promoted or removed) and 2 * running > new + len(staying)

    async def _launch(self, new, *, must_be_ready):
        """Start a new node. If its seed will stay, the change may be requested before it joins."""
        self._cluster.launch(new)
        if self._forms.random() < (0.7 if must_be_ready else 0.3):
            await self._cluster.until_ready(new)
        else:
            await self._world.until(lambda: new in self._cluster.open)
        self._changed_at = self._world.now

    def _newcomer(self, member, addition):
        address = self._cluster.address(member)
        newcomer = Newcomer(address, self._forms.choice([None, member.id]), addition.stays_learner)
        return newcomer if addition.stays_learner else self._forms.choice([address, newcomer])

    @contextmanager
    def _requiring_one_step(self, raised, removed):
        """Check that no configuration has only a part of the change of voters."""

        def check(_old, _event, new, _effects):
            voters = new.configuration.voters
            parts = {one.id in voters for one in raised}
            is_deposed = new.current_term < self._cluster.observer.newest_term
            if new.leader == new.id and not is_deposed:
                parts |= {one.id not in voters for one in removed if one.votes}
                text = f"the voters {voters} are neither the old nor the new ones"
                self._world.require(len(parts) < 2, "right-result", text)

        self._cluster.on_step.append(check)
        yield
        self._cluster.on_step.remove(check)

    def _check_result(self, result, roles, removed):
        world, now = self._world, self._cluster.configuration
        expected = {one.id: "voter" if votes else "learner" for one, votes in roles.items()}
        reported = {one.node_id: one.standing for one in result.members}
        world.require(reported == expected, "right-result", f"{result} instead of {expected}")
        has_roles = all(one.id in (now.voters if roles[one] else now.learners) for one in roles)
        world.require(has_roles, "right-result", f"{now} lacks {expected}")
        names = {one.id for one in removed}
        is_listed = set(getattr(result, "removed", names)) == names  # only clients list them
        world.require(is_listed, "right-result", f"{result} should have removed {sorted(names)}")
