"""The line that says why a node exited is found in the stack traces of common languages."""

import pytest

from jepsen_lite.machine.cluster.timed_log import TimedLog

GO = "goroutine 1 [running]:\nmain.load({0x1})\n\t/src/main.go:12 +0x1d\n"
OTHERS = "\ngoroutine 7 [select]:\nglog.Fatalf()\n\t/src/error.go:3 +0x1\n" * 500
JAVA = "\tat org.a.Main.main(Main.java:3)\n" * 30
PYTHON = 'Traceback (most recent call last):\n  File "a.py", line 1, in f\n    f()\n    ~^^\n'


@pytest.mark.parametrize(
    "form, cause",
    [
        ("{}\n" + GO + OTHERS, ["F0105 10:00:00.123456 volume.go:9] Unsupported version 0"]),
        ("{}\n[signal SIGSEGV]\n\n" + GO + OTHERS, ["panic: nil map"]),
        ("{}\n\n" + GO, ["fatal error: concurrent map writes"]),
        ("{}\n" + GO, ["the index is torn"]),
        ("{}\nmain.f\n\t/a.go:1\n", ['{"level":"fatal","msg":"bad wal"}']),
        (PYTHON + "KeyError: 1\n\nDuring handling\n\n" + PYTHON + "{}\n", ["a.Torn: page 7"]),
        ('    |   File "a.py", line 1, in f\n    |     f()\n{}\n', ["    | OSError: torn"]),
        ("{}\n" + JAVA, ['Exception in thread "main" java.io.IOException: torn']),
        (
            "{}\n" + JAVA + "Caused by: a.B\n" + JAVA + "{}\n" + JAVA + "\t... 3 more\n",
            ["java.lang.RuntimeException: no start", "Caused by: java.io.EOFException"],
        ),
        (
            "{}\n{}\nstack backtrace:\n   0: core::Error\n      at ./a.rs:1\n",
            ["thread 'main' panicked at src/main.rs:2:5:", "bad magic"],
        ),
        ("{}\nnote: run with RUST_BACKTRACE=1\n", ["thread 'main' panicked at 'bad', a.rs:2:5"]),
        ("", []),
    ],
    ids=lambda value: value[0][:20] if value and isinstance(value, list) else "",
)
def test_the_cause_is_quoted_among_other_errors_and_routine_lines(tmp_path, form, cause):
    earlier = "".join(f"an error and no panic in {name}\n" for name in "abcdefghij")
    text = earlier + form.replace("{}", "%s") % tuple(cause) + "I0105 heartbeat\n" * 20
    (tmp_path / "log").write_text(text)
    log = TimedLog(tmp_path / "log")

    assert [line.text for line in log.cause(0, len(text))] == cause
    assert set(cause) <= {line.text for line in log.ending(0, len(text), 8)}
