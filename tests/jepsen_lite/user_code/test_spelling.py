"""Warnings about misspelled members of targets, workloads and clients."""

import pytest

from jepsen_lite import Target
from jepsen_lite.run.launch import new_run
from jepsen_lite.user_code.spelling import misspelled_client_methods, misspelled_members
from jepsen_lite.workload.catalogue import Workload


class Plain(Target):
    def commands(self, me, nodes):
        return [["true"]]

    def client(self, node):
        return None


def method(*_):
    return None


@pytest.mark.long
@pytest.mark.parametrize(
    "name, value, meant",
    [
        ("fault_second", 1, "fault_seconds"),
        ("recovery_timeout", 1, "recovery_seconds"),
        ("failOverTimeout", 1, "failover_seconds"),
        ("fail_over", False, "failover"),
        ("num_nodes", 5, "nodes"),
        ("leeder", method, "leader"),
        ("get_leader", method, "leader"),
        ("is_ready", method, "ready"),
        ("extra_fault", method, "extra_faults"),
        ("init_cluster", method, "form_cluster"),
    ],
)
def test_a_misspelled_member_of_a_class_or_an_instance_gets_the_nearest_name(name, value, meant):
    instance = Plain()
    setattr(instance, name, value)

    for target in (type("Plain", (Plain,), {name: value})(), instance):
        (warning,) = new_run(target).warnings
        assert warning.startswith(f"Plain.{name} ")
        assert warning.endswith(f"Did you mean {meant}?")


def test_helpers_get_no_warning():
    class Helpful(Plain):
        port, binary, timeout, state, modes, _fault_second = range(6)
        read = header = loader = connect = status = method

        def is_ready(self, node):
            return self.port

        def leader(self, nodes):
            return next(node for node in nodes if self.is_ready(node))

    assert misspelled_members(Helpful(), Target) == []


def test_a_workload_and_a_client_are_checked_too():
    (warning,) = misspelled_members(type("Mine", (Workload,), {"finall": method}), Workload)
    assert warning.endswith("final?")

    names = ("compare_and_set", "clsoe", "set_up", "cast", "clone", "set", "call")
    client = type("Client", (), dict.fromkeys(names, method))
    warnings = misspelled_client_methods(client, names, ())
    assert [one.split()[-1] for one in warnings] == ["close?", "cas?", "setup?"]
