"""Bugs in the SQLite store: transactions, snapshot files and checksums."""

from tests.bugs.known_bugs.bug import SeenIn, bug, patch
from tests.bugs.known_bugs.checks import Searched

BUGS = (
    bug("N30", "a vote and its entries are written in separate transactions",
        Searched("alone", "MachineGoesOn", 3),
        patch("node.store.sqlite",
              "            if group.vote is not None:\n"
              "                vote = group.vote\n"
              "                metadata.update_row(connection, schema.vote, vote.current_term,"
              " vote.voted_for)\n",
              ""),
        patch("node.store.sqlite",
              "        self._tail, self._level = tail, max(level, self._level)\n",
              "        self._tail, self._level = tail, max(level, self._level)\n"
              "        if (vote := group.vote) is not None:\n"
              "            with self._database.transaction(1) as connection:\n"
              "                metadata.update_row(\n"
              "                    connection, schema.vote, vote.current_term, vote.voted_for\n"
              "                )\n")),
    bug("N31", "the applied index and its rows are written in separate transactions",
        SeenIn("etcd 3.5"), Searched("alone", "ResultIsTheModels", 3),
        patch("node.store.flushed_rows",
              "            metadata.update_row(connection, schema.machine, changes.last_applied)\n",
              "        with self._database.transaction(1) as connection:\n"
              "            metadata.update_row(connection, schema.machine,"
              " changes.last_applied)\n")),
    bug("N36", "sessions are not flushed", Searched("alone", "MachinesAgree"),
        patch("node.store.keyspace",
              "    execute_many(connection, _put_session, _sessions_with_checksums(kept))\n",
              "    _sessions_with_checksums(kept)\n")),
    bug("N39", "an install replaces the rows but not the sessions",
        Searched("alone", "MemoriesAgree"),
        patch("node.store.snapshots.restore",
              "        for table, successor, old in _CHANGES:\n",
              "        for table, successor, old in _CHANGES[:1]:\n")),
    bug("N41", "a snapshot is read from one byte too early", Searched("alone", "CopiesAreTheSame"),
        patch("node.store.snapshots.outgoing", "            file.seek(offset)\n",
              "            file.seek(max(0, offset - 1))\n")),
    bug("N44", "the checksum of the vote is not verified", Searched("alone", "RotIsNoticed"),
        patch("node.store.metadata", "    if checksum(table.name, *values) != stored:\n",
              "    if checksum(table.name, *values) == b'':\n")),
    bug("N47", "any SQLite failure is treated as a full disk", Searched("alone", "FailedForGood"),
        patch("node.store.sqlite",
              "        except StorageFailed as error:\n"
              "            self._failed = error\n"
              "            raise\n"
              "        except StorageCorrupt",
              "        except StorageFailed as error:\n"
              "            raise StorageFull('it') from error\n"
              "        except StorageCorrupt")),
    bug("N50", "a group commit writes the first of two log bases",
        Searched("alone", "WrittenWhole"),
        patch("node.store.group_commit", "            base = write.base\n",
              "            base = base or write.base\n")),
    bug("N53", "a restart does not increase the boot number", Searched("nodes", "BootRises"),
        patch("node.store.recovery", "boot=contents.recovered.boot + 1",
              "boot=contents.recovered.boot or 1")),
    bug("N98", "a snapshot whose pages were inserted early is accepted with any hash",
        Searched("alone", "OnlyTheRightHashIsTaken", 2),
        patch("node.store.snapshots.incoming", "not self.early_rows.are_all_of(copy):", "False:"),
        patch("node.store.snapshots.incoming", "found.digest() != copy.digest:", "False:")),
)  # fmt: skip
