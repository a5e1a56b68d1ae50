"""PySyncObj 0.3.17 in the labs. Its clock, randomness, transport and files are replaced.

Its log begins with a placeholder at index 1, so the labs see every index lowered by one.
"""

import math
import pickle

from pysyncobj import FAIL_REASON, SyncObj, SyncObjConf, replicated, syncobj
from pysyncobj.journal import MemoryJournal
from pysyncobj.node import Node
from pysyncobj.transport import Transport

SETTINGS = SyncObjConf(
    autoTick=False,
    appendEntriesPeriod=0.05,
    raftMinTimeout=0.2,
    raftMaxTimeout=0.4,
    logCompactionMinTime=math.inf,
)


class Store(SyncObj):
    snapshot = None
    """The labs' snapshot. The library puts it into its dumps, as it does with any attribute."""

    def __init__(self, server, peers):
        self.server = server  # Dumps omit the attributes that are set before the next line.
        super().__init__(Node(server.host.id), peers, SETTINGS, transport=server)

    def _SyncObj__doApplyCommand(self, command):  # noqa: N802
        """Report each entry while the library is on the stack, so that a failure quotes it."""
        self.server.apply(self.raftLastApplied + 1)
        return super()._SyncObj__doApplyCommand(command)

    @replicated
    def execute(self, command):
        """Do nothing, because the state machine is in the labs."""


class Server(Transport):
    def __init__(self, host, saved):
        super().__init__(None, None, None)
        self.host, self.now = host, 0.0
        self.snapshot = self.disk = self.deadline = None
        self.journal, dump = unpack(saved) if "raw" in saved else (MemoryJournal(), None)
        self.enter()
        peers = [Node(one) for one in host.peers]
        self.store = Store(self, peers)
        self.dumps = self.store._SyncObj__serializer
        if dump:  # The first tick would do this if the dump were in a file.
            self.dumps._Serializer__inMemorySerializedData = dump
            self.store._SyncObj__loadDumpFile(clearJournal=False)
        for peer in peers:
            self._onNodeConnected(peer)
        self.run()

    def on_timeout(self, _timer):
        self.now = math.nextafter(self.deadline, math.inf)
        self.run()

    def on_message(self, sender, message):
        self.enter()
        self._onMessageReceived(Node(sender), unpack(message))
        self.run()

    def on_command(self, command):
        return self.propose(command, lambda: self.host.emit("reply", command=command))

    def on_read(self, read):
        # The library's own reads are local and may be stale, so this one goes through the log.
        return self.propose(None, lambda: self.host.emit("serve_read", read=read))

    def on_snapshot(self, snapshot):
        self.store.snapshot = self.snapshot = snapshot
        self.store.forceLogCompaction()
        self.run()  # This writes the dump,
        self.run()  # and this shortens the log.

    def propose(self, command, on_success):
        def finish(_result, reason):
            if reason == FAIL_REASON.SUCCESS:
                on_success()

        if not self.store._isLeader():
            return False
        self.store.execute(command, callback=finish)
        self.run()
        return True

    def enter(self):
        """Point the library's globals at this server, because all servers share one process."""
        syncobj.monotonicTime, syncobj.random = lambda: self.now, self.host.random
        syncobj.createJournal = lambda _file: self.journal

    def run(self):
        """Let the library work, and set a timer for the moment at which it has more to do."""
        self.enter()
        self.store.doTick()
        self.report()
        if self.store._isLeader():
            deadline = self.store._SyncObj__newAppendEntriesTime
        else:
            deadline = self.store._SyncObj__raftElectionDeadline
        if deadline != self.deadline:
            self.deadline, milliseconds = deadline, max(1000 * (deadline - self.now), 1)
            self.host.emit("set_timer", timer="next", milliseconds=milliseconds)

    def report(self):
        """Emit what the library has saved and restored since the last call."""
        entries, dump = self.journal[:], self.dumps._Serializer__inMemorySerializedData
        term, vote = self.journal.getCurrentTerm(), self.journal.getVotedForNodeId()
        if self.disk != (term, vote, entries, dump):
            self.disk = (term, vote, entries, dump)
            saved = {"current_term": term, "voted_for": vote, "raw": pack((self.journal, dump))}
            saved.update(log=[*map(show_entry, entries[1:])], snapshot=self.store.snapshot)
            self.host.emit("save", saved=saved)
        if self.store.snapshot is not self.snapshot:
            self.snapshot = self.store.snapshot
            self.host.restore(self.snapshot)

    def apply(self, index):
        self.report()
        _, first_index, _ = self.journal[0]
        self.host.apply(show_entry(self.journal[index - first_index]))

    def send(self, node, message):
        """Send a message for the library."""
        self.report()
        self.host.emit("send", to=node.id, message=self.show_message(message))
        return True

    def show_message(self, message):
        # A response to append_entries has no term. It is sent only in the term of its request.
        shown = {"type": message["type"], "term": message.get("term", self.store.raftCurrentTerm)}
        match message:
            case {"type": "request_vote", "last_log_index": index, "last_log_term": term}:
                shown.update(type="RequestVote", candidate_id=self.host.id)
                shown.update(last_log_index=index - 1, last_log_term=term)
            case {"type": "response_vote"}:
                shown.update(type="RequestVoteResponse", vote_granted=True)
            case {"entries": entries, "prevLogIdx": int(index), "prevLogTerm": term}:
                shown.update(type="AppendEntries", leader_id=self.host.id)
                shown.update(prev_log_index=index - 1, prev_log_term=term)
                shown.update(entries=[*map(show_entry, entries)])
            case {"serialized": (_, _, is_last)}:
                shown.update(type="InstallSnapshot", leader_id=self.host.id)
                shown.update(snapshot=self.snapshot, done=is_last)
            case {"next_node_idx": index, "success": success}:
                shown.update(type="AppendEntriesResponse", success=success, match_index=index - 2)
        if "commit_index" in message:
            shown.update(leader_commit=message["commit_index"] - 1)
        return shown | {"raw": pack(message)}


def show_entry(entry):
    data, index, term = entry
    # After a byte for its type, a call has the method's number and arguments. A no-op has nothing.
    _, (command,) = pickle.loads(data[1:]) if data[1:] else (None, [None])
    return {"index": index - 1, "term": term, "command": command}


def pack(value):
    return pickle.dumps(value).hex()


def unpack(shown):
    return pickle.loads(bytes.fromhex(shown["raw"]))
