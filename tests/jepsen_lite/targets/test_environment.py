"""The user's environment variables do not reach the nodes of the shipped targets."""

import os

import pytest

from jepsen_lite.machine.cluster.command_lines import checked_environment
from jepsen_lite.run.launch import load_target
from jepsen_lite.support.environment import environment_with


@pytest.mark.parametrize(
    "name, variable",
    [("etcd", "ETCD_DATA_DIR"), ("huffleraft", "HUFFLERAFT_CONFIG")],
)
def test_a_node_does_not_inherit_the_settings_of_its_system(name, variable, monkeypatch):
    for one in (variable, "https_proxy", "OTHER"):
        monkeypatch.setenv(one, "mine")
    _, target = load_target(name, {})

    inherited = environment_with(checked_environment(target.environment(None)))

    assert inherited.keys() & {variable, "https_proxy", "OTHER"} == {"OTHER"}
    assert os.environ[variable] == "mine"
