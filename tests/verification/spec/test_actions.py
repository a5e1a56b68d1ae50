"""Every action that a step can choose notes that it was taken."""

import re
from pathlib import Path

from huffleraft.spec.actions import choosable, instrumented
from huffleraft.spec.specification import Specification

COUNTERS = Specification(Path(__file__).parent / "counters")


def test_actions_are_noted_where_they_are_chosen() -> None:
    modules = COUNTERS.modules()
    copy = instrumented(modules, "Bound")

    assert '(Forget(i) /\\ Taken("Forget", <<i>>))' in copy["MCCounters"]
    assert '(Count(i, by) /\\ Taken("Count", <<i, by>>))' in copy["MCCounters"]
    assert "Taken(" not in copy["Counters"]  # whose Next this model does not use
    assert "EXTENDS Taken, Naturals" in copy["Counters"]
    assert choosable(modules, ["Next"]) == {"Count", "Forget"}


def test_the_copy_differs_in_its_notes_alone_and_no_line_moves() -> None:
    modules = COUNTERS.modules()

    for name, text in instrumented(modules, "Bound").items():
        if name in modules:
            plain = re.sub(r'\((\w+\([^()]*\)) /\\ Taken\("\w+", <<[^<>]*>>\)\)', r"\1", text)
            assert plain.replace("EXTENDS Taken, ", "EXTENDS ") == modules[name]


def test_what_a_comment_or_a_text_says_is_no_action() -> None:
    module = (
        "---- MODULE M ----\nEXTENDS Naturals\nVARIABLE x\n"
        "\\* Next == Old(1)\n(* x' = 2 *)\n"
        "Step(a) == x' = a\n"
        'Tick == x\' = 0 /\\ "Step(1)" /= ""\n'
        "Next == Tick \\/ Step(2) \\* or Step(3)\n"
        "Same == x'\nWide == (Next /\\ x' = Same)\n"
        "Always == [][x' > x]_x\nSpec == x = 0 /\\ [][Next]_x\n====\n"
    )

    assert choosable({"M": module}, ["Next"]) == {"Step", "Tick"}
    assert choosable({"M": module}, ["Wide"]) == {"Step", "Tick"}
    (line,) = (
        one
        for one in instrumented({"M": module}, "Next")["M"].splitlines()
        if one.startswith("Next")
    )
    assert line == (
        'Next == (Tick /\\ Taken("Tick", <<>>)) \\/ (Step(2) /\\ Taken("Step", <<2>>)) '
        "\\* or Step(3)"
    )
