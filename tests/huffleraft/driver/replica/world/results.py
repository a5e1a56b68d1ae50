"""Checks of what a host can see: the bytes in its journal and its packets, and the results."""

from bisect import bisect_right
from functools import lru_cache

from huffleraft import core
from huffleraft.driver import ApplyCommand, DecodeError, decode_journal
from huffleraft.driver.replica.packets import decode_packet
from tests.verification.observer.intact import CAUSED_BY_PEERS

read_disk = lru_cache(maxsize=16)(decode_journal)


class Results:
    """Compares the hosts of *world*, and keeps its `history` and `acknowledged` up to date."""

    def __init__(self, world):
        self._world, self._rejected = world, set()
        self._indexes = []  # of the commands in the history
        self._senders = {}  # the process that has used each host's boot numbers

    def note_import(self, data, index):
        """Record the state with which the cluster starts."""
        self._world.imported, self._world.history = data, data.split()
        self._indexes = [index] * len(self._world.history)

    def check(self, host, result):
        """Check a *result* that *host* is about to carry out."""
        world, request = self._world, host.pending.get(getattr(result, "ref", None))
        world.reached[type(getattr(result, "outcome", result)).__name__] += 1
        if isinstance(result, core.Reply | core.ReadReady):
            assert result.ref not in host.answers, "a request was answered twice"
        match result:
            case ApplyCommand(padded, index):
                assert request in (None, padded.rstrip()), "a command has another one's ref"
                self._check_command(padded.rstrip(), index, len(host.state))
            case core.ReadReady() if request is not None:
                assert len(host.state) >= request, "a stale read"
            case core.Reply(_, core.Committed()) if isinstance(request, bytes):
                assert request in host.state, "O1: a reply came before its command was applied"
                world.acknowledged = max(world.acknowledged, host.state.index(request) + 1)
            case core.Reply(_, core.Rejected()) if isinstance(request, bytes):
                assert request not in world.history, "a rejected command was applied"
                self._rejected.add(request)
            case core.Halt(reason, cause):
                is_possible = world.observer.has_impostors or cause not in CAUSED_BY_PEERS
                assert is_possible, f"{host.name} halted: {reason}"
                assert not host.pending, "a request was never answered"

    def _check_command(self, command, index, position):
        history = self._world.history
        if position == len(history):
            history.append(command)
            self._indexes.append(index)
        assert (history[position], self._indexes[position]) == (command, index), "two states differ"
        assert command not in self._rejected, "a rejected command was applied"

    def check_restore(self, state, index):
        included = self._world.history[: bisect_right(self._indexes, index)]
        assert state == included, "a snapshot has the wrong data"

    def check_journal(self, journal):
        try:
            if journal:
                read_disk(journal)
        except DecodeError as error:
            raise AssertionError(f"O2: a crash left a journal that is refused: {error}") from error

    def check_image(self, host):
        """Check the journal that *host* has just replaced."""
        disk = read_disk(host.journal)
        if file := disk.snapshot_file:
            is_durable = host.files.durable_size(file.name) == file.size
            assert is_durable, "the journal names a snapshot file that is not durable"
        if disk.mark:
            what = f"{host.name} was marked: {disk.mark.why}"
            self._world.observer.require_not_intact(what, host.process)

    def check_packet(self, host, data):
        """Check that a crash right after sending *data* could not make it untrue."""
        body, boot = decode_packet(data).body, host.server.boot
        self._world.reached[type(body).__name__] += 1
        sender = self._senders.setdefault((host.name, boot), host.process)
        assert sender is host.process, "O6: a boot number was reused"
        assert host.journal, "O6: a packet was sent before the boot number was durable"
        disk = read_disk(host.journal)
        assert disk.boot == boot, "O6: a packet was sent before the boot number was durable"
        if isinstance(body, core.Message):
            assert body.term <= disk.vote.current_term, "O3: the term is not durable"
            if body.term == disk.vote.current_term:
                assert getattr(body, "match", 0) <= disk.log.last_index, "O3: an early ack"
                if isinstance(body, core.RequestVoteResponse) and body.vote_granted:
                    assert disk.vote.voted_for is not None, "O3: the vote is not durable"
