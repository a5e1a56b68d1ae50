"""The models check the type of each variable of the specification."""

import re

import pytest

from huffleraft.spec import Checker
from tests.verification.spec.test_glossary import SPECIFICATION

MODELS = SPECIFICATION.models() | SPECIFICATION.simulations()


def test_each_model_checks_the_types_of_the_modules_that_it_uses():
    for name, model in MODELS.items():
        defined = re.findall(r"^(\w*TypeOK) ==", "".join(model.modules.values()), re.MULTILINE)
        assert {"TypeOK", *defined} <= set(dict(model.sections)["INVARIANTS"].split()), name


@pytest.mark.release  # CI runs the mutant misspelled-role
@pytest.mark.parametrize(
    "name,module,old,new,invariant",
    [
        ("election", "Raft", "vote_granted |-> granted", "granted |-> granted", "TypeOK"),
        ("campaigns", "Campaigns", "![i] = {i}]", "![i] = {Nil}]", "CampaignsTypeOK"),
        ("lease", "Reads", "Max(lease[i], 1) - 1", "lease[i] - 1", "ReadsTypeOK"),
    ],
)
def test_a_value_of_the_wrong_type_is_found(name, module, old, new, invariant, tlc):
    with Checker(tlc) as checker:
        report = checker.check(MODELS[name].with_patch(module, old, new))

    assert report.broken_rule == invariant
