"""Fixtures for the HTTP tests: each HTTP parser in turn, and a node to send requests to."""

import pytest

from huffleraft.node.http.server.parsers import HttptoolsParser, MakeParser
from tests.huffleraft.node.http.h11_parser import H11Parser
from tests.huffleraft.node.http.router_client import Node


@pytest.fixture(params=[HttptoolsParser, H11Parser], ids=["httptools", "h11"])
def make_parser(request: pytest.FixtureRequest) -> MakeParser:
    made: MakeParser = request.param
    return made


@pytest.fixture
def node() -> Node:
    return Node()
