"""`jepsen-lite check` on the files of other tools, and the advice that it prints."""

import bz2
import gzip
import subprocess
import sys

import pytest

from jepsen_lite.cli import main
from jepsen_lite.outcome.gaps import Gap, GapCode
from tests.jepsen_lite.cli.test_check_run import run_check
from tests.jepsen_lite.run_checks import test_evidence


def edn(*operations):
    """Return a sequential history. Each operation is (f, argument) or (f, argument, result)."""
    return "".join(
        f"{{:process 0, :type :{kind}, :f :{f}, :value {value}}}\n"
        for f, *values in operations
        for kind, value in (("invoke", values[0]), ("ok", values[-1]))
    ).encode()


STALE = edn(("write", 1), ("write", 2), ("read", "nil", 1))


@pytest.fixture
def check(tmp_path, capsys):
    def check(data, model, *options, name="history.edn"):
        (tmp_path / name).write_bytes(data)
        return run_check(
            capsys, *(["--model", model] if model else []), *options, str(tmp_path / name)
        )

    return check


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16"])
def test_a_gzip_file_gets_the_same_output(check, encoding):
    compressed = gzip.compress(STALE.decode().encode(encoding))

    assert check(compressed, "register") == check(STALE, "register")


@pytest.mark.parametrize(
    "data, name, reason",
    [
        (gzip.compress(STALE)[:-12], "a.gz", "truncated or damaged"),
        (gzip.compress(STALE)[:10] + b"\xff" * 20, "a.gz", "truncated or damaged"),
        (bz2.compress(STALE), "a.bz2", "decompress it first"),
        (b"JEPSEN\0\0\0\1", "test.jepsen", "use the test's history.edn"),
        (b"\xc0\xef\x03", "test.fressian", "use the test's history.edn"),
    ],
    ids=["truncated", "damaged", "bzip2", "jepsen", "fressian"],
)
def test_an_unusable_binary_file_is_explained(check, data, name, reason):
    code, out, err = check(data, "register", name=name)

    assert (code, out) == (254, "")
    assert reason in err


def test_the_folder_of_a_jepsen_test_means_its_history(check, tmp_path, capsys):
    assert "has no history.edn or history.txt" in run_check(capsys, "-m", "kv", str(tmp_path))[2]
    (tmp_path / "history.txt").write_text(
        "0 :invoke :write 1\n1 :invoke :read nil\n1 :ok :read 1\n"
    )
    assert run_check(capsys, "-m", "register", str(tmp_path))[0] == 0

    assert check(STALE, "register") == run_check(capsys, "-m", "register", str(tmp_path))
    with pytest.raises(SystemExit):
        main(["export", str(tmp_path)])
    assert capsys.readouterr().out.count("\n") == 6


@pytest.mark.long
def test_a_dash_means_standard_input():
    program = "from jepsen_lite.cli import main; main(['check', '-m', 'register', '-'])"

    done = subprocess.run(
        [sys.executable, "-c", program], input=STALE, capture_output=True, check=False
    )

    assert done.returncode == 1
    assert b"1 read was stale" in done.stdout


@pytest.mark.parametrize(
    "operation, chosen, advice",
    [
        (("txn", "[[:append 1 2]]"), "rw-register", "list-append"),
        (("txn", "[[:w 1 2]]"), "cas-register", "rw-register"),
        (("cas", "[1 2]"), "register", "cas-register or kv"),
        (("acquire", "nil"), None, "mutex or lock"),
        (("write", "1.5"), "knossos-register", None),
    ],
)
def test_a_wrong_or_missing_model_gets_a_suggestion(check, operation, chosen, advice):
    code, _, err = check(edn(operation), chosen)

    assert code == 254
    assert f"suggest --model {advice}" in err if advice else "suggest" not in err


@pytest.mark.parametrize("model, f", [("broadcast", "broadcast"), ("g-set", "add")])
@pytest.mark.parametrize("result, code", [("(2 1 2)", 0), ("(2 2)", 1), ("(1 2 3)", 1)])
def test_maelstroms_sets_may_return_an_element_twice(check, model, f, result, code):
    assert check(edn((f, 1), (f, 2), ("read", "nil", result)), model)[0] == code


@pytest.mark.parametrize(
    "result, code",
    [
        ("[[:append :x 1] [:r :x [1]]]", 2),
        ("[[:append :x 1]]", 254),
        ("[[:append :x 2] [:r :x [2]]]", 254),
        ("[[:append :x 1] [:r :y []]]", 254),
        ("[[:append :x 1] [:append :x [1]]]", 254),
    ],
)
def test_a_transaction_must_return_the_steps_that_it_was_given(check, result, code):
    assert check(edn(("txn", "[[:append :x 1] [:r :x]]", result)), "list-append")[0] == code


def test_registers_that_do_not_start_empty_get_a_hint(check):
    early = ("txn", "[[:read :x nil]]", "[[:read :x 0]]")
    writes = [("txn", f"[[:write :x {value}]]") for value in (0, 1)]

    assert 'initial, such as {"x": 0}' in check(edn(early, *writes), "multi-register")[1]
    late = ("txn", "[[:read :x nil]]", "[[:read :x 1]]")
    assert (
        check(edn(early, *writes, late), "multi-register", "--option", 'initial={"x": 0}')[0] == 0
    )
    stale = check(edn(*writes, early), "multi-register")[1]
    assert "initial" not in stale
    assert 'the state at this point is {"x": 1}' in stale


def test_a_stale_read_of_nil_names_the_option_that_matches_knossos(check):
    history = edn(("write", 1), ("read", "nil", 1), ("read", "nil"))

    assert "--option ignore-null-reads=true" in check(history, "register")[2]
    assert check(history, "register", "--option", "ignore-null-reads=true")[::2] == (0, "")
    assert check(STALE, "register")[2] == ""


@pytest.mark.parametrize("value", ["1", "[:k 1]"])
def test_a_counter_without_reads_says_that_nothing_was_checked(check, value):
    code, out, _ = check(edn(("add", value)), "counter")

    assert code == 0
    assert "Nothing was checked" in out


def test_the_headline_is_printed_once(check):
    out = check(edn(("generate", "nil", 7), ("generate", "nil", 7)), "unique-ids")[1]

    assert out.count("1 ID was returned more than once.") == 1


def test_a_file_name_is_not_a_module(check):
    assert "without .py" in check(STALE, "no_such_model.py:step")[2]


@pytest.mark.parametrize(
    "flags, exit_code, verdict",
    [((), 0, "true, passed in part"), (("--fail-on-gaps",), 2, "unknown")],
)
def test_a_history_that_shows_no_write_passes_only_in_part(check, flags, exit_code, verdict):
    history = edn(("txn", "[[:append :x 1]]"), ("txn", "[[:r :x nil]]"))

    code, out, _ = check(history, "list-append", "-c", "serializable", *flags)

    assert code == exit_code
    assert "did not cover lost writes" in out.splitlines()[0]
    assert "[partly-checked]" in out
    assert out.splitlines()[-1].startswith(f"verdict: {verdict}")


def test_a_limit_of_the_method_is_listed_but_does_not_fail_a_check(check):
    transfer = ("transfer", "{:from 0, :to 1, :amount 1}")
    history = edn(("read", "nil", "[5 5]"), transfer, ("read", "nil", "[4 6]"))

    code, out, _ = check(history, "bank", "--fail-on-gaps")

    assert code == 0
    assert "not tested: lost or repeated transfers" in out


def test_a_run_folder_with_a_gap_fails_only_on_request(tmp_path, capsys):
    test_evidence.check(tmp_path, gaps=(Gap(GapCode.MACHINE_CANNOT, "power-loss"),))

    code, out, _ = run_check(capsys, str(tmp_path))

    assert code == 0
    assert out.splitlines()[-1].startswith("verdict: true, passed in part")
    assert run_check(capsys, "--fail-on-gaps", str(tmp_path))[0] == 2
