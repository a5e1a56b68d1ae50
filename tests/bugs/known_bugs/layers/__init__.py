"""The layers (kinds of test) that each planted bug is run against.

Each layer is a module with a function `look(row, budget)`, which searches for a failure until the
budget is spent. A layer must be imported after the bug is planted, so this module does not import
any layer.
"""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Layer:
    """One kind of test: a description, and the source files that its results depend on."""

    about: str
    files: tuple[str, ...]


_AROUND = (
    "tests/bugs/known_bugs/layers/nodes.py",
    "tests/verification/node_simulator",
    "tests/huffleraft/node/kv",
    "tests/support/small_limits.py",
    "jepsen_lite/targets/huffleraft/simulation/incarnation.py",
    "jepsen_lite/targets/huffleraft/simulation/loop.py",
    "jepsen_lite/targets/huffleraft/simulation/machine_clock.py",
    "jepsen_lite/targets/huffleraft/simulation/system.py",
)
LAYERS = {  # what notices soonest comes first
    "reigns": Layer(
        "all invariants, the monitor and progress after the faults stop, in short reigns",
        (
            "spec/proof/concrete.py",
            "spec/proof/protocol.py",
            "spec/proof/state.py",
            "tests/verification/monitor",
            "tests/bugs/known_bugs/layers/schedules.py",
            "tests/verification/properties",
            "huffleraft/scripts",
        ),
    ),
    "check_step": Layer(
        "the invariants of single steps, in schedules that Hypothesis generates",
        (
            "tests/bugs/known_bugs/layers/schedules.py",
            "tests/verification/properties",
            "huffleraft/scripts",
        ),
    ),
    "simulation": Layer(
        "all invariants, and progress after the faults stop, in the core simulator",
        (
            "tests/verification/core_simulator",
            "tests/verification/timeline.py",
            "huffleraft/scripts",
        ),
    ),
    "worlds": Layer(
        "the invariants between servers, in the small worlds of the state explorer",
        ("tests/verification/state_explorer", "huffleraft/scripts"),
    ),
    "schedules": Layer(
        "the invariants between servers, and progress after the faults stop, in generated"
        " schedules",
        ("tests/verification/properties", "huffleraft/scripts"),
    ),
    "history": Layer(
        "only the results that clients received, in simulations and generated schedules",
        (
            "tests/bugs/known_bugs/layers/schedules.py",
            "tests/verification/core_simulator",
            "tests/verification/timeline.py",
            "tests/verification/properties",
            "huffleraft/scripts",
        ),
    ),
    "monitor": Layer(
        "only that the run is a run of the proved protocol, in simulations and generated schedules",
        (
            "spec/proof/concrete.py",
            "spec/proof/protocol.py",
            "spec/proof/state.py",
            "tests/verification/monitor",
            "tests/bugs/known_bugs/layers/schedules.py",
            "tests/verification/core_simulator",
            "tests/verification/timeline.py",
            "tests/verification/properties",
            "huffleraft/scripts",
        ),
    ),
    "rules": Layer(
        "the core's unit tests and golden scripts", ("tests/huffleraft/core", "huffleraft/scripts")
    ),
    "alone": Layer(
        "one state machine against a reference model, on a database that crashes, fills up or is"
        " corrupted",
        _AROUND,
    ),
    "nodes": Layer(
        "the order of writes, clients' results and leaks, in whole simulated nodes with failing"
        " databases",
        _AROUND,
    ),
    "classes": Layer(
        "generated replicated classes, against a plain dict or a replica that never restarts",
        ("tests/huffleraft/node/classes", "tests/bugs/known_bugs/layers/rules.py"),
    ),
    "driver": Layer(
        "replicas on simulated hosts, and the tests of the driver's obligations and formats",
        ("tests/huffleraft/driver", "tests/bugs/known_bugs/layers/rules.py"),
    ),
}
ABOVE_CORE = ("alone", "nodes", "classes", "driver")
"""The layers that test the code outside the core."""
OF_CORE = tuple(name for name in LAYERS if name not in ABOVE_CORE)
SEARCHING = tuple(name for name in LAYERS if name != "rules")
"""The layers that check general invariants, and know nothing of the core's code."""
SEPARATE = tuple(name for name in SEARCHING if name != "reigns")
"""Those that count towards the two kills of a worst bug. `reigns` repeats the checks of others."""
