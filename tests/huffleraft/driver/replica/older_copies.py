"""A minority of a healthy cluster returns on copies from before a change of its members.

The copies may be a quorum of their own configuration, and commit other entries. The observer checks
that the intact quorum is spared. That quorum must also serve every write once the copies stop.
"""

from huffleraft.driver import Timing


def return_older_copies(world):
    rng = world.rng
    grow(world, rng.choice([3, 3, 5]))
    voters = world.committed.voters
    choices = [(one, copies, choose_minority(world, one, copies)) for one, copies in world.backups]
    electable = [choice for choice in choices if choice[0].is_quorum(set(choice[2]))]
    configuration, copies, names = rng.choice(
        rng.choice([electable, electable, choices]) or choices
    )
    count_situations(world, configuration, names)

    # A removed member may lack committed entries, so it could follow the copies in good faith.
    for host in world.running():
        if host.name in names or host.name not in world.committed.members:
            host.crash()
    timeout = max((host.timing or Timing()).election_max for host in world.running())
    world.run(rng.choice([0, 0, 2]) * timeout)
    older = [world.hosts[name].roll_back(copies[name]) for name in names]
    for _ in range(12):
        world.run(timeout / 3)
        act(world, older)
    for host in older:
        host.stop()
    catch_up(world, [name for name in voters if name not in names], "after the copies stopped")


def choose_minority(world, configuration, copies):
    """Return a largest minority of the voters, preferring those that vote in *configuration*."""
    voters = world.committed.voters
    names = [name for name in world.rng.sample(voters, len(voters)) if name in copies]
    return sorted(names, key=configuration.has_vote, reverse=True)[: (len(voters) - 1) // 2]


def count_situations(world, configuration, names):
    if names and configuration.voters != world.committed.voters:
        world.reached["a copy from before a change of voters"] += 1
    if any(configuration.is_quorum({name}) for name in names):
        world.reached["a copy of an only voter"] += 1
    if len(names) == 2:
        world.reached["older copies among five voters"] += 1


def grow(world, size):
    """Add and promote members until there are at least *size* voters, which all catch up."""
    for _ in range(40):
        if leader := world.leader():
            members = world.committed
            spares = [host.name for host in world.in_service() if not members.has_vote(host.name)]
            new = set(spares[: max(size - len(members.voters), 0)])
            voters = {*members.voters, *new.intersection(members.learners)}
            world.change_members(leader, voters, {*members.learners, *new} - voters)
        world.run(0.5)
        if len(world.committed.voters) >= size and not world.committed.is_joint:
            catch_up(world, world.committed.members, "after the cluster grew")
            return
    raise AssertionError(f"a healthy cluster did not grow to {size} voters")


def catch_up(world, names, when):
    """Require that the hosts with these *names* commit and apply a new command."""
    before = len(world.history)
    for _ in range(40):
        if world.acknowledged <= before and (leader := world.leader()):
            world.propose(leader)
        world.run(0.5)
        states = [world.hosts[name].state for name in names]
        if world.acknowledged > before and all(state == world.history for state in states):
            return
    raise AssertionError(f"{', '.join(names)} did not serve {when}")


def act(world, older):
    """Write on both sides, and sometimes take a snapshot or restart a process."""
    rng = world.rng
    for host in [*world.running(), *older]:
        if host.replica and host.server.leader == host.id and rng.random() < 0.5:
            world.propose(host)
    host, roll = rng.choice([*world.running(), *world.leading(), *older]), rng.random()
    if roll < 0.2:
        host.restart()
    elif roll < 0.5 and host.replica:
        host.take_snapshot()
