---- MODULE MCCounters ----
EXTENDS Counters, TLC
Bound == \/ \E i \in Server : Len(log) < Most /\ \E by \in 1..2 : Count(i, by)
         \/ \E i \in Server : Forget(i)
Symmetry == Permutations(Server)
====
