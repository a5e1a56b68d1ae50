------------------------------ MODULE MCElection ------------------------------
\* Elections only: votes, terms, and any number of crashes.  No entries are replicated.
EXTENDS Models

Elections ==
  \/ \E i \in Server : (TermLeft(i) /\ Timeout(i)) \/ Persisted(i) \/ Restart(i, 0)
  \/ \E m \in messages : Receive(m)
===============================================================================
