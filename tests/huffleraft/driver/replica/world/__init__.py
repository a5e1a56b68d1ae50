"""The simulated world in which every cluster of `Replica`s runs. See README.md.

`world` has the time, the network and the observer, and `conditions` its delays and losses. `host`
runs a replica on a `machine`, with its snapshots in one of the kinds of `files`. `results` and
`promises` check what only a host can see. A search or a scene only decides what happens.
"""

from tests.huffleraft.driver.replica.world.conditions import (
    CALM,
    FAULTY,
    INSTANT,
    STEADY,
    Conditions,
)
from tests.huffleraft.driver.replica.world.host import Host
from tests.huffleraft.driver.replica.world.machine import Machine
from tests.huffleraft.driver.replica.world.world import World

__all__ = ["CALM", "FAULTY", "INSTANT", "STEADY", "Conditions", "Host", "Machine", "World"]
