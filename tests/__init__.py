"""The test suite, and the programs that search for bugs."""

import gc

from jepsen_lite.support.former_paths import keep_former_paths

if hasattr(gc, "set_threshold"):  # PyPy lacks it
    gc.set_threshold(50_000)  # tests create millions of objects, and few have cycles

FORMER_PATHS = {
    "core": "huffleraft.core",
    "diagram": "verification.diagram",
    "nodes": "verification.node_simulator",
    "public_api": "project.public_api",
    "rules": "project.rule_index",
    "spec": "verification.spec",
    "spec.counting": "verification.spec.count_states",
    "tools": "verification",
    "tools.crash_defects": "end_to_end.crash_defects",
    "tools.ext4": "end_to_end.ext4",
    "tools.generate_sync": "project.generate_sync",
    "tools.interpreters": "end_to_end.interpreters",
    "tools.known_bugs": "bugs.known_bugs",
    "tools.mutmut": "bugs.mutmut",
    "tools.rule_index": "project.rule_index",
    "tools.targets": "end_to_end.targets",
    "tools.windows": "end_to_end.windows",
}
"""Keeps the commands in released manuals working, such as `python -m tests.diagram`."""

keep_former_paths(__name__, FORMER_PATHS)
