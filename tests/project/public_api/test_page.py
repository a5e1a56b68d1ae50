"""docs/public-api.md lists the whole public API, and nothing else."""

import re
from importlib import import_module

from tests.project.public_api.signatures import ROOT, exporting_modules, read_record

PAGE = (ROOT / "docs" / "public-api.md").read_text("utf-8")
ROWS = re.findall(r"^\| `((?:huffleraft|jepsen_lite)[\w.]*)` \|(.*)$", PAGE, re.MULTILINE)


def test_every_module_that_exports_names_has_a_row():
    assert set(exporting_modules()) - {module for module, _ in ROWS} == set()


def test_every_row_is_about_a_module_whose_signatures_are_recorded():
    recorded = {name.rpartition(".")[0] for name in read_record()}

    assert {module for module, _ in ROWS} - recorded == set()


def test_every_public_name_outside_an_all_is_in_a_row_of_its_module():
    unlisted = [
        f"{module}.{name}"
        for module, _, name in (dotted.rpartition(".") for dotted in read_record())
        if name not in getattr(import_module(module), "__all__", ())
        and not any(listed == module and f"`{name}`" in text for listed, text in ROWS)
    ]

    assert unlisted == []


def test_every_name_in_a_row_is_public():
    recorded = read_record()

    unknown = [
        f"{module}.{name}"
        for module, text in ROWS
        for name in re.findall(r"`(\w+)`", text.split("|")[0])
        if f"{module}.{name}" not in recorded
    ]

    assert unknown == []
