"""Decide whether a version of a class may start, and whether its cluster version may be raised."""

from __future__ import annotations

from typing import Any, Final

from huffleraft.core.configuration import Configuration
from huffleraft.errors import ConfigurationInvalid, HuffleraftError, StateNotSaved
from huffleraft.node.classes.definition import Definition
from huffleraft.node.classes.placement import advice_on_size
from huffleraft.node.classes.values.encoding import BATCHES_SINCE

_REMEDY: Final = (
    "restart every node with a class that can save it, for example one with a wider annotation, or "
    "one that lists the attribute in __removed__"
)


def require_startable(
    definition: Definition,
    configuration: Configuration,
    mismatch: HuffleraftError | None,
    *,
    is_outdated: bool,
) -> None:
    """Raise an error if a node with this *configuration* must not start with *definition*.

    *mismatch* is why it cannot read the stored state. It *is_outdated* if a later version has led.
    """
    # An earlier version is on its way out. Any other would replace the members that can lead, one
    # after another.
    if mismatch is not None and (not is_outdated or len(configuration.voters) == 1):
        raise mismatch
    if configuration.level >= BATCHES_SINCE:
        definition.require_decodable()
    elif definition.tables and definition.has_attributes:
        raise ConfigurationInvalid(
            f"{definition.name} has both tables and other attributes, which needs cluster version "
            f"{BATCHES_SINCE}; start the previous class, and let the cluster raise its version"
        )


def obstacle_to_batches(definition: Definition, target: Any) -> str | None:
    """Return why a cluster whose object is *target* must not get version 9, or None if it may."""
    try:
        definition.require_decodable()
        size = len(definition.save(target, BATCHES_SINCE))
    except ConfigurationInvalid as error:
        return f"{error.why}; {_REMEDY}"
    except StateNotSaved as error:
        return f"the state of {definition.name} cannot be saved: {error.why}; {_REMEDY}"
    return advice_on_size(definition.name, definition.choice, size)
