"""Scripts: a small language that drives a cluster of cores, one command at a time.

A script decides which message arrives, which timer expires, which write becomes durable and which
server crashes. A golden script also contains the expected output of its commands, so it is a test.
The language is described in docs/learn/scripts.md.

This package needs only the standard library, so it also runs in a browser.
"""

from huffleraft.scripts.arguments import ScriptError
from huffleraft.scripts.scenario import Scenario, play, run_script
from huffleraft.scripts.text import parse_script

__all__ = ["Scenario", "ScriptError", "parse_script", "play", "run_script"]
