"""Check the core and the driver on the running interpreter, with only the standard library.

Run it as `python -m tests.end_to_end.interpreters.checks`. A failure raises an exception. Otherwise
the program prints a digest of all its results, which must be the same on every interpreter.
"""
# ruff: noqa: T201  # it prints the digest

import hashlib
import sys
import sysconfig
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from importlib import import_module
from pathlib import Path

from huffleraft.driver import decode_journal, encode_image, now
from huffleraft.scripts.scenario import Scenario, run_script
from tests.end_to_end.interpreters.driven import DrivenCluster
from tests.huffleraft.driver.replica.simulation import simulate

TESTS = Path(__file__).parents[2] / "huffleraft"
SCRIPTS = sorted((TESTS / "core" / "scripts").glob("*.txt"))
SEEDS = (1, 3)
THREADS = 4


def check_script(path):
    """Run a scripted scenario on the core and the driver. Return the messages and writes."""
    text, story = path.read_text(encoding="utf-8"), Scenario(cluster_type=DrivenCluster)
    try:
        assert run_script(text, story) == text, "the output differs from the script"
    except Exception as error:
        error.add_note(f"in the golden script {path.name}")
        raise
    return b"".join(story.cluster.encoded)


def check_simulation(seed):
    """Run replicas under faults. Return the applied commands, the journals and the event counts."""
    world = simulate(seed)
    journals = [host.journal for host in world.hosts.values()]
    return repr((world.history, journals, sorted(world.reached.items()))).encode()


def check_stored_journal():
    """Decode a stored journal file that CPython wrote, and return its contents re-encoded."""
    image = decode_journal(bytes.fromhex((TESTS / "driver/replica/journal-1.hex").read_text()))
    assert (image.node_id, image.log[3].payload) == ("n1", b"kept")
    return encode_image(image)


def main():
    if not __debug__:
        sys.exit("these checks use assert, so do not run them with -O or PYTHONOPTIMIZE")
    import_module("huffleraft.conformance")
    assert SCRIPTS, "there are no golden scripts"
    started = now()
    checks = [
        *(partial(check_simulation, seed) for seed in SEEDS),
        *(partial(check_script, path) for path in SCRIPTS),
        check_stored_journal,
    ]
    if sysconfig.get_config_var("Py_GIL_DISABLED"):
        # The checks share no server, but they share all module-level state, such as caches.
        with ThreadPoolExecutor(THREADS) as pool:
            results = list(pool.map(lambda check: check(), checks))
        assert not sys._is_gil_enabled(), "the GIL is enabled, so no steps ran in parallel"
    else:
        results = [check() for check in checks]
    assert now() > started, "the driver's clock does not advance"
    print(hashlib.sha256(repr(results).encode()).hexdigest())


if __name__ == "__main__":
    main()
