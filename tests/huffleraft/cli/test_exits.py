"""Every kind of failure has one exit code, which the help lists."""

import inspect
import re

import pytest

from huffleraft import errors
from huffleraft.cli.common import exits
from huffleraft.core import HaltCause
from huffleraft.errors.exits import Exit, Restart
from huffleraft.node.runtime.halts import halt_error
from huffleraft.shipped import DOCS
from huffleraft.system.standard_streams import exit_codes_text

ERRORS = [
    error
    for _, error in inspect.getmembers(errors, inspect.isclass)
    if issubclass(error, errors.HuffleraftError)
]


@pytest.mark.long
@pytest.mark.parametrize("error", ERRORS)
def test_the_exit_code_of_every_error_is_in_the_help(error: type[errors.HuffleraftError]) -> None:
    assert error.exit_code in exits.EXIT_CODES
    assert f"{error.exit_code:>3}  " in exit_codes_text(exits.EXIT_CODES)


def test_each_error_takes_its_code_from_a_row_and_each_row_has_an_error() -> None:
    assert [error.exit_code for error in ERRORS] == [error.exits_as.code for error in ERRORS]
    assert {error.exits_as for error in ERRORS} == set(Exit) - {Exit.USAGE}


@pytest.mark.parametrize("cause", HaltCause)
def test_a_halt_has_the_advice_of_its_row_and_a_mark_if_it_must_last(cause: HaltCause) -> None:
    error = halt_error(cause, "n1", "a reason")
    row = error.exits_as
    codes = {HaltCause.WRONG_CLUSTER: 13, HaltCause.ENTRIES_LOST: 24, HaltCause.CONTRADICTION: 26}

    assert error.exit_code == codes.get(cause, 20)
    advice = row.advice.format(node_id="n1").replace("docs/", f"{DOCS}/")
    assert str(error).lower().endswith(advice.lower())
    assert (row.restart is Restart.NEVER and row.mark is not None) == (cause in codes)


def test_no_advice_destroys_data() -> None:
    destructive = re.compile(r"(?i)delete|wipe|erase|empty (the|it)|\brm ")
    assert not [row for row in Exit if destructive.search(row.advice)]
    assert not destructive.search(str(errors.MemberRemoved("n1")))


def test_a_group_of_expected_errors_is_reported_as_its_first_error() -> None:
    error = errors.PortInUse("127.0.0.1:1")

    assert exits.find_expected_error(ExceptionGroup("", [ExceptionGroup("", [error])])) is error
    assert exits.find_expected_error(error) is error


def test_an_internal_error_is_not_hidden_by_an_expected_one() -> None:
    group = ExceptionGroup("", [errors.PortInUse("127.0.0.1:1"), KeyError("ours")])

    assert exits.find_expected_error(group) is None
    assert exits.find_expected_error(KeyError("ours")) is None
