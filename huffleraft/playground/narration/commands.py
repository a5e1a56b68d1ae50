"""The sentence for a whole command: its main event first, and then the consequences."""

from __future__ import annotations

from huffleraft.core import Persisted, Timer, TimerExpired
from huffleraft.notation import render_event, render_id
from huffleraft.playground import words
from huffleraft.playground.action import Action
from huffleraft.playground.clients import Clients
from huffleraft.playground.cluster import WatchedCluster
from huffleraft.playground.narration.consequences import consequences
from huffleraft.playground.narration.events import describe
from huffleraft.playground.steps import Step, entries_of

_PREPARATIONS = (TimerExpired(Timer.STICKINESS), TimerExpired(Timer.LEASE))
"""Timers that a command lets expire on the way to the event that it is about."""


def sentence(action: Action, cluster: WatchedCluster, clients: Clients) -> str:
    """Explain *action*, given the cluster and its clients immediately afterwards."""
    parts = [_main(action, cluster), *consequences(action, cluster, clients)]
    word, *rest = action.command.split()
    if word == "repeat":
        parts.insert(0, "The network repeats an old message.")
    elif action.delivered is not None and action.delivered in cluster.network:
        parts.append("A copy of the message stays in the network.")
    if action.broken is not None:
        parts.append(f"{action.broken} halts: {cluster.halted[action.broken]}.")
    elif action.starts and rest[-2:-1] == ["crash"]:
        parts.append(f"{action.starts[0]} loses power during this step, and restarts.")
    return " ".join(parts)


def main_step(action: Action) -> Step | None:
    """Return the step that *action* is about, if any."""
    steps = [step for step in action.steps if step.node == action.actor] or action.steps
    important = (step for step in steps if step.event not in _PREPARATIONS)
    return next(important, steps[-1] if steps else None)


def _main(action: Action, cluster: WatchedCluster) -> str:
    step = main_step(action)
    match action.command.split():
        case ["cluster", *_]:
            return _cluster(cluster)
        case ["log", node, *_]:
            disk = cluster.nodes[node].disk
            log = " ".join(render_id(entry.id) for entry in entries_of(disk.log))
            return f"{node} starts in term {disk.vote.current_term} with the log {log} on its disk."
        case ["slow", *nodes]:
            return f"Writes on {words.listed(nodes)} now stay in flight until they are flushed."
        case ["fast", *nodes]:
            return f"Writes on {words.listed(nodes)} now finish at once."
        case ["wait", "1"]:
            return "1 ms passes."
        case ["wait", duration]:
            return f"{duration} ms pass."
        case ["cut" | "heal", *_]:
            return _links(action.command)
        case ["crash", node, *_]:
            return _crash(action, node, cluster)
        case ["restart", node]:
            return _restart(node, cluster)
        case ["save", node]:
            index = len(cluster.nodes[node].rows)
            return f"{node} saves its state machine, so a restart continues from index {index}."
        case ["append", node, _, to, *_]:
            what = f" a {words.noun(action.sent[0].message)}" if action.sent else " a request"
            return f"{node} sends {to}{what}."
        case ["inject", node, *_] if step:
            given = f"{node} is given a made-up event: {render_event(step.event, node)}."
            acts = step.effects or step.new != step.old
            return f"{given} {describe(step) if acts else 'It has no effects.'}"
        case ["show", *_]:
            return _leaders(cluster)
        case ["drop" | "deliver" | "delay" | "repeat", *_] if action.delivered is None:
            return _undelivered(action, cluster)
        case ["campaign", node, "at", "once"] if step and step.new != step.old:
            return f"{node} skips the pre-vote, and campaigns in term {step.new.current_term}."
        case ["campaign", node, "promised"] if step and action.steps[-1].new.vote != step.old.vote:
            term = action.steps[-1].new.current_term
            return f"{node} times out, wins the pre-vote, and campaigns in term {term}."
        case _:
            return _stepped(action, step)


def _stepped(action: Action, step: Step | None) -> str:
    if step is None:
        return f"{action.actor}'s disk has finished no write."
    if isinstance(step.event, Persisted):
        return _flush(action, step.node, step.event.write)
    return describe(step)


def _cluster(cluster: WatchedCluster) -> str:
    voters = [node for node in cluster.nodes if cluster.log_of(node).last_index]
    spares = [node for node in cluster.nodes if node not in voters]
    text = f"The cluster starts with {words.listed(voters)} in term 1, and has no leader yet."
    if spares:
        text += f" {words.listed(spares)} {'is' if len(spares) == 1 else 'are'} empty and can join."
    return text


def _leaders(cluster: WatchedCluster) -> str:
    leaders = [
        f"{leader.id} leads term {leader.current_term}, with commit index {leader.commit_index}."
        for leader, _ in cluster.state().leaders()
    ]
    return " ".join(leaders) or "No server is leader at this point."


def _links(command: str) -> str:
    word, *rest = command.split()
    if "->" in rest:
        link = f"The link from {rest[0]} to {rest[2]}"
        return (
            f"{link} works again." if word == "heal" else f"{link} is cut and loses its messages."
        )
    if word == "heal":
        return "All links work again."
    first, *others = [words.listed(side.split()) for side in " ".join(rest).split("|")]
    return f"The network splits: {first} cannot exchange messages with {', or with '.join(others)}."


def _undelivered(action: Action, cluster: WatchedCluster) -> str:
    packets = [action.packet] if action.packet else action.dropped
    if len(packets) != 1:
        return f"The network loses {words.counted(len(packets), 'message')}."
    (packet,) = packets
    what = f"{packet.source}'s {words.noun(packet.message)}"
    if action.command.startswith("delay"):
        return f"The network delays {what} on its way to {packet.to}."
    if (packet.source, packet.to) in cluster.cuts:
        return f"{what} does not reach {packet.to}, because the link is cut."
    if packet.to not in cluster.running:
        return f"{what} does not reach {packet.to}, because {packet.to} is down."
    return f"The network loses {what} on its way to {packet.to}."


def _flush(action: Action, node: str, last: int) -> str:
    done = [write for write in action.unfinished[node] if write.write <= last]
    stored = "; ".join(map(words.write, done))
    if len(done) > 3:
        stored = words.counted(len(done), "write")
    text = f"{node}'s disk has now stored {stored}."
    new = {id(send.message) for step in action.steps for send in step.sends}
    released = [packet for packet in action.sent if id(packet.message) not in new]
    if len(released) == 1:
        return f"{text} Its {words.noun(released[0].message)} can therefore go to {released[0].to}."
    if released:
        return f"{text} The {len(released)} messages that waited for this can therefore leave."
    return text


def _crash(action: Action, node: str, cluster: WatchedCluster) -> str:
    survived = int(action.command.split()[2]) if len(action.command.split()) > 2 else 0
    lost = action.unfinished[node][survived:]
    text = f"{node} crashes, and keeps only what is on its disk."
    if not lost:
        return text
    what = "; ".join(words.write(write) for write in lost[:3]) + ("; and more" if lost[3:] else "")
    term = cluster.nodes[node].disk.vote.current_term
    later = any(write.vote and write.vote.current_term > term for write in lost)
    back = f" It is back in term {term}." if later else ""
    return f"{text} It loses what it was still writing: {what}.{back}"


def _restart(node: str, cluster: WatchedCluster) -> str:
    server = cluster.nodes[node].server
    if server is None:
        return f"{node} tries to restart."
    vote = server.vote.voted_for
    voted = f"its vote for {'itself' if vote == node else vote}" if vote else "no vote"
    log = f"a log up to {render_id(server.log.last_id)}" if server.log.last_index else "no entries"
    return f"{node} restarts with what its disk has: term {server.current_term}, {voted} and {log}."
