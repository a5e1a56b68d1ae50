"""A run flushes each line of its output, and nothing else changes for it."""

import os
import shlex
import shutil
import subprocess
import sys

import pytest

from jepsen_lite.crashes.flushing import flushing

pytestmark = pytest.mark.long

PYTHON = shlex.quote(sys.executable)
PROGRAMS = [
    f"{PYTHON} -c 'import os; print(1); os._exit(0)'",
    f"{PYTHON} -Sc 'import os; print(1); print(2, end=str()); os._exit(0)'",
    f"A=b PYTHONPATH=. {PYTHON} -Sc 'import os; print(1); os._exit(0)'",
    rf"""{PYTHON} -Sc 'import os, sys; sys.stdout.buffer.write(b"1\n"); os._exit(0)'""",
    f"{PYTHON} -Sc 'import os, sys; print(sys.warnoptions or 1); os._exit(0)'",
    pytest.param(
        "perl -MPOSIX -le 'print 1; POSIX::_exit(0)'",
        marks=pytest.mark.skipif(not shutil.which("perl"), reason="needs Perl"),
    ),
]


@pytest.mark.parametrize("program", PROGRAMS)
def test_whole_lines_are_flushed_into_a_pipe_but_not_into_a_file(monkeypatch, tmp_path, program):
    monkeypatch.setattr(os, "environ", {"PATH": os.environ["PATH"]})
    for redirection, output in (("", b"1\n"), ("> f; cat f", b"")):
        command = ["/bin/sh", "-c", flushing(f"{program} {redirection}")]
        done = subprocess.run(
            command, env=os.environ, cwd=tmp_path, capture_output=True, check=True
        )
        assert (done.stdout, done.stderr) == (output, b"")
