----------------------------- MODULE VectorsQuorums -----------------------------
\* The cases of the responses that a server counts: votes, pre-votes, and acknowledgements of entries
\* and snapshots.  Also the changes of the voters that it counts.  There are four servers, so
\* that half of the voters can be more than one.
EXTENDS VectorsCases, Campaigns, Membership, Snapshots

CONSTANT Fourth

Promises(i) == [promised |-> promised[i]]
Peers == Server \ {Receiver}

\* Logs of *term* whose last two entries are not committed: with two to four voters, in a joint
\* configuration, and on the way out of one that removes the receiver.
Fixed(voters, term) == Founded(voters) \o Plain(<<term, term, term>>)
Joint(old, new, term) == Founded(old) \o Plain(<<term, term>>) \o <<Entry(term, Among(old, new))>>
Configured(term) ==
  {Fixed(voters, term) : voters \in {{Receiver, Sender}, Server \ {Fourth}, Server}} \cup
  {Joint(Server \ {Fourth}, {Receiver, Fourth}, term), Joint({Receiver, Sender}, Peers, term),
   Founded(Server) \o <<Entry(term, Unchanged), Entry(term, Among(Server, Peers)),
                        Entry(term, Unchanged), Entry(term, Among({}, Peers))>>}

\* The sets of servers that the receiver may have counted so far.
TooFew(log) == {S \in SUBSET Server : Receiver \in S /\ ~IsQuorum(S, CurrentConfig(log))}

Counting(n, granted, m) ==
  Case(n, m) /\ promised = [i \in Server |-> IF i = Receiver THEN granted ELSE {}]

Votes(types, sources, terms, results) ==
  [type : types, source : sources, to : {Receiver}, term : terms, vote_granted : results]

VoteCases ==
  \/ \E log \in Configured(3) : \E S \in TooFew(log) :
       \/ \E m \in Votes({"RequestVoteResponse"}, Peers, {Term}, {TRUE}) :
            Counting([InRole("Candidate", log, Len(log) - 2) EXCEPT !.votes_granted = S], {}, m)
       \/ \E m \in Votes({"PreVoteResponse"}, Peers, {Term}, {TRUE}) :
            Counting(InRole("Follower", log, Len(log) - 2), S, m)
  \* Any role and term, where one more vote would decide.
  \/ \E n \in InEachRole(Fixed(Server \ {Fourth}, 3), 2), granted \in {{}, {Receiver}},
        m \in Votes({"RequestVoteResponse", "PreVoteResponse"}, {Sender}, Terms, BOOLEAN) :
       (granted = {} \/ n.role = "Follower") /\ Counting(n, granted, m)

Acks(sources, terms, matches) ==
  [type : {"AppendEntriesResponse"}, source : sources, to : {Receiver}, term : terms,
   success : {TRUE}, match : matches]
SnapshotAcks(terms, matches) ==
  [type : {"InstallSnapshotResponse"}, source : {Sender}, to : {Receiver}, term : terms,
   match : matches]
Rejections(terms) ==
  {[m EXCEPT !.success = FALSE] : m \in Acks({Sender}, terms, {0})} \cup SnapshotAcks(terms, {0})

\* Three voters.  The leader's own entries are those from index 3 on.
Inherited == Founded(Server \ {Fourth}) \o Plain(<<3, Term, Term>>)

AckCases ==
  \/ \E log \in Configured(Term) : \E S \in TooFew(log), m \in Acks(Peers, {Term}, {Len(log) - 1}) :
       LET match(j) == IF j = Receiver THEN 0 ELSE Len(log) - (IF j \in S THEN 1 ELSE 2)
           n == InRole("Leader", log, Len(log) - 2)
       IN Counting([n EXCEPT !.match_index = [j \in Server |-> match(j)]], {}, m)
  \* The response, the match index and the commit index, in any order.
  \/ \E known \in {0, 2, 3}, commit \in {1, 3},
        m \in Acks({Sender}, {Term}, 1..4) \cup SnapshotAcks({Term}, 2..4) \cup Rejections({Term}) :
       /\ known = 3 => commit = 3
       /\ Counting([InRole("Leader", Inherited, commit) EXCEPT !.match_index[Sender] = known], {}, m)
  \* Any role and term.
  \/ \E n \in InEachRole(Fixed(Server \ {Fourth}, 3), 2) :
       \E m \in Acks({Sender}, Terms, {Len(n.log)}) \cup SnapshotAcks(Terms, {2}) \cup Rejections(Terms) :
         Counting(n, {}, m)

\* A leader of three voters is asked for any other set of voters, and may drop its learner.
Settled == [InRole("Leader", Inherited, 4) EXCEPT
              !.match_index = [j \in Server |-> IF j = Receiver THEN 0 ELSE 4]]
ChangeCases == StartsAs(Settled) /\ messages = {} /\ promised = [i \in Server |-> {}]

Cases == VoteCases \/ AckCases \/ ChangeCases

\* The code campaigns in the same step in which the last pre-vote it needs arrives.
Steps ==
  \/ Campaign(Receiver)
  \/ \E voters \in SUBSET Server \ {{}} :
       /\ node[Receiver] = Settled
       /\ \E learners \in {Server \ voters, (Server \ voters) \ {Fourth}} :
            ConfigurationRequest(Receiver, voters, learners)
       /\ promised' = Kept
  \/ \E m \in messages : \/ (Receive(m) \/ ReceiveSnapshot(m)) /\ promised' = Kept
                         \/ ReceivePreVote(m)
Transitions == Steps /\ Export
===============================================================================
