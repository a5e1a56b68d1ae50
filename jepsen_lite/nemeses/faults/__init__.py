"""The actions that kinds of fault are built from. Each is one class, and `action` explains them."""

from typing import Final, TypeAlias, get_args

from jepsen_lite.nemeses.faults.clocks import ClockJump as ClockJump
from jepsen_lite.nemeses.faults.custom import Custom as Custom
from jepsen_lite.nemeses.faults.dependencies import Hang as Hang
from jepsen_lite.nemeses.faults.dependencies import Outage as Outage
from jepsen_lite.nemeses.faults.dependencies import Restart as Restart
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
from jepsen_lite.nemeses.faults.messages import AtMessage as AtMessage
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
from jepsen_lite.nemeses.faults.processes import Terminate as Terminate
from jepsen_lite.nemeses.faults.raft import BreakDisk as BreakDisk
from jepsen_lite.nemeses.faults.raft import Transfer as Transfer

_Stops: TypeAlias = Kill | Terminate | Restart | Outage | Pause
_OnMachines: TypeAlias = BreakDisk | PowerLoss | DiskTrouble | BitFlip | ClockJump
_OnNetwork: TypeAlias = Cut | Hang | Delay | Loss | Disturb | AtMessage

Fault: TypeAlias = _Stops | _OnMachines | _OnNetwork | Custom | Transfer
"""The actions that are undone. A subclass is listed too, so that a journal can decode it."""

MemberChange: TypeAlias = Replace | Join | RemoveLeader

AnyAction: TypeAlias = Fault | MemberChange

ACTIONS: Final[tuple[type[AnyAction], ...]] = get_args(AnyAction)

BY_VERB: Final = {verb: action for action in ACTIONS for verb in action.verbs}
