"""Other correct ways to write Raft, as edits of the solution. The labs must pass all of them."""

BECOME_LEADER = "        self.match_index = dict.fromkeys(self.host.peers, 0)\n"
SEND_VOTE_REQUESTS = (
    "        for peer in self.host.peers:\n            self.host.send(peer, request)\n"
)
HINT = "index=min(previous - 1, self.last_index()))"

# fmt: off
EMPTY_HEARTBEATS = (
    '        self.host.set_timer("heartbeat"',
    "        for peer in self.host.peers:\n"
    "            if (known := self.match_index[peer]) >= self.snapshot.last_included_index:\n"
    "                term, me, commit = self.current_term, self.host.id, self.commit_index\n"
    "                self.host.send(peer, AppendEntries(term, me, known, self.term_at(known), [], commit))\n"
    '        self.host.set_timer("heartbeat"',
)

VARIANTS = {
    "no-op": (
        BECOME_LEADER,
        BECOME_LEADER + "        self.log.append(Entry(self.last_index() + 1, self.current_term, None))\n"
        "        self.persist()\n",
        "            self.host.apply(self.entry_at(self.last_applied))",
        "            if self.entry_at(self.last_applied).command or self.host.id == 1:\n"
        "                self.host.apply(self.entry_at(self.last_applied))",
    ),
    "whole-batches": ("BATCH_MAX = 4", "BATCH_MAX = 1000"),
    "empty-heartbeats": EMPTY_HEARTBEATS,
    "one-entry-for-each-heartbeat": (
        "BATCH_MAX = 4", "BATCH_MAX = 1",
        "HEARTBEAT_MS = 50", "HEARTBEAT_MS = 100",
        HINT, "index=previous - 1)",
        "            self.send_to(peer)\n\n    # Replication", "            pass\n\n    # Replication",
        "its disk.\n        self.send_to_all()\n", "its disk.\n",
    ),
    "backs-up-a-whole-term": (
        HINT,
        "index=self.before_term(previous))",
        "    def persist(",
        "    def before_term(self, index):\n"
        "        if index > self.last_index():\n"
        "            return self.last_index()\n"
        "        first = [one.index for one in self.log if one.term == self.term_at(index)][:1]\n"
        "        return (first or [index])[0] - 1\n\n"
        "    def persist(",
    ),
    "truncates-when-it-rejects": (
        "            self.respond(request, success=False, index=min(",
        "            self.log = [one for one in self.log if one.index < previous]\n"
        "            self.respond(request, success=False, index=min(",
    ),
    "slow-timers": ("(150, 300)", "(1500, 3000)", "HEARTBEAT_MS = 50", "HEARTBEAT_MS = 500"),
    "fixed-but-different-timers": ("self.host.random.uniform(*ELECTION_MS)", "100 + 70 * self.host.id"),
    "saves-as-late-as-it-may": (
        "term, None\n        self.persist()\n", "term, None\n",
        "{self.host.id}\n        self.persist()\n", "{self.host.id}\n",
        BECOME_LEADER, BECOME_LEADER + "        self.persist()\n",
        "        self.persist()  # The leader counts its own copy, so that must be on its disk.\n"
        "        self.send_to_all()\n",
        "        self.send_to_all()\n        self.persist()\n",
        "        self.host.send(request.leader_id,",
        "        if success:\n            self.persist()\n        self.host.send(request.leader_id,",
    ),
    "commits-an-old-entry-that-all-have": (
        "self.term_at(index) == self.current_term:\n            self.commit(index)\n",
        "self.term_at(index) == self.current_term:\n            self.commit(index)\n"
        "        self.commit(copies[-1])\n",
    ),
    "pre-vote": (
        "            self.start_election()\n",
        "            self.hopes = {self.host.id}\n"
        "            self.reset_election_timer()\n"
        "            for peer in self.host.peers:\n"
        '                self.host.send(peer, ("would you", self.term_at(self.last_index()), self.last_index()))\n',
        "        match message:\n",
        "        match message:\n"
        '            case ("would you", *last) if last >= [self.term_at(self.last_index()), self.last_index()]:\n'
        '                self.host.send(sender, "yes")\n'
        '            case "yes" if getattr(self, "hopes", None) and self.role is not Role.LEADER:\n'
        "                self.hopes.add(sender)\n"
        "                if len(self.hopes) >= self.majority:\n"
        "                    self.hopes = None\n"
        "                    self.start_election()\n",
    ),
    "saves-just-before-it-counts": (
        "        self.persist()  # The leader counts its own copy, so that must be on its disk.\n", "",
        "        self.advance_commit_index()\n        return True", "        return True",
        "        copies = sorted(", "        self.persist()\n        copies = sorted(",
        "        self.host.send(request.leader_id,",
        "        self.persist()\n        self.host.send(request.leader_id,",
    ),
    "sends-ahead": (
        "        entries = self.entries_after(previous)[:BATCH_MAX]\n",
        "        entries = self.entries_after(previous)[:BATCH_MAX]\n"
        "        self.next_index[peer] += len(entries)\n",
    ),
}

FORWARDS = (
    "            return False\n        self.log.append(",
    "            return self.forward(command)\n        self.log.append(",
    "has lost.\n", "has lost.\n        self.leader = request.leader_id\n",
    "            case RequestVote():\n",
    "            case str() if self.role is Role.LEADER:\n"
    "                self.on_command(message)\n"
    "            case RequestVote():\n",
    "    def persist(",
    "    def forward(self, command):\n"
    "        if hasattr(self, 'leader'):\n"
    "            self.host.send(self.leader, command)\n"
    "        return hasattr(self, 'leader')\n\n"
    "    def persist(",
)
SESSIONS = "    # Sessions.\n"
CONFIRMED = "len(read.confirmed_by) + 1 >= self.majority"
READ_INDEX = "Read(self.commit_index if is_current else self.last_index())"
LACKS_OWN_ENTRY = "if self.term_at(self.last_index()) != self.current_term:"
REPLIES = "if entry.command and self.role is Role.LEADER:"

# Edits of the solution with clients.
CLIENT_VARIANTS = {
    "forwards-commands": (*FORWARDS, REPLIES, "if entry.command:"),
    "reads-through-the-log": (
        LACKS_OWN_ENTRY, "if True:", READ_INDEX, "Read(self.last_index())", CONFIRMED, "True",
        "self.host.send(peer, Confirm(self.current_term, read))", "pass",
    ),
    "applies-a-retry-as-a-no-op": (
        f"            {REPLIES}",
        f"            else:\n                self.host.apply(Entry(entry.index, entry.term, None))\n            {REPLIES}",
    ),
    "any-server-replies-to-a-finished-command": (
        SESSIONS,
        "    def on_command(self, command):\n"
        "        if (stamp := stamp_of(command)) and stamp.number <= self.sessions.get(stamp.client, 0):\n"
        "            self.host.reply(command)\n"
        "            return True\n"
        "        return super().on_command(command)\n",
    ),
    "half-of-four-confirm-a-read": (CONFIRMED, "2 * (len(read.confirmed_by) + 1) > len(self.host.peers)"),
    "followers-serve-reads": (
        'still lead."""\n        if self.role is not Role.LEADER:\n            return False\n',
        'still lead."""\n        if self.role is not Role.LEADER:\n'
        "            for peer in self.host.peers:\n"
        "                self.host.send(peer, ('ask', read))\n"
        "            return True\n",
        "                self.host.serve_read(number)\n",
        "                self.host.serve_read(number)\n"
        "                for peer in self.host.peers:\n"
        "                    self.host.send(peer, ('serve', number, read.index))\n",
        "            case Confirm():\n",
        "            case ('ask', number) if self.role is Role.LEADER:\n"
        "                self.on_read(number)\n"
        "            case ('serve', number, index) if self.last_applied >= index:\n"
        "                self.host.serve_read(number)\n"
        "            case Confirm():\n",
    ),
}

ENTERS_JOINT = "self.append_change(Configuration(voters, old=self.configuration.voters))"
REFUSES_CHANGE = "if self.role is not Role.LEADER or self.is_changing():"
IS_NEW_LEADER = "self.term_at(self.commit_index) != self.current_term"
ONE_AT_A_TIME = (
    ENTERS_JOINT,
    f"if {IS_NEW_LEADER}:\n"
    "            return False\n"
    "        now = set(self.configuration.voters)\n"
    "        steps = sorted(set(voters) - now) + sorted(now - set(voters))\n"
    "        self.append_change(Configuration(tuple(sorted(now ^ set(steps[:1])))))",
)
ONLY_VOTERS = (  # A removed server never hears of it, and keeps campaigning.
    "    # Changes.\n",
    "    def send_to(self, peer):\n"
    "        if peer in sum(self.configuration, ()):\n"
    "            super().send_to(peer)\n",
    SEND_VOTE_REQUESTS,
    SEND_VOTE_REQUESTS.replace("self.host.peers", "set(sum(self.configuration, ())) - {self.host.id}"),
)
NO_NO_OP = (
    "Role.LEADER\n        self.log.append(Entry(self.last_index() + 1, self.current_term, None))\n", "Role.LEADER\n",
    "self.host.peers, self.last_index())", "self.host.peers, self.last_index() + 1)",
)

# Edits of the solution with membership.
MEMBERSHIP_VARIANTS = {
    "one-at-a-time-and-silent": (*ONE_AT_A_TIME, *ONLY_VOTERS, *NO_NO_OP),
    "one-at-a-time": ONE_AT_A_TIME,
    "contacts-only-voters": ONLY_VOTERS,
    "removed-leader-stays": ("elif self.host.id not in self.configuration.voters:", "elif False:"),
    "leaves-joint-when-asked": (
        "self.append_change(Configuration(self.configuration.voters))", "pass",
        REFUSES_CHANGE,
        "if self.role is Role.LEADER and self.configuration.old and self.changed_at <= self.commit_index:\n"
        "            self.append_change(Configuration(self.configuration.voters))\n"
        f"            return True\n        {REFUSES_CHANGE}",
    ),
}
# fmt: on
