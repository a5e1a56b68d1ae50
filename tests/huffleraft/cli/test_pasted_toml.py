"""A configuration that was pasted from a web page gets an error that names the odd character."""

import pytest
from click.testing import CliRunner

from huffleraft.cli import app


@pytest.mark.parametrize(
    "line, ending",
    [
        ('id =\N{NO-BREAK SPACE}"n1"', "which is U+00A0 NO-BREAK SPACE"),
        ('id\N{NO-BREAK SPACE}= "n1"', "which is U+00A0 NO-BREAK SPACE"),
        ('id = "n1"\N{NO-BREAK SPACE}', "which is U+00A0 NO-BREAK SPACE"),
        ("id = \N{LEFT DOUBLE QUOTATION MARK}n1", "U+201C LEFT DOUBLE QUOTATION MARK"),
        ("id = n1", "column 6)"),
        ("id =", "column 5)"),
    ],
    ids=ascii,
)
def test_an_error_at_an_unusual_character_names_it(tmp_path, line, ending):
    path = tmp_path / "node.toml"
    path.write_text(f"# \N{LINE SEPARATOR} a comment\r\n{line}\r\n", "utf-8")

    result = CliRunner().invoke(app, ["config", "check", "--config", str(path)])

    assert result.exit_code == 16
    assert result.output.strip().endswith(ending)
