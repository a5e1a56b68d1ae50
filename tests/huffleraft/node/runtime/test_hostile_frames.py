"""No input on a node's port crashes or hangs a task, or makes the node's memory grow.

The ordinary run is small. The stage `hostile` sends more frames, and reports how they were handled.
"""

import json
import sys
import tracemalloc
from collections import Counter
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from huffleraft.errors import FrameInvalid
from huffleraft.node.runtime.peers.handshake import decode_answer, decode_hello
from huffleraft.playground.patching import Patch
from tests.huffleraft.node.runtime.attack import GROWTH_MAX, Attack, Resources, Tally
from tests.huffleraft.node.runtime.frame_checker import FrameChecker
from tests.huffleraft.node.runtime.hostile import Fuzzer
from tests.support.nodes import FAST, NOWHERE, ask, knows_a_leader, make_layout, stop
from tests.support.processes import Running
from tests.support.seed import SEED, seed_on_failure

FEW = 1_000
MANY = 6_000
CALLER = "n4"
"""An initial member that never starts, so that no other caller uses its id."""

few_and_many = pytest.mark.parametrize(
    "frames", [FEW, pytest.param(MANY, marks=[pytest.mark.full, pytest.mark.timeout(1_200)])]
)
on_linux = pytest.mark.skipif(sys.platform != "linux", reason="the figures are those of /proc")


def rerun_command(frames: int) -> str:
    """Return the command that repeats a run with this many frames."""
    ordinary = ".venv/bin/python -m pytest tests/huffleraft/node/runtime/test_hostile_frames.py"
    return ".ci/run hostile" if frames == MANY else ordinary


# The decoders alone.


@pytest.mark.long
@few_and_many
def test_a_decoder_accepts_its_input_or_raises_frame_invalid(
    frames: int, capsys: pytest.CaptureFixture[str]
) -> None:
    fuzzer = Fuzzer(SEED, caller=CALLER)
    outcomes: Counter[str] = Counter()
    tracemalloc.start()
    try:
        with seed_on_failure(rerun_command(frames)):
            for _ in range(frames):
                sample = fuzzer.malformed()
                _, refusal = FrameChecker(CALLER).feed(sample.sent)
                outcomes[refusal or "accepted or incomplete"] += 1
                outcomes["neither a hello nor a response to one"] += not any_hello(sample.sent[4:])
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    report(frames, capsys, f"{frames} malformed frames, decoded; at most {peak >> 10} KiB held")
    report(frames, capsys, *(f"  {count:7} {what}" for what, count in outcomes.most_common()))
    assert peak < GROWTH_MAX


def any_hello(body: bytes) -> bool:
    """Whether *body* is a valid hello, or a valid response to one."""
    for decode in (decode_hello, decode_answer):
        try:
            decode(body)
        except FrameInvalid:
            continue
        return True
    return False


def report(frames: int, capsys: pytest.CaptureFixture[str], *lines: str) -> None:
    """Print *lines* in a deep run, bypassing pytest's capture."""
    if frames == MANY:
        with capsys.disabled():
            print("", *lines, sep="\n")  # noqa: T201  # the report is the purpose of a deep run


# A node among its peers.


@pytest.mark.full
@on_linux
@few_and_many
def test_a_node_survives_hostile_callers_and_keeps_serving(
    frames: int, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    with seed_on_failure(rerun_command(frames)), three_of_four(tmp_path) as nodes:
        attacked = nodes["n1"]
        attack = Attack(address_of(attacked), fuzzer_for(address_of(attacked)))
        attack.run(FEW // 4)  # warm up
        attack.tally = Tally()
        resources = Resources(attacked.process.pid)
        attack.run(frames)

        descriptors, threads = resources.left_behind()
        growth = resources.growth
        report(
            frames,
            capsys,
            f"seed {SEED}: a node among its peers grew by {growth >> 10} KiB at most, and has "
            f"{descriptors:+} descriptors and {threads:+} threads",
            attack.tally.report(),
        )
        assert growth < GROWTH_MAX
        assert descriptors <= 4, "its own links may have come and gone; ours are all closed"
        for number, through in enumerate(nodes.values()):
            where = f"http://{address_of(through)}/v1/kv/after-{number}?leader=forward"
            assert ask("PUT", where, b"as before")[0] == 200
            for other in nodes.values():
                where = f"http://{address_of(other)}/v1/kv/after-{number}?leader=forward"
                assert ask("GET", where) == (200, b"as before")
        for running in nodes.values():
            stop(running)
        output = attacked.report()
        assert "internal error" not in output
        assert " ERROR " not in output, output


@contextmanager
def three_of_four(directory: Path) -> Iterator[dict[str, Running]]:
    """Run three of four initial members, with one leader. The fourth never starts.

    The cluster then knows no storage for it, and admits the fuzzer in its place.
    """
    layout = make_layout(4, directory)
    impatient = (
        "from huffleraft.driver.gate import Gate\n"
        "Gate.await_initial_members = lambda _: None\n"
        "from huffleraft.cli import main\n"
        "main()"
    )
    with ExitStack() as stack:
        nodes = {
            node: stack.enter_context(
                Running(
                    *("serve", "--id", node, "--listen", address),
                    *("--data-dir", directory / node, "--bootstrap", layout.bootstrap),
                    *("--request-timeout", "60", *FAST),
                    module=("-c", impatient),
                )
            )
            for node, address in layout.addresses.items()
            if node != CALLER
        }
        for running in nodes.values():
            running.line(knows_a_leader)
        yield nodes


def address_of(running: Running) -> str:
    return running.ready()["listen"]


def fuzzer_for(address: str) -> Fuzzer:
    status = json.loads(ask("GET", f"http://{address}/v1/status")[1])
    return Fuzzer(SEED, caller=CALLER, cluster=status["cluster_id"])


# The check can fail.

PLANTED_BUGS = {
    "an IndexError goes through": Patch(
        "huffleraft.node.runtime.peers.message_frames",
        "    if not body.startswith(_TAGS, 1):\n",
        "    planted() and body[body[0] & 15]\n    if not body.startswith(_TAGS, 1):\n",
    ),
    "what a length announces is held": Patch(
        "huffleraft.node.runtime.peers.frames",
        "        if length > self.limit:\n",
        "        if length > self.limit:\n"
        "            planted() and planted.acted < 4 and b'x' * min(length, 128 << 20)\n",
    ),
    "a bad frame leaves its task behind": Patch(
        "huffleraft.node.runtime.peers.network",
        '            self._log_once(f"a peer connection was closed: {error}")\n',
        "            if planted():\n                await anyio.sleep_forever()\n",
    ),
}


@pytest.mark.full
@on_linux
@pytest.mark.parametrize("plant", PLANTED_BUGS.values(), ids=PLANTED_BUGS)
def test_the_attack_detects_a_planted_bug(plant: Patch, tmp_path: Path) -> None:
    options = ("--id", "n1", "--bootstrap", f"n1={NOWHERE}", "--listen", "127.0.0.1:0")
    options += ("--create", *FAST)
    program = (
        "from jepsen_lite.targets.huffleraft.planted_bugs.patching import Patch, install\n"
        f"install('hostile', [{plant!r}])\n"
        "from huffleraft.cli import main\n"
        "main()\n"
    )
    with Running("serve", "--data-dir", tmp_path, *options, module=("-c", program)) as running:
        address = address_of(running)
        attack = Attack(address, fuzzer_for(address), timeout=2.0)
        with pytest.raises(AssertionError):
            assert_survives(attack, running)
        running.line("planted bug hostile acted")


def assert_survives(attack: Attack, running: Running) -> None:
    resources = Resources(running.process.pid)
    attack.run(FEW)
    assert "internal error" not in running.report()
    assert resources.growth < GROWTH_MAX
