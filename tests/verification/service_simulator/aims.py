"""Aims faults at a moment of a planned change, and at a node that the change relies on."""

from huffleraft.core import Candidate, InstallSnapshotRequest, Leader, Received


class Aim:
    """Fires the *faults* of a change, which is about *subject* and is requested by *asker*."""

    def __init__(self, world, faults, subject, asker):
        self._world, self._faults = world, faults
        self.has_faults = bool(faults)
        self.subject, self._asker = subject, asker
        self._share = world.rng("aim").choice([0, 0, 0.3, 0.7])
        """How much of a snapshot has arrived at the moment `snapshot`."""

    def __enter__(self):
        self._world.cluster.on_step.append(self._stepped)
        self._world.cluster.aims.append(self)
        self._world.snapshots.on_chunk.append(self._took_a_chunk)
        return self

    def __exit__(self, *_):
        self._world.cluster.on_step.remove(self._stepped)
        self._world.cluster.aims.remove(self)
        self._world.snapshots.on_chunk.remove(self._took_a_chunk)

    def cancel(self):
        """Drop the faults that have not been fired."""
        self._faults = ()

    def reach(self, moment, successor=None):
        """Fire the faults if they wait for *moment*. *successor* is the node that it relies on."""
        if not self._faults or self._faults[0].moment != moment:
            return
        cluster = self._world.cluster
        leader = cluster.leader or self.subject
        voters = [one for one in cluster.open if one.votes and one not in (leader, self.subject)]
        named = [one for one in cluster.members if one.id == successor]
        targets = {"leader": leader, "subject": self.subject, "asker": self._asker or leader}
        targets["successor"] = min(named or voters or [self.subject], key=lambda one: one.id)
        others = [one for one in voters if one is not targets["successor"]]
        targets["other"] = min(others or [leader], key=lambda one: one.id)
        self._world.counts[f"fault aimed at: {moment}"] += 1
        for fault in self._faults:
            self._world.faults.schedule(fault, targets[fault.target])
        self._faults = ()

    def _took_a_chunk(self, receiver, share):
        if share >= self._share:
            self.reach("snapshot", receiver)

    def _stepped(self, old, event, new, _effects):
        if isinstance(new.role, Candidate):
            self.reach("election", new.id)
        elif isinstance(new.role, Leader):
            if transfer := new.role.transfer:
                self.reach("transfer", transfer.to)
                if transfer.told:
                    self.reach("told", transfer.to)
            if new.configuration != old.configuration:
                self._world.stir()
                self.reach("joint" if new.configuration.is_joint else "final")
        elif isinstance(event, Received) and isinstance(event.message, InstallSnapshotRequest):
            self.reach("install", new.id)
        elif new.boot > 1 and new.leader and not old.leader:
            self.reach("return", new.id)
