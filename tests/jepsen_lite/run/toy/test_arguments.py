"""Wrong arguments and targets that cannot be loaded are reported before anything starts."""

import shlex
import sys
from pathlib import Path

import pytest

from jepsen_lite import Target, TargetError, run_target
from jepsen_lite.cli import main
from jepsen_lite.plan import read_settings, write_settings
from jepsen_lite.run.launch import new_run
from jepsen_lite.target import options_of
from jepsen_lite.user_code.loading import construct
from tests.jepsen_lite.run.toy.targets import LookUp, Toy

TOY = "tests.jepsen_lite.run.toy.targets:Toy"


@pytest.fixture
def command(tmp_path, monkeypatch, capsys):
    """Run `jepsen-lite run` in an empty directory. Return its exit code and its errors."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", [*sys.path])
    monkeypatch.setattr("gc.set_threshold", lambda _: None)

    def run(arguments):
        with pytest.raises(SystemExit) as exited:
            main(["run", *shlex.split(arguments)])
        assert not (tmp_path / "runs").exists()
        return exited.value.code, capsys.readouterr().err

    return run


@pytest.mark.long
@pytest.mark.parametrize(
    "arguments, message",
    [
        ("--target etcdd", "choose from huffleraft, etcd"),
        ("--target absent:Toy", "there is no module 'absent'"),
        ("--target absent.py:Toy", "there is no file 'absent.py'"),
        ("--target :Toy", "module:Class or path.py:Class"),
        (f"--target {TOY}s", "named 'Toys'; it has Toy"),
        (f"--target {TOY} --workload sets", "choose from register, set"),
        (f"--target {TOY} --faults kill,flood", "flood"),
        (f"--target {TOY} --network vpn", "proxy or namespaces"),
        (f"--target {TOY} --option colour=red", "its options are durable"),
        (f"--target {TOY} --option durable", "NAME=VALUE"),
        (f"--target {TOY} --option durable=maybe", "must be of type bool"),
        (f"--target {TOY} --consistency serializable", "has no isolation level"),
        (f"--target {TOY} --workload list-append --consistency strong-ish", "strong-ish"),
        (f"--target {TOY} --simulated", "only for huffleraft"),
        ("--workload set --trace", "cannot be combined with --workload"),
    ],
)
def test_a_wrong_argument_is_a_usage_error(command, arguments, message):
    code, errors = command(arguments)

    assert code == 254
    assert message in errors


@pytest.mark.long
@pytest.mark.parametrize(
    "source, message",
    [
        ("import absent_library", "line 2, in <module>\n    import absent_library"),
        ("class T(Target)", "SyntaxError"),
        ("raise OSError(chr(27) + '[2J')", r"OSError: \x1b[2J"),
        ("class T(Target):\n def client(self, node): ...", "T must define commands()"),
        ("class T(Toy):\n ports = 'client'", "T.ports must be a tuple"),
        ("class T(Toy):\n def __init__(self): self.a.b", "line 3, in __init__"),
        ("class T(Toy):\n def extra_workloads(self): 1 / 0", "ZeroDivisionError"),
    ],
)
def test_a_mistake_in_a_target_has_its_own_exit_code(command, source, message):
    Path("mine.py").write_text(f"from {Toy.__module__} import Target, Toy\n{source}\n")

    code, errors = command("--target mine.py:T")

    assert code == 253
    assert message in errors
    assert "importlib" not in errors


@pytest.mark.parametrize(
    "members, message",
    [
        ({"model": "absent:step"}, "cannot import the model 'absent:step'"),
        ({"options": {"inital": 0}}, "has no option 'inital'"),
        ({"options": {"initial": frozenset()}}, "the option initial of the workload look-up must"),
        ({"options": {"initial": (None, 0)}}, "the option initial of the workload look-up must"),
    ],
)
def test_a_model_that_cannot_check_the_run_is_reported_before_it(members, message):
    with pytest.raises(TargetError, match=message):
        new_run(Toy, workload=type("Mine", (LookUp,), members))


def test_any_text_survives_in_the_settings(tmp_path):
    text = 'a.b = "\x7f\x1b\n[c]'
    write_settings(tmp_path, {"version": text, "options": {text: text}})

    assert read_settings(tmp_path) == {"version": text, "options": {text: text}}


def test_options_get_the_types_of_their_parameters():
    class Options(Target):
        def __init__(self, size: int, path: Path | None = None, ratio=0.5, sync=True, name="a"):
            self.given = size, path, ratio, sync, name

    options = {"size": "3", "path": "/a", "ratio": "2", "sync": "False", "name": "7"}

    assert construct(Options, options).given == (3, Path("/a"), 2.0, False, "7")


@pytest.mark.skipif(sys.version_info < (3, 14), reason="annotations are evaluated at once")
def test_an_annotation_may_name_a_type_that_only_the_type_checker_imports():
    class Options(Toy):
        def __init__(self, path: pathlib.Path, other: pathlib.Path | None = None):  # noqa: F821
            super().__init__()

    target = construct(Options, {"path": "/a", "other": "/b"})

    assert options_of(target) == {"path": Path("/a"), "other": Path("/b")}


def test_the_command_that_repeats_a_run_includes_the_arguments_of_an_instance():
    command = new_run(Toy(False), faults=["kill", "pause"], seed=7).plan.command()

    assert "targets" in command
    assert ":Toy --option durable=False --workload set --faults kill,pause --nodes 2" in command
    assert command.endswith("--seed 7")


def test_python_gets_exceptions_instead_of_exit_codes(tmp_path):
    with pytest.raises(ValueError, match="at least 1"):
        run_target(Toy, nodes=0, runs=tmp_path)
    with pytest.raises(TargetError, match=r"commands\(\) and client\(\)"):
        run_target(Target, runs=tmp_path)
