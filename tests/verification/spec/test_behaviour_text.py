"""A behaviour is told in the notation of our logs, any other by what changes."""

from pathlib import Path

from huffleraft.spec import draw, tell
from huffleraft.spec.report import Action, State
from huffleraft.spec.tlc_output import parse_state
from huffleraft.spec.values import Function, parse

OUTPUT = Path(__file__).parent / "tlc_output"


def recorded() -> list[State]:
    """States as TLC printed them, each behind the action that led there."""
    states = []
    for block in (OUTPUT / "behaviour.txt").read_text().split("\n\n"):
        done, text = block.split("\n", 1)
        name, arguments = done.split(" ", 1)
        values = parse(arguments)
        assert isinstance(values, tuple)
        state = parse_state(text)
        states.append(State(state.variables, state.text, Action(name, values)))
    return states


def test_an_election_is_told_as_in_a_log() -> None:
    assert "\n".join(tell(recorded())) + "\n" == (OUTPUT / "behaviour_told.txt").read_text()


def test_what_is_no_cluster_is_told_by_what_changes() -> None:
    def state(count: int, seen: frozenset[int]) -> State:
        variables = Function({"count": Function({"s1": count, "s2": 0}), "seen": seen})
        return State(variables, "", Action("Count", ("s1", 1)))

    told = list(tell([state(0, frozenset({1})), state(1, frozenset({2}))]))
    assert told[-4:] == [
        "  2  Count(s1, 1)",
        "       count s1  0 > 1",
        "       seen  - 1",
        "       seen  + 2",
    ]


def test_an_election_is_drawn() -> None:
    assert "\n".join(draw(recorded())) + "\n" == (OUTPUT / "behaviour_drawn.txt").read_text()
    assert not list(draw([State(Function({"count": 1}), "")] * 2))
