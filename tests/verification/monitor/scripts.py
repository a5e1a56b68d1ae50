"""Runs the monitor on a golden script."""

from huffleraft.scripts import Scenario, ScriptError, parse_script, play
from tests.verification.monitor.monitor import Monitor


def writes_logs_directly(text: str) -> bool:
    """Whether the script sets a log by hand with `log`, instead of reaching it through Raft."""
    return any(command.text.startswith("log ") for command in parse_script(text).commands)


def follow_script(text: str) -> Monitor:
    """Run the script under a monitor, and return that monitor."""
    if writes_logs_directly(text):
        raise ScriptError("the monitor cannot follow a script that uses the command 'log'")
    monitor = Monitor()
    play(text, Scenario(check_steps=False, observer=monitor))
    return monitor
