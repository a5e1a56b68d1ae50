"""Advice to install something names a published package, and reaches the running environment."""

import re
import sys
from pathlib import Path

import pytest

import huffleraft.system.installing
import jepsen_lite.support.installing

ROOT = Path(__file__).parents[2]


@pytest.mark.long
def test_no_advice_asks_an_index_for_this_unpublished_package():
    advice = re.compile(
        r"(?<!/)huffleraft\[|(pipx? install|uv tool install|install_command\()"
        r"""(\s+-\S+)*[\s'"]*(huffleraft|jepsen.lite)"""
    )
    files = [ROOT / "README.md", ROOT / "examples/index.toml"]
    for folder in ("docs", "examples", "huffleraft", "jepsen_lite", "spec"):
        files += (file for file in (ROOT / folder).rglob("*") if file.suffix in {".md", ".py"})
    texts = ((file, file.read_text("utf-8")) for file in files)

    assert [file for file, text in texts if "install" in text and advice.search(text)] == []


@pytest.mark.parametrize("module", [huffleraft.system.installing, jepsen_lite.support.installing])
@pytest.mark.parametrize(
    "has_pip, has_uv, installer",
    [
        (True, True, "'/my env/python' -m pip install"),
        (False, True, "uv pip install --python '/my env/python'"),
        (False, False, "pip --python '/my env/python' install"),
    ],
)
def test_a_library_is_installed_for_the_running_python(
    module, has_pip, has_uv, installer, monkeypatch, tmp_path
):
    if has_uv:
        (tmp_path / "uv").touch(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(module, "find_spec", {"pip": has_pip}.get)
    monkeypatch.setattr(sys, "executable", "/my env/python")

    assert module.install_command("psycopg[binary]") == f"{installer} 'psycopg[binary]'"
