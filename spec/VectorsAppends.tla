----------------------------- MODULE VectorsAppends -----------------------------
\* The cases of AppendEntries and InstallSnapshot.  All requests come from one log, and the
\* receiver's log shares a prefix of any length with it.
EXTENDS VectorsCases, Snapshots

Leading == LogOf(<<3, 5, 5, 7>>)
Prefix(k) == SubSeq(Leading, 1, k)

\* The logs that share exactly k entries with the leader's.  Each ends there, or has one or two more
\* entries.  These have an even term, which is just below or above that of the leader's next entry.
Sharing(k) ==
  LET next == Leading[Min(k + 1, Len(Leading))].term
      terms == {term \in {next - 1, next + 1} : k > 0 /\ term >= Leading[Max(k, 1)].term}
  IN {Prefix(k)} \cup {Prefix(k) \o Plain([q \in 1..count |-> term]) : term \in terms, count \in 1..2}
AnyLog == UNION {Sharing(k) : k \in 0..Len(Leading)}

\* A conflict removes this configuration, and the last entry of Shrunk brings another.
Changing == Prefix(2) \o <<Entry(4, Among(Server, Server \ {Sender}))>>
Shrunk == Prefix(3) \o <<Entry(5, Among(Server, {Sender}))>>

\* A snapshot has replaced the first three entries.
CompactedLogs == {Compacted(log, 3) : log \in Sharing(3) \cup {Leading}}

Appends(log, terms, prevs, counts, commits) ==
  {AppendEntriesRequest(Sender, [current_term |-> term, log |-> log, commit_index |-> commit],
                        Receiver, span[1], span[2]) :
     term \in terms, commit \in commits,
     span \in {pair \in prevs \X counts : pair[1] + pair[2] <= Len(log)}}

AppendCases ==
  \* None to three entries, from any place, into any log.
  \/ \E log \in AnyLog, m \in Appends(Leading, {Term}, 0..5, 0..3, {5}) :
       Case(InRole("Follower", log, 0), m)
  \/ \E log \in CompactedLogs, m \in Appends(Leading, {Term}, 1..4, 0..3, {5}) :
       Case(InRole("Follower", log, 3), m)
  \/ \E m \in Appends(Shrunk, {Term}, {2}, 0..2, {2}) : Case(InRole("Follower", Changing, 2), m)
  \* The two commit indexes and the end of the request, in any order.
  \/ \E commit \in 1..3, m \in Appends(Leading, {Term}, {1}, 0..2, 1..3) :
       Case(InRole("Follower", Prefix(4), commit), m)
  \* Any role and term, with a request that fits and one that does not.
  \/ \E n \in InEachRole(Prefix(2), 1), m \in Appends(Leading, Terms, {2, 4}, 0..1, {3}) :
       ~IsFromRival(n, m) /\ Case(n, m)

Installs(log, terms, indexes) ==
  {InstallSnapshotRequest(Sender, [current_term |-> term, log |-> log], Receiver, index) :
     term \in terms, index \in indexes}

SnapshotCases ==
  \/ \E log \in AnyLog, m \in Installs(Leading, {Term}, 2..5) : Case(InRole("Follower", log, 0), m)
  \/ \E log \in {Leading, Compacted(Leading, 3)}, commit \in 3..4, m \in Installs(Leading, {Term}, 2..5) :
       Case(InRole("Follower", log, commit), m)
  \/ \E m \in Installs(Shrunk, {Term}, 2..4) : Case(InRole("Follower", Changing, 1), m)
  \/ \E n \in InEachRole(Prefix(2), 2), m \in Installs(Leading, Terms, {2, 4}) :
       ~IsFromRival(n, m) /\ Case(n, m)

Cases == AppendCases \/ SnapshotCases

Steps == \E m \in messages : Receive(m) \/ ReceiveSnapshot(m)
Transitions == Steps /\ Export
===============================================================================
