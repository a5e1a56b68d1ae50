"""Parsers for option values: node ids, addresses, initial members and election timeouts.

Values are validated here, before anything is opened or written. A malformed value raises
`MalformedValueError`, which is reported as a usage error (exit code 2). A well-formed value that
cannot work raises `ConfigurationInvalid` (exit code 16). In both cases the message is one sentence
that says what was wrong and what was expected.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from dataclasses import dataclass
from functools import wraps
from typing import TypeVar

import click

from huffleraft import naming
from huffleraft.errors import ConfigurationInvalid
from huffleraft.naming import Address

T = TypeVar("T")

_MILLISECONDS = re.compile(r"([0-9]{1,7})-([0-9]{1,7})")


class MalformedValueError(ValueError):
    """An option's value does not have the expected syntax."""


def as_parser(parse: Callable[[str], T]) -> Callable[[str], T]:
    """Wrap *parse* for click, so that a MalformedValueError becomes a usage error."""

    @wraps(parse)
    def read(text: str) -> T:
        try:
            return parse(text)
        except MalformedValueError as error:
            raise click.BadParameter(str(error)) from None

    return read


def parse_node_id(text: str) -> str:
    """Validate a node id: 1 to 64 characters that need no quoting in URLs, file names or logs."""
    _check_syntax(naming.check_node_id, text)
    return text


def parse_address(text: str) -> Address:
    """Parse a HOST:PORT address to listen on. Port 0 means any free port."""
    return _check_syntax(naming.parse_address, text)


def _check_syntax(parse: Callable[[str], T], text: str) -> T:
    """Return `parse(text)`, converting ConfigurationInvalid to MalformedValueError."""
    try:
        return parse(text)
    except ConfigurationInvalid as error:
        raise MalformedValueError(error.why) from None


@dataclass(frozen=True, slots=True)
class Addresses:
    """The addresses of nodes to contact, in the order in which the user gave them."""

    each: tuple[str, ...]

    def __str__(self) -> str:
        return ",".join(self.each)


def parse_addresses(text: str) -> Addresses:
    """Parse a comma-separated list of node addresses: ``host:port,host:port,...``."""
    each = (str(_check_syntax(naming.parse_endpoint, one)) for one in text.split(","))
    return Addresses(tuple(each))


def parse_advertised(text: str) -> Address:
    """Parse the address that clients and peers use to reach a node.

    Raise ConfigurationInvalid for a well-formed address that nobody could connect to, such as
    0.0.0.0.
    """
    parse_address(text)
    return naming.check_advertised(text)


def parse_bootstrap(text: str) -> dict[str, str]:
    """Parse the initial members, ``n1=host:port,n2=host:port,...``, into {id: address}."""
    members: dict[str, str] = {}
    for item in text.split(","):
        name, equals, where = item.strip().partition("=")
        if not equals:
            raise MalformedValueError(
                f"{naming.shown(item)} is not an initial member: expected ID=HOST:PORT for each, "
                "separated by commas, such as n1=10.0.0.1:7201,n2=10.0.0.2:7201"
            )
        node_id, address = parse_node_id(name), str(parse_advertised(where))
        if node_id in members:
            raise ConfigurationInvalid(
                f"{node_id} is listed twice as an initial member; list it once"
            )
        if address in members.values():
            raise ConfigurationInvalid(
                f"{address} is given to two initial members; each needs its own address"
            )
        members[node_id] = address
    return members


@dataclass(frozen=True, slots=True)
class ElectionBounds:
    """The range from which election timeouts are picked, in milliseconds."""

    least: int
    most: int

    def __str__(self) -> str:
        return f"{self.least}-{self.most}"


def parse_election_ms(text: str) -> ElectionBounds:
    """Parse a range of election timeouts: ``MIN-MAX``, in milliseconds."""
    found = _MILLISECONDS.fullmatch(text)
    if not found:
        raise MalformedValueError(
            f"{naming.shown(text)} is not a range: expected MIN-MAX in milliseconds, "
            "such as 600-1200"
        )
    return ElectionBounds(int(found[1]), int(found[2]))
