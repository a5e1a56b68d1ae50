"""Encode configurations and snapshot metadata, either standalone or as part of a larger value."""

from __future__ import annotations

from itertools import pairwise
from typing import Annotated, TypeVar

import msgspec

from huffleraft.core.configuration import Configuration
from huffleraft.core.identities import REMOVED_MAX, ClusterIdentity, Identities
from huffleraft.core.log import Snapshot
from huffleraft.errors import FrameInvalid
from huffleraft.node.codec.fields import (
    LEVEL_MAX,
    MACHINE_LENGTH_MAX,
    MEMBERS_MAX,
    UNREADABLE,
    Address,
    Id,
    Number,
)

T = TypeVar("T")


class ConfigurationFields(
    msgspec.Struct, frozen=True, array_like=True, forbid_unknown_fields=True, tag=1
):
    """The encoded form of a configuration at cluster version 1.

    The forms for later cluster versions have different msgspec tags.
    """

    voters: Annotated[tuple[Id, ...], msgspec.Meta(min_length=1, max_length=MEMBERS_MAX)]
    addresses: Annotated[tuple[tuple[Id, Address], ...], msgspec.Meta(max_length=MEMBERS_MAX)]
    learners: Annotated[tuple[Id, ...], msgspec.Meta(max_length=MEMBERS_MAX)]
    old_voters: Annotated[tuple[Id, ...], msgspec.Meta(max_length=MEMBERS_MAX)]


class LevelledConfigurationFields(ConfigurationFields, frozen=True, tag=2):
    """The encoded form of a configuration at cluster version 2 or later.

    Releases that support only version 1 cannot read it.
    """

    level: Annotated[int, msgspec.Meta(ge=2, le=LEVEL_MAX)]


class MachineConfigurationFields(LevelledConfigurationFields, frozen=True, tag=3):
    """The encoded form of a configuration that names a user-defined state machine (version 3+)."""

    machine: Annotated[str, msgspec.Meta(min_length=1, max_length=MACHINE_LENGTH_MAX)]


class IdentifiedConfigurationFields(LevelledConfigurationFields, frozen=True, tag=4):
    """The encoded form of a configuration that has identities (version 7+)."""

    machine: Annotated[str, msgspec.Meta(max_length=MACHINE_LENGTH_MAX)]
    cluster: tuple[Number, Number, bool]
    storages: Annotated[
        tuple[tuple[Id, Number], ...], msgspec.Meta(max_length=MEMBERS_MAX + REMOVED_MAX)
    ]


AnyConfigurationFields = (
    ConfigurationFields
    | LevelledConfigurationFields
    | MachineConfigurationFields
    | IdentifiedConfigurationFields
)


def configuration_fields(configuration: Configuration) -> AnyConfigurationFields:
    """Convert *configuration* to a struct that msgspec can encode."""
    fields = (
        configuration.voters,
        configuration.addresses,
        configuration.learners,
        configuration.old_voters,
    )
    if configuration.level == 1:
        return ConfigurationFields(*fields)
    if known := configuration.identities:
        cluster = known.cluster.number, known.cluster.term, known.cluster.is_final
        return IdentifiedConfigurationFields(
            *fields, configuration.level, configuration.machine, cluster, known.storages
        )
    if not configuration.machine:
        return LevelledConfigurationFields(*fields, configuration.level)
    return MachineConfigurationFields(*fields, configuration.level, configuration.machine)


def build_configuration(fields: AnyConfigurationFields) -> Configuration:
    """Build a configuration from the decoded *fields*. Raise FrameInvalid if it is inconsistent."""
    machine, identities = "", None
    if isinstance(fields, MachineConfigurationFields | IdentifiedConfigurationFields):
        machine = fields.machine
    if isinstance(fields, IdentifiedConfigurationFields):
        identities = Identities(ClusterIdentity(*fields.cluster), fields.storages)
    made = Configuration(
        fields.voters,
        fields.addresses,
        fields.learners,
        fields.old_voters,
        fields.level if isinstance(fields, LevelledConfigurationFields) else 1,
        machine,
        identities,
    )
    for kind, nodes in (
        ("voters", made.voters),
        ("learners", made.learners),
        ("old voters", made.old_voters),
    ):
        if any(one >= other for one, other in pairwise(nodes)):
            raise FrameInvalid(f"a configuration's {kind} must be sorted and unique")
    if not set(made.voters).isdisjoint(made.learners):
        raise FrameInvalid("a node cannot be both a voter and a learner")
    if made.old_voters == made.voters:
        raise FrameInvalid("a joint configuration's old voters must differ from the new ones")
    if made.addresses and tuple(node for node, _ in made.addresses) != made.members:
        raise FrameInvalid("a configuration's addresses must list its members in order")
    return made


class SnapshotFields(
    msgspec.Struct, frozen=True, array_like=True, forbid_unknown_fields=True, tag=1
):
    """The encoded form of a snapshot's metadata.

    It starts with a tag, so that a future release can add a different encoding.
    """

    last_included_index: Number
    last_included_term: Number
    configuration: AnyConfigurationFields


def snapshot_fields(snapshot: Snapshot) -> SnapshotFields:
    """Convert the metadata in *snapshot* to a struct that msgspec can encode."""
    return SnapshotFields(
        snapshot.last_included_index,
        snapshot.last_included_term,
        configuration_fields(snapshot.configuration),
    )


def build_snapshot(fields: SnapshotFields) -> Snapshot:
    """Build snapshot metadata from the decoded *fields*. Raise FrameInvalid if they are invalid."""
    if not fields.last_included_index or not fields.last_included_term:
        raise FrameInvalid("a snapshot must include at least one entry")
    configuration = build_configuration(fields.configuration)
    return Snapshot(fields.last_included_index, fields.last_included_term, configuration)


_encode = msgspec.msgpack.Encoder().encode
_configurations: msgspec.msgpack.Decoder[AnyConfigurationFields] = msgspec.msgpack.Decoder(
    AnyConfigurationFields
)
_snapshots = msgspec.msgpack.Decoder(SnapshotFields)


def pack_configuration(configuration: Configuration) -> bytes:
    """Encode *configuration* as bytes."""
    return _encode(configuration_fields(configuration))


def unpack_configuration(blob: bytes) -> Configuration:
    """Decode a configuration from *blob*. Raise FrameInvalid if it is malformed."""
    return build_configuration(_decode(_configurations, blob, "configuration"))


def pack_snapshot(snapshot: Snapshot) -> bytes:
    """Encode the last included index, last included term and configuration of *snapshot*."""
    return _encode(snapshot_fields(snapshot))


def unpack_snapshot(blob: bytes) -> Snapshot:
    """Decode a snapshot's metadata from *blob*. Raise FrameInvalid if it is malformed."""
    return build_snapshot(_decode(_snapshots, blob, "snapshot"))


def _decode(decoder: msgspec.msgpack.Decoder[T], blob: bytes, noun: str) -> T:
    try:
        return decoder.decode(blob)
    except UNREADABLE as error:
        raise FrameInvalid(f"not a valid {noun}: {error}") from error
