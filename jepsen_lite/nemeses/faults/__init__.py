"""The actions that kinds of fault are built from. Each is one class, and `action` explains them."""

from typing import TypeAlias

from jepsen_lite.nemeses.faults.clocks import ClockJump as ClockJump
from jepsen_lite.nemeses.faults.custom import Custom as Custom
from jepsen_lite.nemeses.faults.disks import BitFlip as BitFlip
from jepsen_lite.nemeses.faults.disks import DiskTrouble as DiskTrouble
from jepsen_lite.nemeses.faults.links import DELAY_SECONDS as DELAY_SECONDS
from jepsen_lite.nemeses.faults.links import Cut as Cut
from jepsen_lite.nemeses.faults.links import Delay as Delay
from jepsen_lite.nemeses.faults.links import Disturb as Disturb
from jepsen_lite.nemeses.faults.links import Loss as Loss
from jepsen_lite.nemeses.faults.members import Join as Join
from jepsen_lite.nemeses.faults.members import RemoveLeader as RemoveLeader
from jepsen_lite.nemeses.faults.members import Replace as Replace
from jepsen_lite.nemeses.faults.partitions import bridge as bridge
from jepsen_lite.nemeses.faults.partitions import client_cut as client_cut
from jepsen_lite.nemeses.faults.partitions import halves as halves
from jepsen_lite.nemeses.faults.partitions import inbound_links as inbound_links
from jepsen_lite.nemeses.faults.partitions import isolation as isolation
from jepsen_lite.nemeses.faults.partitions import links_between as links_between
from jepsen_lite.nemeses.faults.partitions import outbound_links as outbound_links
from jepsen_lite.nemeses.faults.power import PowerLoss as PowerLoss
from jepsen_lite.nemeses.faults.processes import Kill as Kill
from jepsen_lite.nemeses.faults.processes import Pause as Pause
from jepsen_lite.nemeses.faults.raft import BreakDisk as BreakDisk
from jepsen_lite.nemeses.faults.raft import Transfer as Transfer

_OnNodes: TypeAlias = Kill | Pause | BreakDisk | PowerLoss | DiskTrouble | BitFlip | ClockJump

Fault: TypeAlias = _OnNodes | Cut | Delay | Loss | Disturb | Custom | Transfer
"""Programs may rely on this union being complete, so a new action subclasses one of its members."""

MemberChange: TypeAlias = Replace | Join | RemoveLeader
