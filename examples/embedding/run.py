"""Run one of the example members as a process. Start each of these in a separate terminal:

    python examples/embedding/run.py asyncio n1 data
    python examples/embedding/run.py trio n2 data
    python examples/embedding/run.py threads n3 data

Type a line at the leader, and every member prints it. Ctrl-D stops a member. The tcp and sqlite
examples also understand /read, /add ID HOST:PORT, /promote ID, /remove ID and /transfer ID. The
five short examples can be mixed in one cluster, but the others work only with their own kind.

With --clients, the tcp and sqlite examples take these lines from TCP connections instead of the
terminal, and respond with one line each. Anyone who can connect can change the members.
"""

# Each runtime is imported only when it is used, so that the others need not be installed.
# ruff: noqa: PLC0415

import argparse
import asyncio
import json
import os
import socket
import sys
from collections.abc import Callable
from concurrent.futures import CancelledError
from contextlib import closing, suppress
from dataclasses import dataclass
from io import FileIO
from pathlib import Path
from threading import Thread
from typing import Any

import over_tcp
from addresses import parse

from huffleraft.conformance import Recorder
from huffleraft.core import Halt, HaltCause, Limits
from huffleraft.driver import DATAGRAM_LIMITS, ObligationError, Replica, now
from huffleraft.journal_file import JournalFile

STDIN = FileIO(0, closefd=False)  # unbuffered, so a thread that waits here does not block the exit


class MemberJournal(JournalFile):
    """A member's journal in DIRECTORY/ID, which is created only on the member's first start.

    The command line does not say which start is the first, so the file DIRECTORY/ID.started does.
    It is outside the member's folder, and reveals the loss of that folder.
    """

    def __init__(self, directory: Path, node_id: str) -> None:
        self.started = directory / f"{node_id}.started"
        super().__init__(directory / node_id / "journal", create=not self.started.exists())

    def write(self, data: bytes, replaces: bool) -> None:
        """Write to the journal, and note durably that it exists."""
        super().write(data, replaces)
        if replaces and not self.started.exists():
            self.started.touch()
            directory = os.open(self.started.parent, os.O_RDONLY)
            try:
                os.fsync(directory)
            finally:
                os.close(directory)


class MemberRecorder(Recorder):
    """A recorder that keeps the cause of the halt. Every example reports its results to it."""

    halt_cause: HaltCause | None = None

    def carried_out(self, result: object) -> None:
        """Record *result*, and note its cause if it is a halt."""
        super().carried_out(result)
        if isinstance(result, Halt):
            self.halt_cause = result.cause


@dataclass
class Setup:
    """The settings, journal and recorder of this member."""

    node_id: str
    members: dict[str, str] | None
    address: tuple[str, int]
    journal: JournalFile
    recorder: Recorder
    clients: tuple[str, int] | None = None

    @property
    def family(self) -> socket.AddressFamily:
        """The version of IP that this member listens on."""
        return socket.AF_INET6 if ":" in self.address[0] else socket.AF_INET

    def show(self, notes: list[str]) -> None:
        """Print the notes, unless the member serves clients instead of a terminal."""
        if self.clients is None:
            show(notes)

    def replica(self, limits: Limits = DATAGRAM_LIMITS, **options: Any) -> Replica:
        """Start the replica from its journal."""
        return Replica(
            self.node_id,
            self.journal.read(),
            now(),
            members=self.members,
            limits=limits,
            observer=self.recorder,
            **options,
        )


# The demo application: it proposes the lines that you type, and prints the ones that commit.

NOTES: list[str] = []


def say(line: str) -> None:
    """Print *line* in one write, because two threads print."""
    os.write(1, f"{line}\n".encode())


def show(notes: list[str]) -> None:
    """Print the state of the state machine."""
    say(f"notes: {notes}")


def state() -> bytes:
    """Return the state machine's state, for the conformance check to compare across nodes."""
    return json.dumps(NOTES).encode()


def apply(command: bytes) -> None:
    """Apply a committed command to the state machine, which is a list of notes."""
    NOTES.append(command.decode(errors="replace"))
    show(NOTES)


def console(
    propose: Callable[[bytes], object],
    stop: Callable[[], object],
    readline: Callable[[], bytes] = STDIN.readline,
) -> None:
    """Propose each input line and print the outcome. Stop the member when the input ends."""
    while line := readline():
        try:
            say(f"outcome: {propose(line.strip())}")
        except (ObligationError, CancelledError):  # the member has halted
            return
    stop()


def start_console(propose: Callable[[bytes], object], stop: Callable[[], object]) -> None:
    """Run `console` in a background thread."""
    Thread(target=console, args=(propose, stop), daemon=True).start()


# One function per example. Each returns the reason why the member halted.


async def run_asyncio(setup: Setup) -> str:
    """Run on_asyncio.py."""
    from on_asyncio import Member

    member = Member(setup.replica(), setup.journal, setup.recorder)
    loop = asyncio.get_running_loop()
    start_console(
        lambda line: asyncio.run_coroutine_threadsafe(member.propose(line), loop).result(),
        lambda: loop.call_soon_threadsafe(member.stop),
    )
    return await member.run(setup.address, apply)


def run_trio(setup: Setup) -> str:
    """Run on_trio.py."""
    import trio
    from on_trio import Member

    async def serve() -> str:
        member = Member(setup.replica(), setup.journal, setup.recorder)
        token = trio.lowlevel.current_trio_token()
        start_console(
            lambda line: trio.from_thread.run(member.propose, line, trio_token=token),
            lambda: token.run_sync_soon(member.stop),
        )
        with trio.socket.socket(setup.family, socket.SOCK_DGRAM) as udp:
            await udp.bind(setup.address)
            return await member.run(udp, apply)

    return trio.run(serve)


def run_threads(setup: Setup) -> str:
    """Run on_threads.py."""
    from on_threads import Member

    with socket.socket(setup.family, socket.SOCK_DGRAM) as udp:
        udp.bind(setup.address)
        udp.setblocking(False)
        member = Member(setup.replica(), setup.journal, udp)
        start_console(member.propose, member.stop)
        return member.run(apply, setup.recorder)


def run_twisted(setup: Setup) -> str:
    """Run on_twisted.py."""
    from on_twisted import Member
    from twisted.internet import defer, error, threads
    from twisted.internet import reactor as default_reactor

    reactor: Any = default_reactor
    member = Member(setup.replica(), setup.journal, setup.recorder)
    host, port = setup.address
    interface = str(socket.getaddrinfo(host, port, setup.family)[0][4][0])
    try:
        reactor.listenUDP(port, member, interface, maxPacketSize=65536)
    except error.CannotListenError as failure:
        raise failure.socketError from None
    call_from_thread: Any = threads.blockingCallFromThread
    reasons = ["interrupted"]

    async def serve() -> None:
        start_console(
            lambda line: call_from_thread(reactor, member.propose, line),
            lambda: reactor.callFromThread(member.stop),
        )
        try:
            reasons.append(await member.run(apply))
        except Exception as failure:
            reasons.append(repr(failure))
            raise
        finally:
            reactor.stop()

    reactor.callWhenRunning(lambda: defer.ensureDeferred(serve()))
    reactor.run()
    return reasons[-1]


def run_gevent(setup: Setup) -> str:
    """Run on_gevent.py."""
    import gevent.socket
    from on_gevent import Member

    def readline() -> bytes:
        gevent.socket.wait_read(STDIN.fileno())
        return STDIN.readline()

    with gevent.socket.socket(setup.family, socket.SOCK_DGRAM) as udp:
        udp.bind(setup.address)
        member = Member(setup.replica(), setup.journal, setup.recorder)
        gevent.spawn(console, member.propose, member.stop, readline)
        return member.run(udp, apply)


def run_step(setup: Setup) -> str:
    """Run with_step.py."""
    from with_step import Member

    with socket.socket(setup.family, socket.SOCK_DGRAM) as udp:
        udp.bind(setup.address)
        udp.setblocking(False)
        member = Member(setup.node_id, setup.members, setup.journal, udp, apply, setup.recorder)
        start_console(member.propose, member.stop)
        return member.run()


def is_address(text: str) -> bool:
    """Return whether *text* is HOST:PORT or [IPV6]:PORT. The core does not check addresses."""
    try:
        parse(text)
    except ValueError:
        return False
    return True


async def run_tcp(setup: Setup) -> str:
    """Run over_tcp.py."""
    replica = setup.replica(over_tcp.LIMITS)
    member = over_tcp.Member(replica, setup.journal, setup.recorder, NOTES, setup.show)
    return await serve_board(member, setup.address, setup.clients)


async def run_sqlite(setup: Setup) -> str:
    """Run with_sqlite.py."""
    from with_sqlite import Board, Member

    def changed(notes: list[str]) -> None:
        NOTES[:] = notes
        setup.show(notes)

    with closing(Board(setup.journal.path.with_name("board.sqlite"))) as board:
        changed(board.notes())
        applied = board.last_applied()
        replica = setup.replica(over_tcp.LIMITS, last_applied=applied, snapshot_files=True)
        member = Member(replica, setup.journal, setup.recorder, board, changed)
        return await serve_board(member, setup.address, setup.clients)


async def serve_board(
    member: over_tcp.Member, local: tuple[str, int], clients: tuple[str, int] | None = None
) -> str:
    """Run *member* on the address *local*. Take notes and commands from *clients* or a console."""

    async def request(typed: bytes) -> object:
        line = typed.decode(errors="replace")
        match line.split():
            case ["/read"]:
                return await member.read()
            case ["/add", node_id, address] if is_address(address):
                return await member.add_learner(node_id, address)
            case ["/promote", node_id]:
                return await member.promote(node_id)
            case ["/remove", node_id]:
                return await member.remove(node_id)
            case ["/transfer", node_id]:
                return await member.transfer(node_id)
            case _:
                return "invalid command" if line.startswith("/") else await member.post(line)

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        # ValueError means an overlong line. The last two mean that the member has halted.
        with (
            closing(writer),
            suppress(OSError, ValueError, ObligationError, asyncio.CancelledError),
        ):
            while (line := await reader.readline()).endswith(b"\n"):  # a partial line is dropped
                writer.write(f"{await request(line.strip())}\n".encode())
                await writer.drain()

    if clients is not None:
        with closing(await asyncio.start_server(serve, *clients)):
            return await member.run(local)
    loop = asyncio.get_running_loop()
    start_console(
        lambda line: asyncio.run_coroutine_threadsafe(request(line), loop).result(),
        lambda: loop.call_soon_threadsafe(member.stop),
    )
    return await member.run(local)


EXAMPLES: dict[str, Callable[[Setup], str]] = {
    "asyncio": lambda setup: asyncio.run(run_asyncio(setup)),
    "trio": run_trio,
    "threads": run_threads,
    "twisted": run_twisted,
    "gevent": run_gevent,
    "step": run_step,
    "tcp": lambda setup: asyncio.run(run_tcp(setup)),
    "sqlite": lambda setup: asyncio.run(run_sqlite(setup)),
}


def main() -> int:
    """Run the member given on the command line. Return 0 after a clean stop, and 1 otherwise."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("example", choices=EXAMPLES)
    parser.add_argument("id", help="this member's node id")
    parser.add_argument("directory", type=Path, help="where to keep journals and recordings")
    parser.add_argument(
        "--members",
        default="n1=127.0.0.1:7301,n2=127.0.0.1:7302,n3=127.0.0.1:7303",
        help="the initial members (default: %(default)s)",
    )
    parser.add_argument("--join", metavar="HOST:PORT", help="listen here, and wait to be added")
    parser.add_argument("--listen", metavar="HOST:PORT", help="listen here, behind a proxy")
    parser.add_argument("--clients", metavar="HOST:PORT", help="take lines here, not from stdin")
    arguments = parser.parse_args()

    if arguments.clients and arguments.example not in {"tcp", "sqlite"}:
        parser.error("--clients works only with the examples tcp and sqlite")
    members = dict(member.partition("=")[::2] for member in arguments.members.split(","))
    if not arguments.join and arguments.id not in members:
        parser.error(f"{arguments.id} is not an initial member, so it needs --join")
    try:
        address = parse(arguments.listen or arguments.join or members[arguments.id])
        clients = parse(arguments.clients) if arguments.clients else None
        for other in members.values():
            parse(other)
    except ValueError as error:
        parser.error(str(error))
    recordings, initial = arguments.directory / "recordings", None if arguments.join else members
    try:
        with (
            MemberJournal(arguments.directory, arguments.id) as journal,
            MemberRecorder(recordings, arguments.id, state=state, journal=journal.path) as recorder,
        ):
            setup = Setup(arguments.id, initial, address, journal, recorder, clients)
            reason = EXAMPLES[arguments.example](setup)
    except (OSError, ValueError) as error:  # unusable files, or an address that is not ours
        say(f"halted: {error}")
        return 1
    say(f"halted: {reason}")
    return int(recorder.halt_cause is not HaltCause.STOPPED)


if __name__ == "__main__":
    sys.exit(main())
