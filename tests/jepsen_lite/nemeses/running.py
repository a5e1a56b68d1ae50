"""Run huffleraft's nemesis by itself, without the other components of a run."""

from dataclasses import replace

from jepsen_lite.nemeses.nemesis import MOST
from jepsen_lite.targets.huffleraft.nemeses.kinds import CHANGES, FAULTS
from jepsen_lite.targets.huffleraft.nemeses.members import WantedMembers
from jepsen_lite.targets.huffleraft.nemeses.running import RaftNemesis

ALL_KINDS = tuple(replace(kind, obstacle=None) for kind in (*FAULTS, *CHANGES))
"""All kinds but the timed series, which need the activity of clients."""


async def run_nemesis(cluster, journal, *, kinds, members=None, **options):
    """Inject faults until the time limit, and until each of *kinds* has had an effect."""
    defaults = {"most": MOST, "recovers": False, "is_enough": lambda: True, "activity": None}
    members = members or WantedMembers(cluster)
    return await RaftNemesis(members, journal, kinds, owed=kinds, **defaults | options).run()
