"""The base class that runs a state machine on one node, and writes its rows to disk lazily.

Writing each change straight to disk would cost several times as much as writing the log. It would
also gain nothing, because the log is already durable. Changes therefore stay in a memtable, and
reads check the memtable first. From time to time, a flush writes the changes to disk together with
the last applied index. After a crash, the node replays the entries after that index. Applying
them is deterministic, so the node reaches the same state. The log must not be compacted beyond
`flushed_index`.

The rules for concurrent calls are:

- Only one task at a time may call `apply` or `apply_at_once`. `apply` awaits only once per batch,
  to fetch the missing rows before it changes anything. A reader or a flush thus sees all of a batch
  or none of it, and a cancelled batch has no effect. A command that reads a range of keys gets a
  batch of its own, because it must see the effects of all earlier commands. A batch ends early if
  its results are too large.
- Any number of tasks may call `query` at any time. Its result reflects every entry that was applied
  before the call returned, and includes the `applied_index`.
- Any task may call `flush`, `digest` and `copy`. None of them waits for `apply`. There is one copy
  or hash at a time, and flushes go on meanwhile.
- `restore` must not overlap with `apply`. All other calls wait for a restore to finish. A reader
  sees the state before the restore or after it, never a mixture.

An exception such as SystemExit can interrupt a batch, a save or a restore at any line. The state in
memory then matches no log index, so the engine refuses to flush it, hash it or apply more entries.
The next start rebuilds it from the stored rows and the log.

The engine has no task of its own. Its caller checks `needs_flush` after applying entries.
"""

from huffleraft.node.machine.applying import Applying, Operation
from huffleraft.node.machine.comparing import Comparing
from huffleraft.node.machine.flushing import Flushing


class Engine(Applying[Operation], Flushing, Comparing):
    """Keeps one node's rows and sessions. A subclass defines the commands that change them.

    A subclass also adds `recall` and `query`, and then implements `ports.StateMachine`. The
    three parts use only the state in `base`, and never call each other.
    """

    __slots__ = ()
