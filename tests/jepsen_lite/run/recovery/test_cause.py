"""The summary and the page explain a failure to recover."""

from math import inf
from types import SimpleNamespace

import pytest

from jepsen_lite.machine.cluster.timed_log import LogTimer
from jepsen_lite.report.summary import report_run
from jepsen_lite.run.recovery.logs import logged_errors
from tests.jepsen_lite.report.reading import fits_a_screen
from tests.jepsen_lite.run.recovery.service import WAIT, Client, Service, outcome
from tests.jepsen_lite.run.virtual import now, run_virtually

TRACEBACK = """\
Internal Server Error: /items/7
Traceback (most recent call last):
  File "pool.py", line 3, in get
    raise OSError: from a source line
pool.errors.PoolTimeout: no free connection
(Background on this error at: the manual)
"PUT /items/7" 500 Internal Server Error"""


def log(folder, node, text, time_ns):
    (path := folder / "nodes" / node / "log").parent.mkdir(parents=True, exist_ok=True)
    with path.open("a", encoding="utf-8") as file:
        print(text, file=file)
    LogTimer(path, lambda: time_ns).mark()


@pytest.mark.parametrize(
    "before, during, after, expected",
    [
        ("", "OSError: refused", TRACEBACK, "pool.errors.PoolTimeout: no free connection"),
        ("0:01 KeyError: 1", "", "stale handle\n0:09 KeyError: 2", "stale handle"),
        ("", "connection lost, giving up", "still alive", "connection lost, giving up"),
        ("", "", "0:09 [error] <0.7.0>\n  no quorum", "0:09 [error] <0.7.0> no quorum"),
        ("", "", "an error in GET\nstill alive", "an error in GET"),
        ("GET /1 200", "", "GET /2 200", None),
    ],
)
def test_the_quoted_line_is_the_error_that_is_new(tmp_path, before, during, after, expected):
    for time, text in ((1, before), (3, during), (5, after)):
        log(tmp_path, "n1", text, time)
    cluster, fault = SimpleNamespace(run_folder=tmp_path), SimpleNamespace(begin_ns=2)
    quoted = logged_errors(cluster, [fault], ["n1"], [(4, 6), (2, 6)])
    assert next(iter(quoted), None) == (expected and f"n1 logged:\n{expected}")


def test_a_line_without_an_alarming_word_is_quoted_beside_an_error_if_it_keeps_coming(tmp_path):
    texts = {
        "n1": "checkpoint complete",
        "n2": "the pool is dead\n" * 10,
        "n3": "ERROR bad gateway",
    }
    for node, text in texts.items():
        log(tmp_path, node, text, 5)
    cluster, fault = SimpleNamespace(run_folder=tmp_path), SimpleNamespace(begin_ns=2)
    quoted = logged_errors(cluster, [fault], list(texts), [(4, 6)])
    assert quoted == ["n3 logged:\nERROR bad gateway", "n2 logged:\nthe pool is dead"]


@pytest.mark.parametrize("thorough", [True, pytest.param(False, marks=pytest.mark.long)])
def test_the_summary_has_the_fault_the_share_and_the_logged_text_as_text(tmp_path, thorough):
    text = "n1 said \x1b[2J<b>stale</b> " + "and more " * 40

    def after(call):
        log(tmp_path, call.node, f"OSError: {text}", round(now() * 1e9))
        return OSError(text)

    run = outcome(tmp_path, after, thorough=thorough, rate=5)
    summary = report_run(tmp_path).replace(str(tmp_path), "runs/latest")
    assert "The last fault was kill of db" in summary
    assert "100% of the requests at app.1 and app.2 still failed" in summary
    assert "app.1 logged: OSError: n1 said \\x1b[2J<b>stale</b>" in summary
    assert "\x1b" not in summary + "".join(run.target.printed)
    assert "<b>stale" not in (tmp_path / "report.html").read_text("utf-8")
    assert fits_a_screen(summary), summary


@pytest.mark.parametrize("until", [inf, pytest.param(0.2, marks=pytest.mark.long)])
def test_the_error_of_a_node_behind_is_quoted_and_the_front_is_not_blamed(tmp_path, until):
    def after(call):
        log(tmp_path, call.node, "GatewayError: bad gateway", round(now() * 1e9))
        if call.age < until or call.number == 1:
            log(tmp_path, "n1", "ERROR too many connections", round(now() * 1e9))
        return call.number % 2 and OSError("HTTP 502")

    run = outcome(tmp_path, after, rate=20)
    summary = report_run(tmp_path)
    assert summary.startswith("Requests kept failing at app.1 and app.2: ")
    assert f"db logged{' earlier' * (until < inf)}: ERROR too many connections" in summary
    assert summary.count("bad gateway") == 1
    assert run.results.check("recovery").details["blamed"] == []


@pytest.mark.long
@pytest.mark.parametrize("verb, result", [("outage", 1e6), ("outage", OSError()), ("kill", 1e6)])
def test_keepalive_is_advised_only_if_requests_hang_after_an_outage(tmp_path, verb, result):
    outcome(tmp_path, lambda _: result, schedule=f"{verb} db for=1", rate=5)
    assert ("TCP keepalive" in report_run(tmp_path)) == ((verb, result) == ("outage", 1e6))


@pytest.mark.long
def test_keepalive_is_advised_if_a_cache_stays_stale_after_an_outage(tmp_path):
    class Deaf(Client):
        async def read(self, key):
            value = await super().read(key)
            return None if self.target.starts[1:] and self.node == "n2" else value

    async def client(node):
        return Deaf(target, node)

    vars(target := Service()).update(client=client, workload="eventual-register")
    assert run_virtually(target, tmp_path, "outage db for=1").findings
    assert "TCP keepalive" in report_run(tmp_path)


@pytest.mark.long
def test_the_summary_says_if_the_system_recovered_in_the_second_wait(tmp_path):
    outcome(tmp_path, lambda call: call.age < 1.5 * WAIT and OSError(), rate=5)
    assert "worked again in the second wait" in report_run(tmp_path)
