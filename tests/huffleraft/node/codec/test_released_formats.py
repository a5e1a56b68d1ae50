"""Every message keeps its bytes in every released format, and neither codec drops a field.

If you have added a field or a message, see "Adding a message or a field" in CONTRIBUTING.md.
"""

from dataclasses import fields, is_dataclass
from functools import cache
from pathlib import Path
from typing import get_args

import msgspec
import pytest

from huffleraft.driver.replica import packets
from huffleraft.driver.replica.frames import PACKET_FORMAT
from huffleraft.node.codec.levels import NEWEST
from huffleraft.node.codec.peer_messages import PeerMessage
from tests.huffleraft.node.codec.released_formats import DRIVER_FORMATS, NODE_FORMATS

FORMATS = NODE_FORMATS | DRIVER_FORMATS
LINES = Path(__file__).with_name("released_bytes.txt").read_text("utf-8").splitlines()


def released(format_name):
    """Return the name and the hexadecimal bytes of each sample, with the oldest bytes first."""
    rows = (line.split() for line in LINES if line.startswith(f"{format_name} "))
    return [(sample, data) for _, sample, _, data in rows]


@cache
def defaults_of(kind):
    """Return the default of each field of a dataclass or a struct, by name."""
    return {
        field.name: field.default_factory() if callable(field.default_factory) else field.default
        for field in (fields(kind) if is_dataclass(kind) else msgspec.structs.fields(kind))
    }


def fields_in(value):
    """Yield the class, the name and the value of each field in *value*, at any depth."""
    if is_dataclass(value) or isinstance(value, msgspec.Struct):
        for name in defaults_of(type(value)):
            yield type(value), name, getattr(value, name)
            yield from fields_in(getattr(value, name))
    elif isinstance(value, tuple):
        for item in value:
            yield from fields_in(item)


@pytest.mark.parametrize("name", FORMATS)
def test_each_message_is_encoded_as_it_was_released(name):
    encode, samples = FORMATS[name].encode, FORMATS[name].samples
    encoded = {sample: encode(value).hex() for sample, value in samples.items()}

    assert encoded == dict(released(name))


@pytest.mark.parametrize("name", FORMATS)
def test_the_bytes_of_each_release_are_decoded_with_all_their_fields(name):
    for sample, data in released(name):
        decoded, expected = FORMATS[name].decode(bytes.fromhex(data)), FORMATS[name].samples[sample]

        assert decoded == expected
        assert msgspec.to_builtins(decoded) == msgspec.to_builtins(expected)  # == omits identities


@pytest.mark.parametrize(
    "formats,messages",
    [(NODE_FORMATS, PeerMessage), (DRIVER_FORMATS, packets.Body)],
    ids=["node", "driver"],
)
def test_the_samples_set_every_field_of_every_message(formats, messages):
    """A codec could drop a field unnoticed if every sample left it at its default."""
    samples = tuple(sample for format_ in formats.values() for sample in format_.samples.values())
    found = list(fields_in(samples))
    all_fields = {(kind, name) for kind, name, _ in found}
    set_fields = {(kind, name) for kind, name, value in found if value != defaults_of(kind)[name]}

    assert set(get_args(messages)) <= {kind for kind, _ in all_fields} | set(map(type, samples))
    assert set_fields == all_fields


def test_the_newest_versions_have_samples():
    assert {f"peer-{NEWEST}", f"packet-{PACKET_FORMAT}"} <= set(FORMATS)
