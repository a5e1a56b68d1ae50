"""Copies what the nodes log into the journal, and checks that no warning lacks a cause."""

import logging

from jepsen_lite.targets.huffleraft.simulation.incarnation import NODE
from tests.verification.service_simulator import excuses
from tests.verification.service_simulator.cluster import Process


class NodeLogs(logging.Handler):
    """If there is a *folder*, each node also gets a log file in it."""

    def __init__(self, world, folder):
        super().__init__()
        self._world, self._folder = world, folder
        logging.getLogger("huffleraft").handlers = logging.getLogger("asyncio").handlers = [self]

    def emit(self, record):
        world, text = self._world, self.format(record)
        process = world.cluster.processes.get(NODE.get(), Process("client", "client"))
        world.note(f"{process.name}: {text}")
        if self._folder:
            path = (
                self._folder / "nodes" / (process.life.node if process.life else "client") / "log"
            )
            path.parent.mkdir(parents=True, exist_ok=True)
            with path.open("a", encoding="utf-8") as log:
                log.write(f"{world.now:.3f} {process.name} {record.levelname} {text}\n")
        expects_warnings = world.plan.replaces_clusters or world.plan.raises_an_old_cluster
        if record.exc_info or record.name == "asyncio":
            world.fail("no-crash", f"{process.name} logged: {text}")
        elif record.levelno > logging.INFO and not expects_warnings:
            is_excused = (
                excuses.old_cluster_version_warns(world, text)
                or excuses.older_edition_hands_over(world, process.member, text)
                or (
                    record.levelno <= logging.WARNING and excuses.leaving_node_warns(world, process)
                )
                or excuses.fault_causes_a_warning(world, NODE.get(), text)
                or excuses.joining_node_asked_a_silent_one(world, text)
                or excuses.joining_node_has_an_unready_seed(world, process, text)
                or excuses.joining_node_loses_its_leader(world, text)
                or excuses.outrun_node_dials_a_former_member(world, process, text)
            )
            world.require(is_excused, "no-warning", f"{process.name} logged: {text}")
