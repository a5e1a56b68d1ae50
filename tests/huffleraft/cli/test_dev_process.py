"""A node's process is started and monitored, and never left running."""

import os
import signal
import sys
from collections.abc import Sequence

import anyio
import pytest

from huffleraft.cli.dev.process import (
    LAST_LINES,
    LINE_BYTES_MAX,
    Exited,
    NodeProcess,
    ProcessEvent,
    Ready,
    Wrote,
)

pytestmark = pytest.mark.anyio


async def events_of(program: str) -> Sequence[ProcessEvent]:
    send, receive = anyio.create_memory_object_stream[ProcessEvent](1000)
    with send, receive, anyio.fail_after(30):
        await NodeProcess("n1", [sys.executable, "-c", program], send).run()
        return [receive.receive_nowait() for _ in range(receive.statistics().current_buffer_used)]


async def test_the_ready_line_other_output_and_the_exit_are_reported() -> None:
    events = await events_of(
        "import sys; print('ready id=n1 boot=3'); print('hello', file=sys.stderr); sys.exit(11)"
    )

    assert [one for one in events if isinstance(one, Wrote)] == [Wrote("n1", "hello")]
    assert [one.fields for one in events if isinstance(one, Ready)] == [{"id": "n1", "boot": "3"}]
    assert events[-1] == Exited("n1", 11, ("hello",))
    assert str(events[-1]) == "exit code 11"


async def test_a_killed_process_is_reported_with_its_last_lines() -> None:
    events = await events_of(
        "import os, sys\n"
        "for number in range(100): print(number, file=sys.stderr, flush=True)\n"
        "os.kill(os.getpid(), 9)"
    )

    last = tuple(str(number) for number in range(100 - LAST_LINES, 100))
    assert events[-1] == Exited("n1", -signal.SIGKILL, last)
    assert str(events[-1]) == "killed by SIGKILL"


async def test_a_very_long_line_is_reported_in_pieces() -> None:
    length = 3 * LINE_BYTES_MAX + 7

    events = await events_of(f"import sys; sys.stderr.write('x' * {length})")

    pieces = [one.line for one in events if isinstance(one, Wrote)]
    assert "".join(pieces) == "x" * length
    assert max(map(len, pieces)) <= LINE_BYTES_MAX


async def test_a_signal_sent_before_the_process_has_started_is_not_lost() -> None:
    send, receive = anyio.create_memory_object_stream[ProcessEvent](1000)
    child = NodeProcess("n1", [sys.executable, "-c", "import signal; signal.pause()"], send)
    child.terminate()

    with send, receive, anyio.fail_after(30):
        await child.run()
        exited = receive.receive_nowait()

    assert exited == Exited("n1", -signal.SIGTERM, ())


async def test_the_process_is_killed_when_its_task_is_cancelled() -> None:
    program = (
        "import os, signal, sys\n"
        "signal.signal(signal.SIGTERM, signal.SIG_IGN)\n"
        "print(os.getpid(), file=sys.stderr, flush=True)\n"
        "signal.pause()"
    )
    send, receive = anyio.create_memory_object_stream[ProcessEvent](1000)
    child = NodeProcess("n1", [sys.executable, "-c", program], send)

    with send, receive, anyio.fail_after(30):
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(child.run)
            event = await receive.receive()
            tasks.cancel_scope.cancel()

    assert isinstance(event, Wrote)
    with pytest.raises(ProcessLookupError):
        os.kill(int(event.line), 0)
