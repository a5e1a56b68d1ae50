-------------------------------- MODULE MCNext --------------------------------
\* Next exactly as Raft.tla defines it.  The other models choose among its actions and their
\* arguments.  This one only bounds the states, so it has room for no more than two servers.
EXTENDS Models

Bounded ==
  /\ FewMessages
  /\ \A i \in Server :
       node'[i].current_term <= MaxTerm /\ Len(node'[i].log) <= MaxLog /\ Len(writes'[i]) <= 1
  /\ \A i \in Server : \A q \in DOMAIN writes'[i] : Cardinality(writes'[i][q].sends) <= 1
===============================================================================
