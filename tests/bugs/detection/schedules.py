"""For each bug, the faults and requests that expose it.

Each schedule starts with n1 as the leader, and with "old" in the key "x" at every node.
"""

ALL = ("n1", "n2", "n3")


def settle(cluster, *names):
    """Wait until one of *names* leads and the others follow it."""
    leader = cluster.await_leader(*names)
    cluster.run(2 * cluster.timers.heartbeat)
    return leader


def fail_over(cluster):
    cluster.isolate("n1")
    settle(cluster, "n2")


def return_to_n1(cluster):
    """Let n1 catch up with n2, and then take over from it."""
    cluster.heal()
    cluster.run(0.3)
    cluster.kill("n2")
    settle(cluster, "n1", "n3")


def write_to_isolated_leader(cluster):
    cluster.isolate("n1")
    cluster.send("n1", "write", "x", "new")
    settle(cluster, "n2")
    cluster.call("n2", "read", "x")


def stop_all_after_write(cluster, stop, returning):
    cluster.call("n1", "write", "y", "first")
    cluster.call("n1", "write", "x", "new")
    stop(*ALL)
    cluster.start(*returning)
    cluster.call(settle(cluster, *returning), "read", "x")


def kill_all_after_write(cluster):
    stop_all_after_write(cluster, cluster.kill, ALL)


def kill_all_and_restart_followers(cluster):
    stop_all_after_write(cluster, cluster.kill, ("n2", "n3"))


def lose_power_after_write(cluster):
    stop_all_after_write(cluster, cluster.lose_power, ALL)


def read_at_follower_after_write(cluster):
    cluster.call("n1", "write", "x", "new")
    cluster.call("n3", "read", "x")


def read_at_isolated_follower(cluster):
    cluster.isolate("n3")
    cluster.call("n1", "write", "x", "new")
    cluster.run(1)
    cluster.call("n3", "read", "x")


def read_at_isolated_leader(cluster, clock_step=0):
    cluster.run(0.25)  # Now the leader has just checked its quorum.
    cluster.wall_offset = clock_step
    cluster.isolate("n1")
    cluster.call(cluster.await_leader("n2"), "write", "x", "new")
    cluster.call("n1", "read", "x")


def read_at_resumed_leader(cluster):
    cluster.pause("n1")
    fail_over(cluster)
    cluster.call("n2", "write", "x", "new")
    cluster.resume("n1")
    cluster.call("n1", "read", "x")


def set_clock_back_at_isolated_leader(cluster):
    read_at_isolated_leader(cluster, clock_step=-10)


def read_at_new_leader(cluster):
    cluster.call("n1", "write", "x", "new")
    cluster.kill("n1")
    cluster.call(cluster.await_leader("n2"), "read", "x")


def kill_leader_while_follower_lags(cluster):
    cluster.isolate("n2")
    cluster.call("n1", "write", "x", "new")
    cluster.kill("n1")
    cluster.heal()
    cluster.call(settle(cluster, "n2", "n3"), "read", "x")


def restart_all_with_late_return(cluster):
    cluster.kill("n1")
    settle(cluster, "n2")
    cluster.start("n1")
    cluster.run(0.3)
    cluster.kill(*ALL)
    cluster.start("n1", "n2")
    cluster.call(settle(cluster, "n1", "n2"), "write", "x", "new")
    cluster.kill(*ALL)
    cluster.start("n1", "n3")
    cluster.call(settle(cluster, "n1", "n3"), "read", "x")


def isolate_follower_and_heal(cluster):
    cluster.isolate("n2")
    cluster.call("n1", "write", "x", "new")
    cluster.run(0.8)
    cluster.heal()
    cluster.run(1.5)
    cluster.call("n2", "read", "x")


def write_at_resumed_leader(cluster):
    cluster.pause("n1")
    cluster.cuts |= {("n2", "n1"), ("n1", "n2")}
    settle(cluster, "n2")
    cluster.resume("n1")
    cluster.call("n1", "write", "x", "new")
    cluster.kill("n1")
    cluster.run(0.3)
    cluster.call("n2", "read", "x")


def let_former_leader_lead_again(cluster):
    cluster.isolate("n1")
    cluster.send("n1", "write", "y", "uncommitted")
    cluster.send("n1", "write", "z", "uncommitted")
    cluster.call(settle(cluster, "n2"), "write", "x", "new")
    cluster.call("n2", "write", "later", "new")
    return_to_n1(cluster)
    cluster.call("n1", "read", "x")


def figure_8(cluster):
    cluster.isolate("n1")
    cluster.send("n1", "write", "x", "first")
    cluster.await_leader("n2")
    cluster.isolate("n2")
    cluster.send("n2", "write", "y", "second")
    cluster.kill("n1", "n2")
    cluster.run(0.01)
    cluster.heal()
    cluster.start("n1")
    cluster.call(cluster.await_leader("n1"), "read", "x")
    cluster.kill("n1")
    cluster.start("n2")
    cluster.call(settle(cluster, "n2", "n3"), "read", "x")


def lose_response_to_forwarded_cas(cluster):
    cluster.cuts.add(("n1", "n3"))
    cluster.send("n3", "cas", "x", "old", "new")
    cluster.run(0.01)
    cluster.kill("n1")
    settle(cluster, "n2")


def deafen_leader(cluster):
    cluster.cuts |= {("n2", "n1"), ("n3", "n1")}
    cluster.send("n1", "write", "x", "new")
    cluster.call(settle(cluster, "n2"), "read", "x")


def heal_while_write_waits(cluster):
    write_to_isolated_leader(cluster)
    cluster.heal()
    cluster.run(0.3)
    cluster.call("n2", "read", "x")


def race_two_cas(cluster):
    cluster.send("n1", "cas", "x", "old", "first")
    cluster.call("n1", "cas", "x", "old", "second")


def restart_after_snapshot_under_load(cluster):
    keys = [f"key{n}" for n in range(12)]
    for key in keys:
        cluster.send("n1", "write", key, "new")
    cluster.run(0.3)
    cluster.kill(*ALL)
    cluster.start(*ALL)
    leader = settle(cluster, *ALL)
    for key in keys:
        cluster.call(leader, "read", key)


def let_lagging_follower_lead(cluster):
    cluster.kill("n1")
    cluster.call(settle(cluster, "n2"), "write", "x", "new")
    for n in range(12):
        cluster.call("n2", "write", f"key{n}", "new")
    cluster.start("n1")
    return_to_n1(cluster)
    cluster.call("n1", "read", "x")


def restart_former_leader(cluster):
    heal_while_write_waits(cluster)
    cluster.kill("n1")
    cluster.start("n1")


def reelect_leader_that_lost_quorum(cluster):
    cluster.kill("n2", "n3")
    cluster.until(lambda: not cluster.leads("n1"))
    cluster.run(0.4)
    cluster.start("n2", "n3")


SCHEDULES = {
    "ack-before-replication": write_to_isolated_leader,
    "buffered-log": kill_all_after_write,
    "cas-outside-log": race_two_cas,
    "commit-old-term": figure_8,
    "commit-past-verified": let_former_leader_lead_again,
    "deposed-leader-reads": read_at_isolated_leader,
    "follower-acks-early": kill_all_and_restart_followers,
    "follower-reads": read_at_follower_after_write,
    "forward-retried": lose_response_to_forwarded_cas,
    "leaderless-reads": read_at_isolated_follower,
    "lease-ignores-pause": read_at_resumed_leader,
    "lease-on-wall-clock": set_clock_back_at_isolated_leader,
    "minority-commit": write_to_isolated_leader,
    "minority-election": isolate_follower_and_heal,
    "new-leader-reads": read_at_new_leader,
    "no-fsync": lose_power_after_write,
    "no-truncation": let_former_leader_lead_again,
    "read-only-leader": reelect_leader_that_lost_quorum,
    "reply-by-index": heal_while_write_waits,
    "restart-drops-entry": kill_all_after_write,
    "restart-fails": restart_former_leader,
    "snapshot-ahead": restart_after_snapshot_under_load,
    "snapshot-not-loaded": let_lagging_follower_lead,
    "stale-term-accepted": write_at_resumed_leader,
    "term-not-stored": restart_all_with_late_return,
    "unknown-as-refused": deafen_leader,
    "vote-without-log-check": kill_leader_while_follower_lags,
}
