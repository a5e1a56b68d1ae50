"""The rule of recovery: whether a target works as it did before its faults.

docs/jepsen-lite/recovery.md states the rule. From the moment of healing, the system has
`recovery_seconds` to work as before. If it does not, the verdict is unknown. Under `--thorough` it
gets a second wait, and is a finding if it is still broken after that.

The rule applies to every `Target`. A run of huffleraft's own workload, `mixed`, does not use it.
That run waits in `RaftSystem.recover`, and is judged by the check `progress`.

## Theory of operation

Observing and deciding are separate, as in the Raft core:

    waits, final reads, further clusters -> Observations -> decide -> Decision -> ending.json

The code in `waits/`, `workers/` and `clusters/` takes time and talks to the nodes. It returns
frozen `observations`, and never writes to the ending. `decision.decide` is a pure function of those
observations. It also accepts an incomplete set of them, so a run can save its ending at any stage,
and a wait can ask what is already known in order to be shorter.

A gate cannot leave everything to `decide`, because it must know whether to wait again and whether
the faults go on. It therefore calls the pure functions of `diagnosis` and `judgement` as it goes.

A run observes these things, in this order:

1. Under load, a gate after each fault and one at the end wait for the system to work.
2. Without load, the run waits for the nodes to be ready.
3. The final reads fetch the state of every node.
4. Once the nodes have stopped, the journal of faults shows whether a failover was lost.
5. If errors or refusals matter to the verdict, a control cluster shows whether they are by design.
6. If a failure can have harmless causes, a repetition shows whether it happens again.

A stored run can be checked again without this package, so the last step is elsewhere:
`jepsen_lite.run_checks.recovery` words the ending as a verdict. That module also has
`may_be_finding`, the only definition of when a failure to recover can be a finding. As with any
check, `run_checks.checks.with_doubts` then makes a finding unknown if the test itself may have
caused it, for example by tracing the nodes. A node that does not start after a power loss is the
subject of another rule, `check_return`.

## Terms

- A *problem* is something that a wait found missing, with the `State` that it would imply.
- A *shortfall* is a share of failed or refused requests that is higher than before the faults.
- A *doubt* is a shortfall that proves no failure. It narrows a pass, or prevents one if it lasts.
- A *suspicion* is a failure that outlasted both waits, but can have harmless causes.
- A *control cluster* (`Control`) is a new cluster that gets the same load and no faults.
- A *repetition* is a new cluster that gets the same faults. Its folder is named `confirmation`.

## Order of reading

1. `problem`, `settings` and `observations`: the values.
2. `diagnosis`: the problem that one wait has found. `judgement`: what all waits at a gate mean,
   and whether the faults go on.
3. `decision`: what all observations mean for the run. `ending` stores that, and `cause` explains it
   with the help of `logs`.
4. `further_clusters`: when a control cluster or a repetition is worth its time. `shortcuts`: the
   same for the waits without load.
5. `component`: the stages of a run, each of which adds one observation.
6. `waits/`: what is awaited, and for how long. `workers/` does the same for jobs.
7. `statistics/`: the thresholds that separate failures from chance.
8. `clusters/`: how a control cluster and a repetition are run.
"""
