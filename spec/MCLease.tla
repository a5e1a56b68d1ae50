------------------------------- MODULE MCLease -------------------------------
\* A leader holds a lease while time passes and other servers try to get elected.
EXTENDS MCReads

Leasing ==
  \/ \E i \in Server :
       \/ round[i].number < MaxRound /\ ReadRequest(i)
       \/ TermLeft(i) /\ TimeoutLoyally(i)
       \/ RestartLoyally(i)
  \/ \E m \in messages : ReceiveLoyally(m) \/ HandleRoundRequest(m) \/ HandleRoundResponse(m)
  \/ Tick
===============================================================================
