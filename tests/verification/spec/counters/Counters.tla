---- MODULE Counters ----
\* Servers that count, and a log of who did: small enough to be checked while a test waits.
EXTENDS Naturals, Sequences
CONSTANTS Server, Most
VARIABLES count, log
vars == <<count, log>>

Init == count = [i \in Server |-> 0] /\ log = <<>>

Count(i, by) ==
  /\ count[i] + by <= 2
  /\ count' = [count EXCEPT ![i] = @ + by]
  /\ log' = Append(log, [who |-> i, by |-> by])

Forget(i) ==
  /\ count[i] = 2
  /\ count' = [count EXCEPT ![i] = 0]
  /\ log' = SelectSeq(log, LAMBDA one : one.who /= i)

Next == \E i \in Server : Forget(i) \/ \E by \in 1..2 : Count(i, by)

RECURSIVE Sum(_, _)
Sum(i, told) ==
  IF told = <<>> THEN 0
  ELSE (IF Head(told).who = i THEN Head(told).by ELSE 0) + Sum(i, Tail(told))

\* The log tells what was counted.
LogIsTrue == \A i \in Server : count[i] = Sum(i, log)
\* Nobody counts further than that.
Bounded == \A i \in Server : count[i] <= 2
====
