"""The fixture `jepsen`. Most tests replace `run_target`, because a real run takes seconds."""

import re
import shlex
import signal
import subprocess
import sys
import time
import tomllib
from pathlib import Path

import pytest

from jepsen_lite import RunResult, Verdict, tester
from jepsen_lite.machine.cluster.leftovers import left_behind
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.outcome.verdict import Finding
from jepsen_lite.support import folders

pytest_plugins = ["pytester"]

ROOT = Path(__file__).parents[2]
PLUGIN = "jepsen_lite.pytest_plugin"
PLUGINS = ("-p", PLUGIN, "-p", "no:cacheprovider")


@pytest.fixture(autouse=True)
def environment(pytester, monkeypatch):
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    monkeypatch.setenv("PYTHONPATH", str(ROOT))


@pytest.fixture
def calls(monkeypatch):
    """The arguments of each call of a fake `run_target`. The target's name is its verdict."""
    calls = []

    def run_target(target, **arguments):
        calls.append(arguments)
        lost = Finding(kind="lost", message="A write was lost.", operations=(1,))
        return RunResult(
            verdict=Verdict(target),
            headline="The headline.",
            checks=(),
            findings=(lost,) if target == "false" else (),
            seed=arguments["seed"],
            folder=folders.new_run_folder(arguments["runs"], arguments["seed"]),
            repeat="jepsen-lite run",
            summary="The headline.\n  The proof.\nrepeat: jepsen-lite run\nreport: file:///r.html",
            gaps=(Gap(GapCode.METHOD_LIMIT, "clocks", "no jump"),),
            warnings=("A typo.",),
        )

    monkeypatch.setattr(tester, "run_target", run_target)
    return calls


def failures(pytester, *arguments):
    """Run pytest in this process, and return the message of each test that failed."""
    recorder = pytester.inline_run(*PLUGINS, *arguments)
    assert recorder.getreports("pytest_runtest_logreport"), "no test ran"
    return {report.head_line: report.longreprtext for report in recorder.getfailures()}


def test_the_entry_point_has_the_name_of_its_module():
    project = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]

    assert project["entry-points"]["pytest11"] == {PLUGIN: PLUGIN}


@pytest.mark.long
def test_only_the_expected_verdict_passes(pytester, calls):
    pytester.makepyfile("""
        import pytest

        @pytest.mark.parametrize("verdict", ["true", "false", "unknown"])
        @pytest.mark.parametrize("method", ["passes", "caught"])
        def test(jepsen, method, verdict):
            assert getattr(jepsen, f"assert_{method}")(verdict).verdict.value == verdict

        @pytest.mark.parametrize("kind", ["lost", "stale"])
        def test_kind(jepsen, kind):
            jepsen.assert_caught("false", finding=kind)
    """)

    first_lines = {name: text.splitlines()[0] for name, text in failures(pytester).items()}

    assert {name: line.removesuffix("The headline.") for name, line in first_lines.items()} == {
        "test[passes-false]": "",
        "test[passes-unknown]": "",  # the headline says that the run is inconclusive
        "test[caught-true]": "Expected a violation, but the run passed. ",
        "test[caught-unknown]": "Expected a violation. ",
        "test_kind[stale]": "Expected the finding 'stale', but the run has ['lost']. ",
    }


def test_the_summary_shows_what_a_pass_did_not_test(pytester, calls):
    pytester.makepyfile(test_it="def test(jepsen): jepsen.assert_passes('true')")

    result = pytester.runpytest_inprocess(*PLUGINS, "-q", "-Werror")

    result.assert_outcomes(passed=1)
    lines = [
        "*= jepsen-lite =*",
        "test_it.py::test",
        "  warning: A typo.",
        "  not tested: clocks: no jump.",
    ]
    result.stdout.fnmatch_lines(lines, consecutive=True)


@pytest.mark.long
def test_the_option_makes_runs_fail_on_gaps_unless_a_test_decides_itself(pytester, calls):
    pytester.makepyfile("""
        def test(jepsen):
            jepsen.assert_passes("true")
            jepsen.assert_passes("unknown", fail_on_gaps=False)
    """)

    assert "--jepsen-fail-on-gaps" not in failures(pytester)["test"]
    assert "--jepsen-fail-on-gaps" in failures(pytester, "--jepsen-fail-on-gaps")["test"]
    assert [call["fail_on_gaps"] for call in calls] == [False, False, True, False]


@pytest.mark.long
def test_the_summary_of_a_real_run_arrives_from_an_xdist_worker(pytester):
    pytester.makepyfile("""
        from tests.jepsen_lite.run.toy.targets import Toy

        class Typo(Toy):
            fault_second = 1

        def test(jepsen):
            jepsen.assert_passes(Typo, nodes=1, faults="none", time_limit=2)
    """)

    result = pytester.runpytest_subprocess(*PLUGINS, "-p", "xdist.plugin", "-n1", "-q")

    result.assert_outcomes(passed=1)
    result.stdout.fnmatch_lines(["  warning: Typo.fault_second *", "  not tested: *fsync*"])


@pytest.mark.long
def test_a_failure_ends_with_the_command_that_repeats_it(pytester, calls, monkeypatch):
    pytester.makeini("[pytest]\naddopts = -m 'not slow'\nmarkers = slow")
    pytester.makepyfile(
        **{
            "inner/test_it": """
        import pytest

        class TestIt:
            @pytest.mark.slow
            @pytest.mark.parametrize("verdict", [pytest.param("false", id="it's a/b"), "true"])
            def test(self, jepsen, verdict):
                jepsen.assert_passes("true")
                jepsen.assert_passes(verdict)
    """
        }
    )
    monkeypatch.chdir("inner")

    (message,) = failures(pytester, "-m", "slow", "--jepsen-time-limit=2.5").values()
    first, second = calls[:2]
    *lines, repeat = message.splitlines()

    assert lines == [
        "The headline.",
        "  The proof.",
        "report: file:///r.html",
        f"run folder: {(second['runs'] / 'latest').resolve()}",
        f"seed: {second['seed']}",
    ]
    assert first["seed"] != second["seed"]
    assert first["runs"].parent == pytester.path / "runs"
    calls.clear()
    assert failures(pytester, *shlex.split(repeat.removeprefix("repeat: pytest ")))
    assert calls == [first, second]


def test_options_override_the_time_limit_but_not_a_fixed_seed(pytester, calls):
    pytester.makepyfile("""
        def test(jepsen, monkeypatch):
            monkeypatch.chdir("/")
            jepsen.assert_passes("true", seed=5, time_limit=99)
            jepsen.assert_passes("true", nodes=1)
    """)

    assert not failures(pytester, "--jepsen-seed=0", "--jepsen-time-limit=3", "--jepsen-runs=kept")

    assert [(call["seed"], call["time_limit"]) for call in calls] == [(5, 3), (0, 3)]
    assert calls[1]["nodes"] == 1
    assert calls[1]["runs"].parent == pytester.path / "kept"


def test_later_tests_do_not_prune_the_run_of_a_failure(pytester, calls, monkeypatch):
    monkeypatch.setattr(folders, "KEPT", 1)
    pytester.makepyfile("""
        import pytest

        @pytest.mark.parametrize("seed, verdict", [(1, "false"), (2, "true"), (3, "true")])
        def test_with_a_name_that_is_too_long_for_a_folder(jepsen, seed, verdict):
            jepsen.assert_passes(verdict, seed=seed)
    """)

    (message,) = failures(pytester).values()

    assert Path(re.search("run folder: (.*)", message)[1]).is_dir()


def test_an_expected_failure_is_pruned_unless_it_is_kept(pytester, calls, monkeypatch):
    monkeypatch.setattr(folders, "KEPT", 1)
    pytester.makepyfile("""
        def test_three(jepsen):
            runs = [jepsen.assert_caught("false", seed=n, keep=n == 1) for n in (1, 2, 3)]
            assert [run.folder.exists() for run in runs] == [True, False, True]
    """)

    assert not failures(pytester)


def test_sigterm_ends_the_session_after_the_verdict(pytester, calls, monkeypatch):
    def terminated(*arguments, run_target=tester.run_target, **options):
        assert signal.getsignal(signal.SIGTERM) is not signal.SIG_DFL
        signal.raise_signal(signal.SIGTERM)
        return run_target(*arguments, **options)

    monkeypatch.setattr(tester, "run_target", terminated)
    pytester.makepyfile("""
        def test_first(jepsen):
            jepsen.assert_passes("unknown")

        def test_second():
            assert False
    """)

    [message] = failures(pytester).values()

    assert "The headline." in message
    assert signal.getsignal(signal.SIGTERM) is signal.SIG_DFL


def test_mistakes_are_not_caught_bugs_and_show_only_the_users_code(pytester):
    pytester.makepyfile("""
        from jepsen_lite import Target

        def test_mistake(jepsen):
            class Local(Target):
                def __init__(self):
                    self.prot

            jepsen.assert_caught(Local)

        def test_argument(jepsen):
            jepsen.assert_caught("nonsense")
    """)

    failed = failures(pytester)

    assert failed["test_mistake"].startswith("The target has a mistake")
    assert "self.prot" in failed["test_mistake"]
    assert failed["test_argument"].startswith("The run has an invalid argument: there is no target")
    assert not any("launch.py" in text or "run folder" in text for text in failed.values())


@pytest.mark.long
def test_the_plugin_costs_nothing_until_a_test_uses_it(pytester):
    # pytest does this for every package of an installed plugin.
    pytester.makepyfile(installed="import pytest; pytest.register_assert_rewrite('huffleraft')")
    pytester.makepyfile(f"""
        import sys

        def test():
            ours = [name for name in sys.modules if name.startswith(("jepsen", "huffleraft"))]
            assert sorted(ours) == ["jepsen_lite", "{PLUGIN}"]
            import huffleraft
            assert "@pytest_ar" not in vars(huffleraft)
    """)

    pytester.runpytest_subprocess("-pinstalled", *PLUGINS).assert_outcomes(passed=1)


@pytest.mark.full
def test_real_runs_under_xdist_and_inside_an_event_loop(pytester):
    pytester.makepyfile("""
        import asyncio
        from tests.jepsen_lite.run.toy.targets import Toy

        class InThisFile(Toy):
            pass

        def test_correct(jepsen, monkeypatch):
            # Give a slow machine 100 seconds to reach the minimum load.
            monkeypatch.setattr("jepsen_lite.run.chaos.OVERTIME_FACTOR_MAX", 1000)

            async def main():
                jepsen.assert_passes(InThisFile, time_limit=0.1)

            asyncio.run(main())

        def test_forgetful(jepsen):
            class Local(Toy):
                pass

            jepsen.assert_passes(Local(durable=False), time_limit=0.2)
    """)

    result = pytester.runpytest_subprocess(*PLUGINS, "-pxdist", "-n2", "-Werror", "--jepsen-seed=7")

    result.assert_outcomes(passed=1, failed=1)
    result.stdout.fnmatch_lines(
        [
            "*_ test_forgetful _*",
            "* missing *",
            "* add *: ok (history line *)",
            "report: file://*/report.html",
            "seed: 7",
            "repeat: pytest *::test_forgetful --jepsen-seed=7 -p *",
        ]
    )


@pytest.mark.long
@pytest.mark.parametrize(
    "signum, printed",
    [
        (signal.SIGINT, "KeyboardInterrupt"),
        (signal.SIGALRM, "The run was aborted: Timeout"),  # pytest-timeout's signal method
        (signal.SIGKILL, ""),  # its thread method also exits without any teardown
    ],
)
def test_no_node_survives_however_pytest_is_stopped(pytester, signum, printed):
    pytester.makepyfile("""
        from tests.jepsen_lite.run.toy.targets import Toy

        def test(jepsen):
            jepsen.assert_passes(Toy, nodes=1, time_limit=3600)
    """)
    command = [sys.executable, "-m", "pytest", *PLUGINS, "-ptimeout", "--timeout=3600"]

    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        try:
            while not (histories := list(pytester.path.glob("runs/*/latest/history.jsonl"))):
                assert process.poll() is None, process.stdout.read()
                time.sleep(0.05)
            folder = histories[0].parent
            running = left_behind(folder)
            process.send_signal(signum)
            output, _ = process.communicate()
        finally:
            process.kill()
    deadline = time.monotonic() + 120
    while signum == signal.SIGKILL and left_behind(folder) and time.monotonic() < deadline:
        time.sleep(0.2)

    assert running
    assert not left_behind(folder)
    assert printed in output
    assert "def run_target(" not in output
