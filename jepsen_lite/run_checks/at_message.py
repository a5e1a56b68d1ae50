"""Say which fault, at which message, broke which promise."""

from __future__ import annotations

from jepsen_lite.machine.proxy.links import CLIENTS
from jepsen_lite.nemeses.messages.parts import FOLLOWER, LEADER
from jepsen_lite.nemeses.messages.record import Action, Trial


def describe_trial(trial: Trial) -> str:
    """Return a phrase such as "the PUT from n1 to n2 was held for 3 s during write"."""
    arrow = trial.arrows[trial.at]
    sender, receiver = _name(trial, arrow.source), _name(trial, arrow.target)
    message, seconds = _message(trial), f"{round(trial.seconds, 2):g} s"
    match trial.action:
        case Action.KILL_SENDER:
            fault = f"{sender} was killed before {message} could reach {receiver}"
        case Action.KILL_RECEIVER:
            fault = f"{receiver} was killed just before receiving {message} from {sender}"
        case Action.RESET:
            fault = f"{message} from {sender} to {receiver} was lost in a connection reset"
        case _:
            fault = f"{message} from {sender} to {receiver} was held for {seconds}"
    return f"{fault} during {trial.point.operation}"


def with_cause(finding: str, trial: Trial) -> str:
    """Return the sentence *finding*, with the fault of *trial* before it."""
    return f"After {describe_trial(trial)}: {finding}"


def trial_json(trial: Trial, confirmed: bool | None) -> dict[str, object]:
    """Return the `at_message` object of `results.json`."""
    arrow = trial.arrows[trial.at]
    return {
        "operation": trial.point.operation,
        "action": trial.action.value,
        "message": arrow.label,
        "sender": arrow.source,
        "receiver": arrow.target,
        "confirmed": confirmed,
    }


def _name(trial: Trial, node: str) -> str:
    """Name *node*. A report adds its role, if the target has roles."""
    if node == CLIENTS:
        return "the client"
    part = trial.parts.get(node)
    return f"the {part} {node}" if part in {LEADER, FOLLOWER} else node


def _message(trial: Trial) -> str:
    arrow = trial.arrows[trial.at]
    if trial.arrows.count(arrow) > 1:
        return f"the {_ordinal(trial.arrows[: trial.at + 1].count(arrow))} {arrow.label}"
    return f"the {arrow.label}"


def _ordinal(number: int) -> str:
    endings = {} if 11 <= number % 100 <= 13 else {1: "st", 2: "nd", 3: "rd"}
    return f"{number}{endings.get(number % 10, 'th')}"
