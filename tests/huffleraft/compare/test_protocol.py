"""The lines of the protocol, their schema, and the page that describes them."""

import json
import re
import subprocess
import zlib
from dataclasses import replace

import pytest

from huffleraft.compare.protocol import VERSION, first_difference, parse_answer, schema
from huffleraft.core import (
    ORIGIN,
    AppendEntriesResponse,
    Apply,
    Configuration,
    ConfigurationChanged,
    Effect,
    Entry,
    Halt,
    HaltCause,
    Limits,
    Persist,
    Send,
)
from huffleraft.core.identities import ClusterIdentity, Identities
from huffleraft.scripts.json_forms import form_of
from tests.huffleraft.compare.page import PAGE, expected_page
from tests.huffleraft.compare.programs import ADAPTER

REJECTION = Send("n1", AppendEntriesResponse("n2", 1, ORIGIN, False, 0, ORIGIN))
IDENTIFIED = replace(Configuration(("n1",)), identities=Identities(ClusterIdentity(7, 2)))


def rejection(**more):
    message = {"type": "AppendEntriesResponse", "source": "n2", "term": 1, **more}
    return {"type": "Send", "to": "n1", "message": message}


def applied(**payload):
    return {"type": "Apply", "entries": [{"term": 1, "index": 2, **payload}]}


@pytest.mark.parametrize(
    "ours, theirs",
    [
        (REJECTION, rejection(conflict={})),
        (REJECTION, rejection(conflict={"type": "EntryId"}, match=None) | {"after": 0, "ref": 0}),
        (Apply((Entry(1, 2, None),)), applied()),
        (Apply((Entry(1, 2, b""),)), applied(payload={"type": "Command"})),
        (Apply((Entry(1, 2, b"\xfb\xff"),)), applied(payload={"type": "Command", "value": "+/8="})),
        (Halt("in our words", HaltCause.STOPPED), {"type": "Halt", "cause": "stopped"}),
    ],
)
def test_an_answer_may_be_written_as_an_ordinary_encoder_does(ours, theirs):
    assert first_difference((ours,), [theirs]) is None


@pytest.mark.parametrize(
    "ours, theirs, sentence",
    [
        (REJECTION, rejection(), ".message.conflict is {} in the core, and absent in the port"),
        (REJECTION, rejection(conflict={}, match=-1), ".message.match is 0 in the core, and -1"),
        (REJECTION, rejection(success=0), ".message.success of the port is 0, but must be of"),
        (Apply((Entry(1, 2, b""),)), applied(), '.entries[0].payload is {"type": "Command"} in'),
        (Apply(()), applied(payload={"type": "Command", "value": "-_8="}), ".entries[0].payload.v"),
        (Persist(1), {"write": 1}, ".type of the port is null, but must be one of Persist, Send"),
        (Persist(1), {"type": "ReadReady"}, '.type is "Persist" in the core, and "ReadReady"'),
        (Persist(1), None, " of the port is null, but must be an object"),
        (Halt("", HaltCause.STOPPED), {"type": "Halt", "cause": "contradiction"}, ".cause is"),
        (
            ConfigurationChanged(IDENTIFIED),
            {"type": "ConfigurationChanged", "configuration": {"voters": ["n1"], "level": 1}},
            ".configuration.identities is",
        ),
    ],
)
def test_the_first_field_that_differs_is_named(ours, theirs, sentence):
    assert first_difference((ours,), [theirs]).startswith(f"effects[0]{sentence}")


def test_a_missing_and_an_extra_effect_are_differences():
    assert first_difference((Persist(1),), []).endswith("and absent in the port")
    assert first_difference((), [applied()]).startswith("effects[0] is absent in the core")


@pytest.mark.parametrize("line", [b"{}\n", b'{"effects": null}\r\n', b'{"effects": []}'])
def test_an_answer_without_effects_has_several_forms(line):
    assert parse_answer(line) == []


@pytest.mark.parametrize(
    "line", [b"", b"\n", b"[]", b"\xff", b"[" * 10**5, b'{"effects": 0}', b'{"Effects": []}']
)
def test_other_lines_are_not_answers(line):
    assert parse_answer(line) is None


def test_the_version_rises_with_each_change_of_the_schema():
    text = json.dumps(schema(), sort_keys=True)
    without_prose = re.sub(r'"description": "(\\.|[^"])*"', "", text)

    assert (VERSION, zlib.crc32(without_prose.encode())) == (1, 1175849847)


def test_the_page_has_the_tables_of_the_schema():
    assert PAGE.read_text("utf-8") == expected_page(), "run python -m tests.huffleraft.compare.page"


def test_the_core_gives_the_answers_that_the_page_shows():
    page, limits = PAGE.read_text("utf-8"), json.dumps(form_of(Limits).encode(Limits()))
    requests = "".join(re.findall(r"(?m)^> (.*\n)", page))
    requests = requests.replace('{"entries_per_append": 1, ...}', limits)

    done = subprocess.run(ADAPTER, input=requests.encode(), capture_output=True, check=True)

    form = form_of(tuple[Effect, ...])
    shown = [form.decode(parse_answer(line)) for line in re.findall(r"(?m)^< (.*)", page)]
    answers = zip(shown, map(parse_answer, done.stdout.splitlines()), strict=True)
    assert [first_difference(*pair) for pair in answers] == [None] * 3
