----------------------------- MODULE MCReplication -----------------------------
\* Logs diverge and are repaired.  Writes are durable immediately.
EXTENDS Models

Replication ==
  \/ \E i \in Server :
       \/ TermLeft(i) /\ Timeout(i)
       \/ RoomLeft(i) /\ ClientRequest(i)
       \/ \E j \in Server : \E prev \in Prevs(i, j) : AppendEntries(i, j, prev, CountAfter(i, prev))
  \/ \E m \in messages : Receive(m)
===============================================================================
