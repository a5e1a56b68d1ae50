import pytest

from jepsen_lite import TargetError
from jepsen_lite.machine.clocks.library import find_library
from jepsen_lite.machine.clocks.node_clocks import open_clocks


@pytest.fixture
def libfaketime():
    try:
        return find_library()
    except TargetError as error:
        pytest.skip(str(error))


@pytest.fixture
def clocks(libfaketime):
    with open_clocks() as opened:
        yield opened
