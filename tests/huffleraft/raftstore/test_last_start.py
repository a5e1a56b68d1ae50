"""Where a node is reached, start after start, if it is not told."""

import pytest

from huffleraft.raftstore.lifecycle.last_start import Start, StartOptions

HERE, THERE, NAME, ALL = "10.0.0.1:7201", "10.0.0.9:7201", "one.example:7201", "0.0.0.0:7201"


def reached(options: StartOptions, last: Start | None, known: str) -> Start:
    """The start that follows on *last*."""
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
        # The same again.
        (options(HERE), options(HERE), HERE),
        (options(HERE, HERE), options(HERE, HERE), HERE),
        (options(HERE, NAME), options(HERE, NAME), NAME),
        (options(ALL, NAME), options(ALL, NAME), NAME),
        (options(HERE, advertise=NAME), options(HERE), NAME),
        (options(ALL, advertise=NAME), options(ALL), NAME),
        # It listens elsewhere.
        (options(HERE), options(THERE), THERE),
        (options(HERE, HERE), options(THERE, HERE), THERE),
        (options(HERE, HERE), options(THERE), THERE),
        (options(HERE), options(THERE, HERE), THERE),
        (options(HERE, advertise=NAME), options(THERE), THERE),
        (options(HERE, NAME), options(THERE, NAME), NAME),
        (options(HERE, HERE), options(ALL, HERE), HERE),
        # The list has it elsewhere.
        (options(ALL, HERE), options(ALL, THERE), THERE),
        (options(HERE, HERE), options(THERE, NAME), NAME),
        (options(HERE), options(HERE, NAME), NAME),
        # It is options.
        (options(HERE, HERE), options(HERE, HERE, NAME), NAME),
        (options(HERE, HERE, NAME), options(HERE, HERE), NAME),
    ],
)
@pytest.mark.parametrize("heard", [True, False])
def test_a_node_stays_where_it_was_unless_it_is_told_something_new(
    first: StartOptions, then: StartOptions, address: str, heard: bool
) -> None:
    """Whether or not the members have *heard* meanwhile where it is."""
    known = first.listed or first.listen
    one = reached(first, None, known)
    for _ in range(2):  # and once more, after that
        known = one.address if heard else known
        one = reached(then, one, known)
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
def test_a_directory_that_tells_of_no_start_is_taken_by_its_command_line(
    listen: str, listed: str, known: str, address: str
) -> None:
    assert options(listen, listed).address_after(None, known) == address


def test_what_somebody_else_told_the_members_since_counts() -> None:
    last = Start(listen=HERE, listed=HERE, known=HERE, address=HERE, learner=False)
    assert options(HERE, HERE).address_after(last, NAME) == NAME
