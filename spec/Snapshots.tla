------------------------------ MODULE Snapshots ------------------------------
\* Log compaction (chapter 5), as in snapshot.py: a snapshot replaces a prefix of the log.
\*
\* A compacted log keeps its length.  Every entry that the snapshot covers becomes Gone, except the
\* last one, which is called the base.  Like a snapshot's metadata, the base keeps its term and
\* carries the configuration in effect at its index.  With this encoding, the base module's
\* definitions for logs apply unchanged.
EXTENDS Raft

Gone == Entry(0, Unchanged)
Base(log) == Greatest({0} \cup {k + 1 : k \in {q \in DOMAIN log : log[q] = Gone}})

\* A log that consists of a snapshot up to *index*, followed by *rest*.
SnapshotLog(index, last, rest) == [k \in 1..(index - 1) |-> Gone] \o <<last>> \o rest

\* The term and configuration that a snapshot records for its last included entry.
LastIncluded(log, index) == Entry(log[index].term, ConfigurationAt(log, index))

Compacted(log, index) ==
  SnapshotLog(index, LastIncluded(log, index), SubSeq(log, index + 1, Len(log)))

\* 5.1: entries that are applied, and durable in the state machine, can be removed from the log.
\* How many are kept (trailing_entries, keep_from) affects only performance, so the base may be any
\* applied index.
TakeSnapshot(i, index) ==
  /\ index \in (Base(node[i].log) + 1)..LastApplied(i)
  /\ Place(i, Step([node[i] EXCEPT !.log = Compacted(@, index)], {}), messages)

\* 5.1: a leader sends a snapshot of its state machine, at any index from the base of its log to the
\* last entry it has applied.  The transport ensures that the peer has the complete snapshot by the
\* time it receives this message (W11).
InstallSnapshotRequest(i, n, j, index) ==
  [type |-> "InstallSnapshotRequest", source |-> i, to |-> j, term |-> n.current_term,
   last_included_index |-> index, last_included |-> LastIncluded(n.log, index)]
InstallSnapshot(i, j, index) ==
  /\ node[i].role = "Leader" /\ j /= i
  /\ index \in Max(1, Base(node[i].log))..LastApplied(i)
  /\ Place(i, Step(node[i], {InstallSnapshotRequest(i, node[i], j, index)}), messages)

\* IS.6, IS.7: if the log holds the snapshot's last entry, keep the entries after it.  Otherwise,
\* discard the whole log (W12).
Installed(log, index, last) ==
  IF index <= Len(log) /\ SameTerm(log[index], last)
  THEN SnapshotLog(index, last, SubSeq(log, index + 1, Len(log)))
  ELSE SnapshotLog(index, last, <<>>)

HandleInstallSnapshotRequest(i, n, m) ==
  LET index == m.last_included_index
      current == m.term = n.current_term
      follower == IF current THEN Follower(n) ELSE n
      response == [type |-> "InstallSnapshotResponse", source |-> i, to |-> m.source,
                   term |-> n.current_term, match |-> IF current THEN index ELSE 0]
  IN \* IS.1: reject a stale leader.  IS.5: never roll the state machine back.
     Step(IF current /\ index > n.commit_index
          THEN [follower EXCEPT !.log = Installed(@, index, m.last_included),
                                !.commit_index = index]
          ELSE follower,
          IF current \/ Refusals THEN {response} ELSE {})

HandleInstallSnapshotResponse(i, n, m) ==
  IF m.term = n.current_term /\ n.role = "Leader"
  THEN Step([n EXCEPT !.match_index[m.source] = Max(@, m.match)], {})
  ELSE Step(n, {})

ReceiveSnapshot(m) ==
  LET n == UpdateTerm(node[m.to], m.term)
  IN \/ /\ m.type = "InstallSnapshotRequest"
        /\ Place(m.to, HandleInstallSnapshotRequest(m.to, n, m), Remaining(m))
     \/ /\ m.type = "InstallSnapshotResponse"
        /\ Place(m.to, HandleInstallSnapshotResponse(m.to, n, m), Remaining(m))

-------------------------------------------------------------------------------
\* Every snapshot covers only committed entries, and records the configuration in effect at its last
\* index.
SnapshotPrefix ==
  \A i \in Server : \A log \in {node[i].log, disk[i].log} :
    LET base == Base(log)
    IN base > 0 => /\ base <= Len(committed)
                   /\ log[base].term = committed[base].term
                   /\ log[base].configuration = ConfigurationAt(committed, base)
===============================================================================
