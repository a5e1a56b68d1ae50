------------------------------ MODULE VectorsCases ------------------------------
\* A small model reaches only some outcomes of a handler's comparisons.  The models that extend this
\* module therefore list their cases.  In a case, the server Receiver is in a made-up state, and gets
\* one made-up message or request.  It has no pending write, and its responses are lost.
EXTENDS Vectors

CONSTANTS Receiver, Sender

Term == 8  \* the receiver's term
Terms == {Term - 1, Term, Term + 1}
Roles == {"Follower", "Candidate", "Leader"}

\* Entries without a configuration, and a log that has them after its first entry.
Plain(terms) == [k \in 1..Len(terms) |-> Entry(terms[k], Unchanged)]
LogOf(terms) == <<FirstEntry>> \o Plain(terms)

\* A configuration in which every other server is a learner, and a log that starts with one.
Among(old, new) == Configuration(old, new, Server \ (old \cup new))
Founded(voters) == <<Entry(1, Among({}, voters))>>

\* The receiver in a role.  The log of a leader must end in an entry of Term.
InRole(role, log, commit) ==
  [role |-> role, current_term |-> Term, log |-> log, commit_index |-> commit,
   voted_for |-> IF role = "Follower" THEN Nil ELSE Receiver,
   votes_granted |-> IF role = "Candidate" THEN {Receiver} ELSE {}, match_index |-> NoMatch]

\* The receiver in each role.  As leader, it has appended an entry to *log*.
InEachRole(log, commit) ==
  {InRole(role, IF role = "Leader" THEN log \o Plain(<<Term>>) ELSE log, commit) : role \in Roles}

\* Whether *m* claims to come from a second leader of the term.  That violates ElectionSafety, so the
\* specification does not say what happens next.
IsFromRival(n, m) == n.role = "Leader" /\ m.term = n.current_term

StartsAs(n) ==
  /\ node = [i \in Server |-> IF i = Receiver THEN n ELSE Recovered(InitialDisk(i), 0)]
  /\ disk = [i \in Server |-> Image(node[i])]
  /\ writes = [i \in Server |-> <<>>]
  /\ committed = <<>>
Case(n, m) == StartsAs(n) /\ messages = {m}

\* Replaces InTransit.
AllLost(sent, nodes, disks) == {}
===============================================================================
