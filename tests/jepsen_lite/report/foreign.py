"""Synthetic run folders of a system other than huffleraft."""

from __future__ import annotations

import json
from pathlib import Path
from random import Random

import msgspec

from jepsen_lite.nemeses.effects import FaultEffect
from jepsen_lite.nemeses.faults import PowerLoss
from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.outcome.verdict import Check, Finding, Verdict

SECOND = 1_000_000_000


class Run:
    """A run that a test describes step by step, and then writes to a folder. Times are seconds."""

    def __init__(self, **settings):
        self.settings = {
            "target": "redis",
            "version": "7.0.15",
            "workload": "set",
            "model": "set",
            "seed": 7,
            "nodes": 3,
            "repeat": "jepsen-lite run --target redis --seed 7",
            **settings,
        }
        self.events, self.faults, self.leaders = [], [], []

    def operation(self, process, f, value, at, *, took=0.002, result=None, node="n1", **completion):
        """Add an operation, and return its invocation. `lines` turns that into a line number."""
        invoke = {"process": process, "type": "invoke", "f": f, "value": value, "node": node}
        invoke["time"] = int(at * SECOND)
        done = {"type": "ok", "time": int((at + took) * SECOND), **completion}
        self.events += [invoke, invoke | {"value": value if result is None else result} | done]
        return invoke

    def fault(self, kind, target, begin, end, *, track="network", did_bite=True):
        """Add a cut, or a kill if *track* is `processes`."""
        is_kill = track == "processes"
        effect = FaultEffect(gone={target: -9}) if is_kill else FaultEffect(bytes_held=1234)
        self.faults.append(
            FaultRecord(
                id=len(self.faults) + 1,
                kind=kind,
                track=track,
                target=(target,),
                nodes=(target,) if is_kill else (),
                links=() if is_kill else ((target, "clients"),),
                begin_ns=int(begin * SECOND),
                end_ns=None if end is None else int(end * SECOND),
                undo="",
                bit=effect if did_bite else FaultEffect(),
                did_bite=did_bite,
            )
        )

    def inject(self, kind, fault, begin, end, **effect):
        """Add a *fault* of the disks or the clocks, and return its ID."""
        nodes = fault.stopped_nodes
        times = {"begin_ns": int(begin * SECOND), "end_ns": int(end * SECOND)}
        number, bit = len(self.faults) + 1, FaultEffect(**effect)
        record = FaultRecord(
            number, kind, "processes", nodes, nodes, (), undo="", bit=bit, did_bite=True, **times
        )
        self.faults.append(msgspec.structs.replace(record, fault=fault))
        return number

    def power_loss(self, at, **losses):
        """Cut the power of the nodes in *losses*, after holding their syncs for 0.4 s."""
        effect = {"off_ns": int(at * SECOND), "losses": losses, "gone": dict.fromkeys(losses, -9)}
        return self.inject("power-loss", PowerLoss(tuple(losses)), at - 0.4, at + 0.2, **effect)

    def leader(self, node, at):
        """Record that the target named *node* as its leader."""
        self.leaders.append({"time": int(at * SECOND), "leader": node})

    def lines(self, *invocations):
        """Return the line numbers that *invocations* have in the history."""
        self.events.sort(key=lambda one: one["time"])
        numbers = {id(one): line for line, one in enumerate(self.events, 1)}
        return tuple(numbers[id(one)] for one in invocations)

    def write(self, folder: Path, *checks: Check, **results) -> Path:
        """Write the run and the results of *checks* to *folder*."""
        folder.mkdir(parents=True, exist_ok=True)
        self.lines()
        files = {"history": self.events, "faults": self.faults, "leaders": self.leaders}
        for name, lines in files.items():
            text = "".join(json.dumps(msgspec.to_builtins(one)) + "\n" for one in lines)
            (folder / f"{name}.jsonl").write_text(text)
        settings = (f"{name} = {json.dumps(value)}\n" for name, value in self.settings.items())
        (folder / "run.toml").write_text("".join(settings))
        results["valid"] = Verdict.worst(one.valid for one in checks).to_json()
        results["checks"] = {one.name: one.to_json() for one in checks}
        (folder / "results.json").write_text(json.dumps(results))
        return folder


def failed(*findings: Finding) -> Check:
    """Return a check that failed with *findings*."""
    return Check("set", Verdict.FALSE, "The set is wrong.", findings=findings)


def lost_and_stale(folder: Path, **results) -> Path:
    """Write a run that loses a write during a cut, and has a stale read during a kill."""
    run = Run()
    run.leader("n1", 0)
    run.leader("n2", 3)
    run.fault("isolate", "n1", 2, 5)
    run.fault("kill", "n3", 7, 8, track="processes")
    run.fault("halves", "n2", 12, 13, did_bite=False)
    lost = run.operation(0, "add", 17, 4)
    added = run.operation(1, "add", 18, 6, node="n2")
    stale = run.operation(2, "read", None, 7.5, result=[], node="n1")
    final = run.operation(1, "read", None, 10, result=[18], node="n2", final=True)
    findings = (
        Finding("lost", "69 acknowledged writes were lost.", run.lines(lost, final), ("Why.",)),
        Finding("stale", "1 read was stale.", run.lines(added, stale)),
    )
    return run.write(folder, failed(*findings), **results)


def crowded(folder: Path, seed: int) -> Path:
    """Write a run whose labels compete for space: long names, 9 nodes and many short faults."""
    rng = Random(seed)
    stems = (
        "n",
        "postgres-replica-in-a-rack-far-away-",
        "\u8282\u70b9" * 9,
        "W" * 14,
        "\U0001f525",
    )
    nodes = [f"{rng.choice(stems)}{number}" for number in range(9)]
    length = rng.choice((0.05, 3, 60, 3600))
    run = Run(model="list-append", workload="list-append", nodes=9, clients=rng.choice((0, 9)))
    for at in sorted(rng.uniform(0, length) for _ in range(rng.choice((3, 15, 60)))):
        kind = rng.choice(("kill", "isolate-leader", "a-kind-of-fault-" * 5))
        end = rng.choice((at, at + length / 300, at + length / 20))
        run.fault(kind, rng.choice(nodes), at, end, track=rng.choice(("network", "processes")))
        run.leader(rng.choice(nodes), at)
    run.fault("a-fault-at-the-very-end", nodes[0], length, None)
    operations = []
    for process in range(12):
        steps = [["append", rng.choice((1, "k" * 70)), process]] * rng.randint(1, 10)
        steps.append(["r", 1, None])
        result = [*steps[:-1], ["r", 1, list(range(rng.choice((1, 500))))]]
        at, took = rng.uniform(0, length), rng.choice((0, 1e-6, length / 5))
        ending = {"result": result} if process % 4 else {"type": "info", "error": "timeout " * 30}
        node = rng.choice(nodes)
        operations.append(run.operation(process, "txn", steps, at, took=took, node=node, **ending))
    lines = run.lines(*rng.sample(operations, rng.randint(2, 12)))
    labels = ("ww", "rw on key " + "k" * 70)
    cycle = tuple((lines[at - 1], line, rng.choice(labels)) for at, line in enumerate(lines))
    findings = (
        Finding("G2", "A cycle.", lines, ("Why.",), cycle),
        Finding("lost", "Lost.", lines[:2]),
    )
    return run.write(folder, failed(*findings))
