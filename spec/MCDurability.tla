----------------------------- MODULE MCDurability -----------------------------
\* Slow disks and crashes: checks what servers send, and what leaders count towards a quorum, while
\* writes are pending.
EXTENDS Models

CONSTANT MaxWrites  \* the most writes that can be pending on one server

Durability ==
  \/ \E i \in Server :
       \/ TermLeft(i) /\ Timeout(i)
       \/ RoomLeft(i) /\ ClientRequest(i)
       \/ Persisted(i)
       \/ Restart(i, 0)
       \/ Restart(i, LastApplied(i))
       \/ CheckQuorum(i)
       \/ \E j \in Server : \E prev \in Prevs(i, j) : AppendEntries(i, j, prev, CountAfter(i, prev))
  \/ \E m \in messages : Receive(m)

FewWrites == FewMessages /\ \A i \in Server : Len(writes'[i]) <= MaxWrites
===============================================================================
