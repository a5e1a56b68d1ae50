"""A file system in memory that can lose power. See docs/jepsen-lite/crash-model.md.

The package does no IO and reads no clock, and all its random choices follow from a given seed.

Every file and directory has a *cached* state, which programs see, and a *stored* state, which is
durable. Changes to names, sizes and attributes wait in the `journal`, and data in dirty pages.
`volume` moves both to the stored state, and `survival` has the rules for how far they can have got
at a power loss. Within those rules, `tearing` chooses at random, and `outcomes` systematically.
"""

from jepsen_lite.machine.disks.model.content import PAGE as PAGE
from jepsen_lite.machine.disks.model.disk import Disk as Disk
from jepsen_lite.machine.disks.model.inodes import ROOT as ROOT
from jepsen_lite.machine.disks.model.inodes import Attributes as Attributes
from jepsen_lite.machine.disks.model.snapshots import Snapshot as Snapshot
from jepsen_lite.machine.disks.model.snapshots import SnapshotEntry as SnapshotEntry
from jepsen_lite.machine.disks.model.survival import Outcome as Outcome
from jepsen_lite.machine.disks.model.volume import Usage as Usage
