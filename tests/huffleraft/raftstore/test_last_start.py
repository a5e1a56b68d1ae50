"""The address that a node advertises at each start, given its options and its last start."""

import pytest

from huffleraft.raftstore.lifecycle.last_start import Start, StartOptions

HERE, THERE, NAME, ALL = "10.0.0.1:7201", "10.0.0.9:7201", "one.example:7201", "0.0.0.0:7201"


def next_start(options: StartOptions, last: Start | None, known: str) -> Start:
    """Return the record of the start that follows *last*."""
    address = options.address_after(last, known)
    return Start(
        listen=options.listen, listed=options.listed, known=known, address=address, learner=False
    )


def options(listen: str, listed: str = "", advertise: str = "") -> StartOptions:
    return StartOptions(
        listen=listen, listed=listed, advertise=advertise, learner=False, joins=False
    )


@pytest.mark.parametrize(
    "first, then, address",
    [
        # The options are unchanged.
        (options(HERE), options(HERE), HERE),
        (options(HERE, HERE), options(HERE, HERE), HERE),
        (options(HERE, NAME), options(HERE, NAME), NAME),
        (options(ALL, NAME), options(ALL, NAME), NAME),
        (options(HERE, advertise=NAME), options(HERE), NAME),
        (options(ALL, advertise=NAME), options(ALL), NAME),
        # The listen address has changed.
        (options(HERE), options(THERE), THERE),
        (options(HERE, HERE), options(THERE, HERE), THERE),
        (options(HERE, HERE), options(THERE), THERE),
        (options(HERE), options(THERE, HERE), THERE),
        (options(HERE, advertise=NAME), options(THERE), THERE),
        (options(HERE, NAME), options(THERE, NAME), NAME),
        (options(HERE, HERE), options(ALL, HERE), HERE),
        # The address in the bootstrap list has changed.
        (options(ALL, HERE), options(ALL, THERE), THERE),
        (options(HERE, HERE), options(THERE, NAME), NAME),
        (options(HERE), options(HERE, NAME), NAME),
        # An advertised address is given.
        (options(HERE, HERE), options(HERE, HERE, NAME), NAME),
        (options(HERE, HERE, NAME), options(HERE, HERE), NAME),
    ],
)
@pytest.mark.parametrize("is_recorded", [True, False])
def test_a_node_keeps_its_address_unless_its_options_change(
    first: StartOptions, then: StartOptions, address: str, is_recorded: bool
) -> None:
    """The result is the same whether or not the members have learned the address meanwhile."""
    known = first.listed or first.listen
    one = next_start(first, None, known)
    for _ in range(2):  # the address must also survive another start
        known = one.address if is_recorded else known
        one = next_start(then, one, known)
        assert one.address == address


@pytest.mark.parametrize(
    "listen, listed, known, address",
    [
        (HERE, "", HERE, HERE),
        (THERE, "", HERE, THERE),
        (HERE, NAME, NAME, NAME),
        (ALL, "", HERE, HERE),
        (ALL, THERE, HERE, THERE),
    ],
)
def test_without_a_record_of_the_last_start_the_command_line_decides(
    listen: str, listed: str, known: str, address: str
) -> None:
    assert options(listen, listed).address_after(None, known) == address


def test_an_address_that_the_members_have_recorded_since_the_last_start_wins() -> None:
    last = Start(listen=HERE, listed=HERE, known=HERE, address=HERE, learner=False)
    assert options(HERE, HERE).address_after(last, NAME) == NAME
