"""A toy action, which `test_new_fault.py` adds to the package: a node dies behind cut links."""

from jepsen_lite.machine.proxy.links import Fate, Link
from jepsen_lite.nemeses.faults.processes import Kill


class Unplug(Kill, frozen=True):
    links: tuple[Link, ...]

    verbs = ("unplug",)
    options = ("links",)
    state = "off"

    @property
    def affected_links(self):
        return self.links

    cut_links = affected_links

    async def apply(self, injection):
        await injection.cluster.proxy.cut(self.links)
        await super().apply(injection)

    async def undo(self, injection):
        await injection.cluster.proxy.heal(dict.fromkeys(self.links, Fate.RESET))
        await super().undo(injection)

    @classmethod
    def parse(cls, line):
        return cls(line.nodes(), line.names.links(line.options.get("links", f"{line.node()}<>all")))

    def format(self, names, target):
        return f"{super().format(names, target)} links={names.of_links(self.links, target)}"

    def describe(self, effect):
        yield f"{len(self.links)} links went dead"
