"""Lets a test say which members it wants in the end."""


def change_to(replica, voters, now, learners=(), **options):
    """Ask *replica* for exactly these voters and learners, which map ids to addresses."""
    current, wanted = replica.server.configuration, {**voters, **dict(learners)}
    return replica.change_members(
        now,
        add=wanted,
        promote=list(voters),
        demote=[node for node in learners if node not in voters],
        remove=[node for node in (*current.voters, *current.learners) if node not in wanted],
        **options,
    )
