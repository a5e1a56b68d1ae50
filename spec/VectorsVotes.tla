------------------------------ MODULE VectorsVotes ------------------------------
\* The cases of RequestVote, PreVote and TimeoutNow.
EXTENDS VectorsCases, Campaigns

CanDo(i) == [promised |-> promised[i], may_ask |-> node[i].role /= "Leader" /\ MayAsk(i)]

\* The last entry is 5:5, and the entries up to 3:3 are committed.
Later == Plain(<<3, 3, 5, 5>>)
Voter == InRole("Follower", <<FirstEntry>> \o Later, 3)
Learner == InRole("Follower", Founded(Server \ {Receiver}) \o Later, 3)
Joining == InRole("Follower", <<>>, 0)

\* A voter that the last entry removes, before and after that entry is committed.
Removed ==
  LET rest == Server \ {Receiver}
      log == LogOf(<<3>>) \o <<Entry(3, Among(Server, rest)), Entry(3, Among({}, rest))>>
  IN {InRole("Follower", log, commit) : commit \in {3, 4}}

\* The ids that compare with term:index in each of the nine ways, and the id of an empty log.
Around(term, index) == [term : (term - 1)..(term + 1), index : (index - 1)..(index + 1)]
Empty == IdAt(<<>>, 0)

Requests(type, terms, ids) ==
  [type : {type}, source : {Sender}, to : {Receiver}, term : terms, last_log_id : ids]

VoteCases ==
  \/ \E vote \in Server \cup {Nil}, m \in Requests("RequestVoteRequest", Terms, Around(5, 5)) :
       Case([Voter EXCEPT !.voted_for = vote], m)
  \/ \E n \in InEachRole(Voter.log, 3) \cup {Learner, Joining},
        m \in Requests("RequestVoteRequest", Terms, {Empty, LastLogId(Voter.log)}) : Case(n, m)

\* A leader ignores these requests (4.2.3), which Campaigns.tla leaves out.
PreVoteCases ==
  \/ \E m \in Requests("PreVoteRequest", Terms, Around(5, 5)) : Case(Voter, m)
  \/ \E m \in Requests("PreVoteRequest", Terms, Around(3, 3) \cup Around(5, 5)) : Case(Learner, m)
  \/ \E n \in {InRole("Candidate", Voter.log, 3), [Voter EXCEPT !.voted_for = Sender], Joining},
        m \in Requests("PreVoteRequest", Terms, {Empty, LastLogId(Voter.log)}) : Case(n, m)

TimeoutNowCases ==
  \E n \in InEachRole(Voter.log, 3) \cup {Learner, Joining} \cup Removed,
     m \in [type : {"TimeoutNow"}, source : {Sender}, to : {Receiver}, term : Terms] : Case(n, m)

Cases ==
  /\ VoteCases \/ PreVoteCases \/ TimeoutNowCases
  /\ promised = [i \in Server |-> {}]

Steps ==
  \E m \in messages : (Receive(m) /\ promised' = Kept) \/ ReceivePreVote(m) \/ ReceiveTimeoutNow(m)
Transitions == Steps /\ Export
===============================================================================
