----------------------------- MODULE VectorsRounds -----------------------------
\* The cases of read rounds and of leader stickiness, with four servers.
EXTENDS VectorsCases, VectorsReads

CONSTANT Third

InRound(n, open, isSticky, m) ==
  /\ Case(n, m)
  /\ round = [i \in Server |-> IF i = Receiver THEN open ELSE NoRound]
  /\ sticky = [i \in Server |-> IF isSticky THEN Stickiness ELSE 0]
  /\ lease = [i \in Server |-> IF round[i] = NoRound THEN 0 ELSE Lease]

\* The leader's own entries are those from index 3 on.  Its second round has that read index.
Leading(voters, commit) == InRole("Leader", Founded(voters) \o Plain(<<3, Term, Term>>), commit)
Joint == Among({Receiver, Sender}, {Receiver, Third})
Changing == [Leading(Joint.old_voters, 3) EXCEPT !.log = Append(@, Entry(Term, Joint))]
SecondRound(answered) == [number |-> 2, answered |-> answered, read_index |-> 3, asked |-> 0]

Responses(sources, terms, results, rounds) ==
  [type : {"RoundResponse"}, source : sources, to : {Receiver}, term : terms, success : results,
   read_round : rounds]

ResponseCases ==
  \* Any term and round, where one more response would decide.
  \/ \E m \in Responses({Sender}, Terms, BOOLEAN, 1..3) :
       InRound(Leading({Receiver, Sender}, 3), SecondRound({Receiver}), FALSE, m)
  \* Two to four voters, with the read index before, at and after the last applied entry.
  \/ \E voters, S \in {some \in SUBSET Server : Receiver \in some}, commit \in 2..4,
        m \in Responses({Sender}, {Term}, {TRUE}, {2}) :
       ~IsMajority(S, voters) /\ InRound(Leading(voters, commit), SecondRound(S), FALSE, m)
  \* A joint configuration, and a response from a voter of either side or of none.
  \/ \E S \in {some \in SUBSET Server : Receiver \in some},
        m \in Responses(Server \ {Receiver}, {Term}, {TRUE}, {2}) :
       ~IsQuorum(S, Joint) /\ InRound(Changing, SecondRound(S), FALSE, m)
  \/ \E role \in Roles \ {"Leader"}, m \in Responses({Sender}, Terms, {TRUE}, {1}) :
       InRound(InRole(role, LogOf(<<3>>), 1), NoRound, FALSE, m)

Requests ==
  [type : {"RoundRequest"}, source : {Sender}, to : {Receiver}, term : Terms, read_round : {1}] \cup
  [type : {"RequestVoteRequest"}, source : {Sender}, to : {Receiver}, term : Terms,
   last_log_id : {[term |-> 3, index |-> 2]}]

RequestCases ==
  \E n \in InEachRole(LogOf(<<3>>), 1), isSticky \in BOOLEAN, m \in Requests :
    /\ isSticky => n.role = "Follower"
    /\ m.type = "RoundRequest" => ~IsFromRival(n, m)
    /\ InRound(n, NoRound, isSticky, m)

\* A read arrives with the commit index before, at and after the leader's first entry.
Idle == {Leading(Server, commit) : commit \in 2..4}
ReadCases ==
  /\ \E n \in Idle : StartsAs(n)
  /\ messages = {} /\ round = [i \in Server |-> NoRound]
  /\ sticky = [i \in Server |-> 0] /\ lease = [i \in Server |-> 0]

Cases == ResponseCases \/ RequestCases \/ ReadCases

Receiving ==
  \/ node[Receiver] \in Idle /\ round[Receiver] = NoRound /\ ReadRequest(Receiver)
  \/ \E m \in messages : ReceiveWithStickiness(m) \/ HandleRoundRequest(m) \/ HandleRoundResponse(m)
RoundTransitions == Receiving /\ Export
===============================================================================
