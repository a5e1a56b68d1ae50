"""All actions: those that any kind may use, and those that a row of the table names."""

from __future__ import annotations

from functools import reduce
from operator import or_
from pkgutil import resolve_name
from typing import TYPE_CHECKING, Final, TypeAlias, get_args

from jepsen_lite.nemeses.faults import Fault, MemberChange

# The table leads to the kinds, which use the journal, which needs this module. So this module finds
# the table by name, just as the table finds the kinds.
ACTIONS: Final[tuple[type[Fault | MemberChange], ...]] = (
    *get_args(Fault | MemberChange),
    *resolve_name("jepsen_lite.nemeses.built_in:BUILT_IN").actions(),
)

BY_VERB: Final = {verb: action for action in ACTIONS for verb in action.verbs}

if TYPE_CHECKING:
    AnyAction: TypeAlias = Fault | MemberChange
else:  # To decode a subclass, msgspec must find it in the union.
    AnyAction = reduce(or_, ACTIONS)
