"""The status lines and the signal handlers of `jepsen-lite run --thorough`."""

import signal
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager

from rich.console import Console
from rich.live import Live
from rich.text import Text

from jepsen_lite.cli.status import StatusLog
from jepsen_lite.run.progress import Display
from jepsen_lite.run.thorough import Thorough


@contextmanager
def live_display(console: Console) -> Iterator[Display]:
    """Yield a display for *console*. It has no thread, which could hold a lock during a fork."""
    if not console.is_interactive:
        yield Display(console.print, StatusLog().show)
        return
    with Live(
        console=console,
        auto_refresh=False,
        transient=True,
        redirect_stdout=False,
        redirect_stderr=False,
    ) as live:

        def show(text: str) -> None:
            lines = (line[: console.width] for line in text.splitlines())
            live.update(Text("\n".join(lines)), refresh=True)

        yield Display(console.print, show)


@contextmanager
def passing_signals_on(test: Thorough) -> Iterator[None]:
    """Let the first Ctrl-C stop the forked parts of *test*. A second one or SIGHUP aborts."""

    def handle(number: int, _frame: object) -> None:
        if test.is_stopped or number != signal.SIGINT:
            raise KeyboardInterrupt
        test.stop()

    with ExitStack() as restored:
        for number in (signal.SIGINT, signal.SIGHUP):
            if number == signal.SIGINT or signal.getsignal(number) is not signal.SIG_IGN:  # nohup
                restored.callback(signal.signal, number, signal.signal(number, handle))
        yield
