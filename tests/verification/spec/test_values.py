"""What TLC prints is read as values of Python."""

import pytest

from huffleraft.spec.values import Function, Value, ValueUnreadableError, parse, written

READ: list[tuple[str, Value]] = [
    ("7", 7),
    ("-7", -7),
    ("TRUE", True),
    ('"a \\"quoted\\" word"', 'a "quoted" word'),
    ("s1", "s1"),
    ("<<>>", ()),
    ("{}", frozenset()),
    ("2..4", frozenset({2, 3, 4})),
    ("<<1, {s1, s2}, <<>>>>", (1, frozenset({"s1", "s2"}), ())),
    ("[term |-> 1, log |-> << >>]", Function({"term": 1, "log": ()})),
    ("(s1 :> 0 @@ s2 :> [a |-> 1])", Function({"s1": 0, "s2": Function({"a": 1})})),
    ("<< 1,\n   [ a |->\n         2 ] >>", (1, Function({"a": 2}))),
]


@pytest.mark.parametrize("text,value", READ, ids=[text for text, _ in READ])
def test_a_value_is_read(text: str, value: Value) -> None:
    assert parse(text) == value
    assert type(parse(text)) is type(value)


@pytest.mark.parametrize("text", ["", "<<1, 2", "{1 2}", "[a -> 1]", "1 2", "(s1 :> )", "?"])
def test_what_is_no_value_is_refused(text: str) -> None:
    with pytest.raises(ValueUnreadableError, match="expected"):
        parse(text)


def test_a_function_is_an_element_like_any_other() -> None:
    one, same = parse("[a |-> 1, b |-> 2]"), parse("[b |-> 2, a |-> 1]")

    assert one == same
    assert {one, same} == {one}
    assert one != parse("[a |-> 1, b |-> 3]")


@pytest.mark.parametrize("value", [value for text, value in READ if '"' not in text])
def test_what_is_written_is_read_back(value: Value) -> None:
    assert parse(written(value)) == value
