"""A crash test notices a check that is blind to lost work, and output that arrives late."""

import pytest

from jepsen_lite.crashes.control import untested_promises
from jepsen_lite.crashes.recording import Recording
from jepsen_lite.outcome.gaps import GapEffect
from tests.jepsen_lite.crashes.test_states import Program

BLIND = [(GapEffect.VOIDS, "lost updates")]
HALF_BLIND = [(GapEffect.NARROWS, "lost updates")]
LATE = [(GapEffect.NARROWS, "durability between the lines of output")]


def sharp(records, lines):
    return records >= lines.count(b"put") + lines.count(b"delete")


@pytest.mark.parametrize(
    "steps, check, subjects",
    [
        ("write sync", sharp, []),
        ("write sync put", sharp, []),
        ("write sync put " * 20, sharp, []),
        ("sync opened write sync put sync closed", sharp, []),
        ("write write sync sync sync put put " * 2, sharp, []),
        ("write sync write put sync write put sync put", sharp, []),
        ("write write sync put sync put", sharp, []),
        ("write write sync put write sync put sync put", sharp, []),
        ("write write sync put sync put " * 2, lambda records, lines: records or not lines, BLIND),
        ("write sync put sync put", lambda *_: True, BLIND),
        ("write sync put", lambda *_: True, BLIND),
        ("put write sync", lambda *_: True, BLIND),
        ("write sync put " * 2, lambda records, lines: records or not lines, BLIND),
        ("write sync put " * 9, lambda records, lines: records >= len(lines) - 1, BLIND),
        (
            "write sync put write sync delete " * 2,
            lambda records, lines: records >= 2 * lines.count(b"put") - 1,
            HALF_BLIND,
        ),
        ("sync write put " * 3, lambda records, lines: records >= len(lines) - 1, BLIND),
        ("write " + "sync write put " * 3, sharp, []),
        ("write sync put write delete", lambda records, lines: records or not lines, HALF_BLIND),
        ("write sync put write sync closed", sharp, HALF_BLIND),
        ("write write sync put put", sharp, LATE),
        ("started write write write sync put put put sync done", sharp, LATE),
        ("write sync write sync put put " * 3, sharp, LATE),
    ],
)
def test_a_pass_is_doubted_only_if_a_loss_could_go_unnoticed(steps, check, subjects):
    program = Program()
    for step in steps.split():
        if step == "write":
            program.disk.write(program.f, program.disk.attributes(program.f).size, b"x")
        elif step == "sync":
            program.disk.sync(program.f)
        else:
            program.pipe.append(f"{step}\n".encode())
            program.disk.record_output()

    def accepts(entries, output):
        return check(entries[-1].content.read(0, 99).count(b"x"), output.split())

    gaps = untested_promises(Recording(program.start, program.disk.events), accepts)
    assert [
        (gap.effect, gap.subject) for gap in gaps if gap.effect is not GapEffect.INFORMS
    ] == subjects
