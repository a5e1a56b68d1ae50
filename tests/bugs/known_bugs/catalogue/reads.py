"""Bugs in linearizable reads and leader leases."""

from huffleraft.playground.patching import Patch
from tests.bugs.known_bugs.bug import SeenIn, bug, core, playground
from tests.bugs.known_bugs.checks import (
    Damage,
    Harmless,
    History,
    Progress,
    Reigns,
    RuleTest,
    Schedules,
    Searched,
    Spec,
    World,
)

_LEASES = (
    "it needs a lease read after a promise has ended, which no run reached within the time limit;"
    " on a script with that read, the monitor finds it"
)

BUGS = (
    bug("Q01", "a new leader serves reads before it commits an entry of its term",
        SeenIn("etcd #7331; ra #342"),
        RuleTest("W15", "durability", "w15_a_read_waits_for_the_first"), Spec("W15"),
        History(seed=162), Searched("core", "ReadInOwnTerm"),
        *playground("Q01")),
    bug("Q03", "a read is confirmed by one response too few", SeenIn("openraft d60f1e8"),
        History(seed=841),
        *playground("Q03")),
    bug("Q04", "a response from an earlier term confirms a read", SeenIn("ra #340; etcd #20418"),
        core("rules",
             "return (server, ()) if stale else handle_append_entries_response(server, message)",
             "role = server.role\n"
             "            if stale and isinstance(role, Leader):\n"
             "                from huffleraft.core.progress import answered\n"
             "                table = tuple(\n"
             "                    (peer, answered(one, message) if peer == message.source else"
             " one)\n"
             "                    for peer, one in role.progress\n"
             "                )\n"
             "                return replace(server, role=replace(role, progress=table)), ()\n"
             "            return (server, ()) if stale else"
             " handle_append_entries_response(server, message)")),
    bug("Q04b", "a follower accepts the response to an earlier read index request",
        SeenIn("ra #483"), Schedules("reads", "ReadByLeadersWord"), History(seed=58),
        core("forwarded_reads",
             "if (response.boot, response.number) != (server.boot, reads.number):",
             "if reads.number is None:")),
    bug("Q06", "a lease starts at the response instead of the request", SeenIn("aioraft-ng"),
        Searched("core", "LeaseBeforeRound", 2),
        core("lease",
             "    if lease is None and role.may_lease and _round_started_since(old, role):",
             "    if role.may_lease and (_round_started_since(old, role) or role.reads is not"
             " getattr(old.role, 'reads', None)):")),
    bug("Q06b", "a lease is held without a quorum", SeenIn("thesis 6.4.1"),
        RuleTest("W16", "leases", "w16_a_leader_holds"), Schedules("reads", "LeaseByQuorum"),
        core("lease",
             "    if lease is not None and not lease.held and _has_quorum(server, role, lease):",
             "    if lease is not None and not lease.held:")),
    bug("Q07", "clocks drift more than the lease allows for", SeenIn("jraft #25"),
        Schedules("reads", "LeaseExclusion"),
        Patch("huffleraft.scripts.timers",
              "        if timer not in (Timer.STICKINESS, Timer.ELECTION):",
              "        if True:")),
    bug("Q07b", "a lease survives a configuration change", SeenIn("thesis 6.4.1"),
        RuleTest("W16", "leases", "w16_a_configuration_change"),
        Schedules("reads", "LeaseEndsWithItsConfiguration"),
        core("lease", "server.configuration != old.configuration:", "False:")),
    bug("Q09", "a read joins a heartbeat round that has already started",
        SeenIn("etcd raft PR #397"), World("reads", "ReadsAreCurrent"),
        core("reads",
             "    reads = replace(role.reads, waiting=role.reads.waiting + event.refs)\n",
             "    reads = role.reads\n"
             "    if reads.open is None:\n"
             "        reads = replace(reads, waiting=reads.waiting + event.refs)\n"
             "    else:\n"
             "        joined = replace(reads.open, refs=reads.open.refs + event.refs)\n"
             "        reads = replace(reads, open=joined)\n")),
    bug("Q10", "a read is served before its index is applied", SeenIn("redisraft #316; thesis 6.4"),
        RuleTest("W15", "follower_reads", "w15_a_follower_serves"),
        Schedules("reads", "AnswerOnce"), History(seed=344),
        core("reads", "        if round_.read_index <= server.last_applied\n", "")),
    bug("Q13", "the new voters of a joint configuration confirm a read alone",
        SeenIn("scylla #29226"), RuleTest("§4.3", "membership", "4_3_in_a_joint"),
        core("reads", "return server.configuration.reached_by_quorum(lambda",
             "return server.configuration.leaving().reached_by_quorum(lambda")),
    bug("Q12", "a read index request from an earlier term is dropped",
        Harmless("the follower resends it at the next heartbeat, in that heartbeat's term"),
        core("rules", "            return handle_read_index_request(server, message)",
             "            return (server, ()) if stale else handle_read_index_request(server,"
             " message)")),
    bug("waiting-reads-join-the-open-round",
        RuleTest("W15", "durability", "w15_a_read_waits_for_a_heartbeat"),
        core("reads", "elif (reads.waiting or reads.asks) and reads.open is None:",
             "elif reads.waiting and reads.open is not None:\n"
             "            reads = replace(reads, waiting=(), open=replace(reads.open,"
             " refs=(*reads.open.refs, *reads.waiting)))\n"
             "        elif reads.waiting:")),
    bug("append-response-confirms-a-future-round",
        RuleTest("W15", "late_messages", "w15_a_response_for"),
        core("replication", " or response.read_round > role.reads.begun:", ":")),
    bug("snapshot-response-confirms-a-future-round",
        RuleTest("W15", "late_messages", "w15_a_response_for"),
        core("snapshot", " or response.read_round > role.reads.begun:", ":")),
    bug("Q14", "the rejection of an earlier term's request confirms a read",
        SeenIn("huffleraft, found by the proof"),
        RuleTest("W15", "late_messages", "w15_the_rejection"), Damage("ReadsAreCurrent"),
        *playground("Q14")),
    bug("several-read-index-requests-in-flight",
        RuleTest("W15", "follower_reads", "w15_only_one_read"),
        core("forwarded_reads", "    if reads.number is not None or not reads.waiting:",
             "    if not reads.waiting:")),
    bug("a-question-is-asked-once", "a follower never resends its read index request",
        RuleTest("W15", "follower_reads", "w15_a_read_index_request_is_resent"),
        Schedules("reads", "ReadsEnd"),
        core("forwarded_reads", "    return _resend_request(server, role, role.leader)",
             "    return server, ()")),
    bug("follower-does-not-record-a-new-round",
        RuleTest("W15", "follower_reads", "w15_a_read_index_request_is_not_resent_on_the_first"),
        core("forwarded_reads", "    if append.read_round > role.reads.round:", "    if False:")),
    bug("new-commit-index-resends-the-read-index-request",
        RuleTest("W15", "follower_reads", "w15_a_read_index_request_is_not_resent_on_an_append"),
        core("forwarded_reads", " or server.commit_index > old.commit_index:", ":")),
    bug("a-lost-read-request-waits-for-an-idle-heartbeat",
        RuleTest("W15", "follower_reads", "w15_a_busy_follower"),
        Progress("hosts", "a read whose request was lost", 2),
        Progress("core", "a lost request held up", seed=12),
        core("forwarded_reads", "() if appends else (_send", "() if True else (_send")),
    bug("read-index-request-is-resent-without-limit",
        RuleTest("W15", "follower_reads", "w15_a_follower_eventually"),
        core("forwarded_reads", "    if reads.repeats < REPEATS:", "    if True:")),
    bug("an-answer-to-a-former-boot",
        "a follower accepts a read index response from before its restart",
        RuleTest("W15", "follower_reads", "w15_a_read_index_response"),
        World("follower-reads", "ReadsAreCurrent"),
        core("forwarded_reads", "(response.boot, response.number) != (server.boot, reads.number)",
             "response.number != reads.number")),
    bug("read-index-response-number-is-ignored",
        RuleTest("W15", "follower_reads", "w15_a_read_index_response"),
        core("forwarded_reads", "(response.boot, response.number) != (server.boot, reads.number)",
             "reads.number is None or response.boot != server.boot")),
    bug("read-index-response-from-anyone-is-accepted",
        RuleTest("W15", "follower_reads", "w15_a_read_index_response"),
        core("forwarded_reads", " or role.leader != response.source:", ":")),
    bug("read-index-request-number-is-reused",
        RuleTest("W15", "follower_reads", "w15_read_index_request"),
        core("forwarded_reads", "number = server.reads_asked + 1", "number = 1")),
    bug("reads-outlive-their-leader", "a follower keeps its pending reads when the leader changes",
        RuleTest("W15", "follower_reads", "w15_all_pending_reads"), Schedules("reads",
                 "AnswerOnce"),
        core("roles",
             "        return reject_forwarded_reads(server, leader, reason)", "        return ()")),
    bug("non-voter-keeps-its-reads-after-a-timeout",
        RuleTest("W15", "follower_reads", "w15_a_non_voter"),
        core("election",
             "    rejections = reject_forwarded_reads(server, leader=None)\n"
             "    waiting = replace(server, role=Follower(sticky=server.is_sticky))\n",
             "    rejections, waiting = (), server\n")),
    bug("read-index-request-takes-over-the-open-round",
        RuleTest("W15", "follower_reads", "w15_the_leader_returns"),
        core("forwarded_reads",
             "    reads = replace(\n"
             "        reads,\n"
             "        asks=(*_from_other_nodes(reads.asks, ask), ask),",
             "    if reads.open:\n"
             "        reads = replace(reads, open=replace(reads.open, asks=(ask,)))\n"
             "        return replace(server, role=replace(role, reads=reads)), ()\n"
             "    reads = replace(\n"
             "        reads,\n"
             "        asks=(*_from_other_nodes(reads.asks, ask), ask),")),
    bug("held-read-index-request-is-never-recognized",
        RuleTest("W15", "follower_reads", "w15_a_duplicate_read"),
        core("forwarded_reads", "(queued.boot, queued.number) >= (ask.boot, ask.number)", "False")),
    bug("older-read-index-request-replaces-a-newer-one",
        RuleTest("W15", "follower_reads", "w15_the_leader_keeps"),
        core("forwarded_reads", "(queued.boot, queued.number) >= (ask.boot, ask.number)",
             "queued == ask")),
    bug("read-index-is-sent-before-it-is-committed",
        RuleTest("W15", "follower_reads", "w15_a_read_index_request_waits"),
        core("forwarded_reads", "if round_.asks and round_.read_index <= server.commit_index:",
             "if round_.asks:")),
    bug("follower-answers-read-index-requests",
        RuleTest("W15", "follower_reads", "w15_a_follower_ignores"),
        core("forwarded_reads",
             "    if not isinstance(role, Leader):\n        return server, ()\n    reads, ask =",
             "    if not isinstance(role, Leader):\n"
             "        ask = ReadAsk(request.source, request.boot, request.number)\n"
             "        known = ReadRound(0, server.commit_index, ())\n"
             "        return server, (_send_response(server, ask, known),)\n"
             "    reads, ask =")),
    bug("lease-timer-starts-after-the-sends", RuleTest("W16", "leases", "w16_the_lease_timer"),
        core("rules", "(*lease_timers, *sends,", "(*sends, *lease_timers,")),
    bug("silent-peers-confirm-a-lease", RuleTest("W16", "leases", "w16_a_leader_holds"),
        core("lease", "if progress.read_round >= lease.round}", "if progress.read_round or True}")),
    bug("every-round-restarts-the-lease", RuleTest("W16", "leases", "w16_later_heartbeat"),
        core("lease",
             "    if lease is None and role.may_lease and _round_started_since(old, role):",
             "    if role.may_lease and _round_started_since(old, role):")),
    bug("lease-never-expires", RuleTest("W16", "leases", "w16_after_a_lease"),
        core("lease", "    return replace(server, role=replace(role, lease=None)), ()",
             "    return server, ()")),
    bug("a-lease-outlives-a-transfer", RuleTest("W16", "leases", "w16_sending_timeout_now"),
        Schedules("reads", "NoLeaseAfterTimeoutNow"), World("lease-transfer", "LeaseExclusion"),
        core("transfer", "    server, cancel_timer = disable_lease(replace(server, role=role))",
             "    server, cancel_timer = replace(server, role=role), ()")),
    bug("lease-relies-on-an-only-voter", RuleTest("W16", "leases", "w16_a_leader_that_leaves"),
        World("lease-members", "LeaseExclusion"),
        core("lease", "if len(electors) == 1 and server.id not in electors:", "if False:")),
    bug("lease-returns-after-a-transfer", RuleTest("W16", "leases", "w16_sending_timeout_now"),
        World("lease-transfer", "LeaseExclusion"),
        core("lease", "lease=None, may_lease=False)", "lease=None)")),
    bug("lease-read-ignores-the-term-start", RuleTest("W16", "leases", "w16_no_lease_read"),
        core("lease", "max(server.commit_index, role.term_start), refs",
             "server.commit_index, refs")),
    bug("former-leader-keeps-its-lease-timer",
        RuleTest("W16", "leases", "w16_stepping_down_cancels"),
        core("roles", "        *((CancelTimer(Timer.LEASE),) if role.lease else ()),\n", "")),
    bug("lease-is-taken-although-disabled", RuleTest("W16", "leases", "w16_no_lease_is_acquired"),
        core("lease", " or not server.limits.lease:\n        return server, ()\n    lease,",
             ":\n        return server, ()\n    lease,")),
    bug("restarted-server-is-not-sticky", RuleTest("W16", "leases", "w16_and_o5"),
        RuleTest("§4.2.3", "beyond_the_figure", "4_2_3"),
        World("lease-restart", "LeaseExclusion"),
        Reigns(), Damage("LeaseExclusion"),
        core("recovery", "role=Follower(sticky=True)", "role=Follower()")),
    bug("every-read-uses-the-lease",
        RuleTest("§6.4.1", "leases", "6_4_1_a_read_that_opts"),
        core("reads", "    if event.lease and role.lease is not None",
             "    if role.lease is not None")),
    bug("late-response-lowers-the-read-round", RuleTest("§6.4", "late_messages", "6_4_a_late"),
        core("progress", "max(progress.read_round, response.read_round)", "response.read_round")),
    bug("a-question-joins-the-open-round",
        "a read index request joins a round that has already started",
        Schedules("reads", "RoundNeverJoined"),
        core("forwarded_reads",
             "    reads = replace(\n"
             "        reads,\n"
             "        asks=(*_from_other_nodes(reads.asks, ask), ask),",
             "    if reads.open:\n"
             "        opened = replace(reads.open, asks=(*_from_other_nodes(reads.open.asks, ask),"
             " ask))\n"
             "        reads = replace(reads, open=opened)\n"
             "        return replace(server, role=replace(role, reads=reads)), ()\n"
             "    reads = replace(\n"
             "        reads,\n"
             "        asks=(*_from_other_nodes(reads.asks, ask), ask),")),
    bug("a-lease-from-the-answer", "any change to the pending reads restarts the lease",
        Schedules("reads", "LeaseBeforeRound"),
        core("lease",
             "    if lease is None and role.may_lease and _round_started_since(old, role):",
             "    if role.may_lease and (_round_started_since(old, role) or role.reads is not"
             " old.role.reads):")),
    bug("read-without-a-round", "a read does not wait for a quorum's responses", Spec("W15"),
        core("reads",
             "    return server.configuration.reached_by_quorum(lambda voter:"
             " answered.get(voter, 0))",
             "    return reads.begun")),
)  # fmt: skip
