"""An option's text is parsed into a value, or refused with a sentence on what was expected."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from huffleraft.cli.common.options import (
    ElectionBounds,
    MalformedValueError,
    parse_address,
    parse_advertised,
    parse_bootstrap,
    parse_election_ms,
    parse_node_id,
)
from huffleraft.errors import ConfigurationInvalid
from huffleraft.naming import Address


@pytest.mark.parametrize(
    "text,host,port",
    [
        ("127.0.0.1:7201", "127.0.0.1", 7201),
        ("[::1]:0", "::1", 0),
        ("node-1.example.org:65535", "node-1.example.org", 65535),
        ("0.0.0.0:80", "0.0.0.0", 80),
        ("[fe80::1%eth0]:7201", "fe80::1%eth0", 7201),
    ],
)
def test_an_address_is_parsed_and_printed_as_it_was_typed(text: str, host: str, port: int) -> None:
    address = parse_address(text)

    assert address == Address(host, port)
    assert str(address) == text


@pytest.mark.parametrize(
    "text",
    [
        *("", ":", "7201", ":7201", "host", "host:", "host:x", "host:-1", "host:65536"),
        *("host:٣", "host: 1", "::1:7201", "[::1]", "[::1:7201", "[host]:7201", "[fe80::1%a b]:1"),
        *("[127.0.0.1]:1", "a b:1", "http://host:1", "host/path:1", "-h:1", "h\n:1", "h\0:1"),
        "h" * 254 + ":1",
    ],
)
def test_an_invalid_address_is_refused_with_an_example(text: str) -> None:
    with pytest.raises(MalformedValueError, match=r"is not an address: .*such as") as caught:
        parse_address(text)

    assert "\n" not in str(caught.value)
    assert len(str(caught.value)) < 300


@pytest.mark.parametrize("text", ["0.0.0.0:7201", "[::]:7201", "[::ffff:0.0.0.0]:1", "127.0.0.1:0"])
def test_a_wildcard_address_or_port_0_cannot_be_advertised(text: str) -> None:
    with pytest.raises(ConfigurationInvalid, match="cannot be advertised"):
        parse_advertised(text)


@pytest.mark.parametrize("text", ["n1", "A.b_c-9", "x" * 64])
def test_a_node_id_needs_no_quoting_anywhere(text: str) -> None:
    assert parse_node_id(text) == text


@pytest.mark.parametrize("text", ["", "x" * 65, "n 1", "n/1", "n1\n", "ü", "n=1", "n,1"])
def test_an_invalid_node_id_is_refused(text: str) -> None:
    with pytest.raises(MalformedValueError, match="is not a node id: expected 1 to 64 characters"):
        parse_node_id(text)


def test_a_bootstrap_list_maps_ids_to_addresses() -> None:
    assert parse_bootstrap("n1=127.0.0.1:1, n2=[::1]:2") == {"n1": "127.0.0.1:1", "n2": "[::1]:2"}


@pytest.mark.parametrize(
    "text,error,message",
    [
        ("", MalformedValueError, "is not an initial member"),
        ("n1", MalformedValueError, "expected ID=HOST:PORT"),
        ("n1=a:1,", MalformedValueError, "is not an initial member"),
        ("=a:1", MalformedValueError, "is not a node id"),
        ("n1=a", MalformedValueError, "is not an address"),
        ("n1=a:1,n1=b:1", ConfigurationInvalid, "n1 is listed twice"),
        ("n1=a:1,n2=a:1", ConfigurationInvalid, "a:1 is given to two initial members"),
        ("n1=0.0.0.0:1", ConfigurationInvalid, "cannot be advertised"),
    ],
)
def test_an_invalid_bootstrap_list_is_refused(
    text: str, error: type[Exception], message: str
) -> None:
    with pytest.raises(error, match=message):
        parse_bootstrap(text)


def test_election_bounds_are_two_numbers_of_milliseconds() -> None:
    assert parse_election_ms("600-1200") == ElectionBounds(600, 1200)


@pytest.mark.parametrize("text", ["", "600", "600-", "-600", "a-b", "600 - 1200", "1e3-2e3"])
def test_invalid_election_bounds_are_refused(text: str) -> None:
    with pytest.raises(MalformedValueError, match=r"expected MIN-MAX in milliseconds"):
        parse_election_ms(text)


@given(text=st.text(max_size=200))
@pytest.mark.long
def test_any_text_gives_either_a_value_or_a_printable_error(text: str) -> None:
    for parse in (parse_address, parse_advertised, parse_bootstrap, parse_election_ms):
        result: object
        try:
            result = parse(text)
        except (MalformedValueError, ConfigurationInvalid) as error:
            result = error
        assert str(result).isprintable()
