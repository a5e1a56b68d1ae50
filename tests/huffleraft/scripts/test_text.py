"""The structure of a script: its opening comment, blocks, captions and output."""

import pytest

from huffleraft.scripts import ScriptError, parse_script, run_script
from huffleraft.scripts.text import MAX_SCRIPT

GOLDEN = """\
# Two lines
# of a comment.

cluster n1
---

# A comment on its own.

# n1 is the only voter,
# so it wins.
elect n1
show
---
n1 t2 LEADER         log 1:1 2:2  commit 2  applied 2
"""


def test_commands_have_line_numbers_and_captions():
    script = parse_script(GOLDEN)

    assert script.head == "# Two lines\n# of a comment."
    assert [(one.number, one.text, one.caption) for one in script.commands] == [
        (4, "cluster n1", None),
        (11, "elect n1", "n1 is the only voter, so it wins."),
        (12, "show", None),
    ]
    assert script.lines[:2] == ["cluster n1", "# A comment on its own."]


@pytest.mark.parametrize(
    "text",
    [
        GOLDEN,
        "\ufeff" + GOLDEN.replace("\n", "\r\n"),
        "\n" + GOLDEN.replace("\n\n", "\n \n\t\n"),
        "".join(f"  {line}\n" for line in GOLDEN.splitlines()),
        GOLDEN.replace("comment.\n\ncluster", "comment.\ncluster"),
        GOLDEN.replace("LEADER", "out of date"),
        GOLDEN.partition("---\nn1 t2")[0],
    ],
    ids=["same", "windows", "blank", "indented", "no-gap", "stale", "no-output"],
)
def test_running_a_script_keeps_its_comments_and_writes_its_output(text):
    assert run_script(text) == GOLDEN


@pytest.mark.parametrize(
    "text,message",
    [
        ("", "must begin with a comment"),
        ("cluster n1\n", "must begin with a comment"),
        ("#" * (MAX_SCRIPT + 1), "longer than 1,000,000 characters"),
        ("# A.\n\nelect n1\n", "line 3: the first command must be 'cluster'"),
        (GOLDEN + "\njump n1\n", "line 16: 'jump' is not a command; the commands are append, "),
    ],
    ids=["empty", "no-comment", "long", "no-cluster", "unknown"],
)
def test_an_invalid_script_is_refused(text, message):
    with pytest.raises(ScriptError, match=message):
        run_script(text)
