"""Choosing the fault, and the errors that come before a run. None of this needs libfaketime."""

import sys
from pathlib import Path

import pytest

from jepsen_lite import TargetError, run_target
from jepsen_lite.machine.clocks import library
from jepsen_lite.machine.clocks.elf import sections
from jepsen_lite.machine.clocks.self_test import why_unavailable
from jepsen_lite.nemeses.catalogue import kinds_named
from jepsen_lite.nemeses.clock_jumps import CLOCK_JUMP
from tests.jepsen_lite.machine.clocks.targets import Lock

on_linux = pytest.mark.skipif(sys.platform != "linux", reason="clock jumps need Linux")


def test_clocks_jump_only_on_request():
    assert CLOCK_JUMP not in kinds_named(["all"], Lock())
    assert CLOCK_JUMP in kinds_named(["all", "clock-jump"], Lock())


@pytest.mark.parametrize("name", ["all", "clock-jump"])
def test_a_targets_own_fault_of_that_name_takes_precedence(name):
    class Own(Lock):
        def extra_faults(self):
            return {"clock-jump": lambda _node, _nodes: True}

    [kind] = [one for one in kinds_named([name], Own()) if one.name == "clock-jump"]

    assert kind.series is None


@on_linux
def test_a_missing_library_names_its_package_before_anything_starts(monkeypatch, tmp_path):
    monkeypatch.delenv(library.VARIABLE, raising=False)
    monkeypatch.setattr(library, "NAME", "missing.so")

    with pytest.raises(TargetError, match="apt install libfaketime"):
        run_target(Lock, runs=tmp_path)

    assert not list(tmp_path.iterdir())
    assert "apt install libfaketime" in why_unavailable()


@on_linux
@pytest.mark.parametrize(
    "content, why",
    [
        (None, "No such file"),
        (b"", "not an ELF file"),
        (b"\x7fELF\x02\x01", "damaged"),
        (Path("/bin/sh"), "another library|not a shared library"),
    ],
)
def test_a_wrong_library_is_refused(monkeypatch, tmp_path, content, why):
    path = tmp_path / "library.so"
    if content is not None:
        path.write_bytes(content.read_bytes() if isinstance(content, Path) else content)
    monkeypatch.setenv(library.VARIABLE, str(path))

    with pytest.raises(TargetError, match=f"({why}).*{library.VARIABLE}"):
        library.adapted_library()


@on_linux
def test_the_sections_of_a_program_are_found():
    program = Path("/bin/sh").read_bytes()

    offset, size, _ = sections(program)[b".shstrtab"]

    assert b"\0.shstrtab\0" in program[offset : offset + size]
