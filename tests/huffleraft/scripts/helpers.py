"""Helpers for the tests of the script language."""

from huffleraft.scripts import Scenario


def after(commands, **options):
    """Return a scenario that has run *commands*, which are separated by semicolons."""
    scenario = Scenario(**options)
    for command in commands.split(";"):
        scenario.execute(command)
    return scenario


def state_of(scenario):
    """Return all of the cluster's state as text, except for the records of how it got there."""
    fields = vars(scenario.cluster)
    return {
        name: repr(sorted(value) if isinstance(value, set) else value)
        for name, value in fields.items()
        if name not in ("records", "start", "history")
    }
