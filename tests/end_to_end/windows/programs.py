"""The fixture `windows`, which runs Python under Wine or in the imitation."""

import os
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.end_to_end.windows import wine

UNDER_WINE = "TEST_UNDER_WINE"
"""The environment variable with which `python -m tests.end_to_end.windows` selects Wine."""


class Windows:
    def __init__(self, folder):
        self.folder = folder
        self.variables = {k: v for k, v in os.environ.items() if not k.startswith("PYTHON")}
        self._python = [sys.executable, "-P", Path(__file__).with_name("imitation.py")]
        if UNDER_WINE in os.environ:
            self._python = wine.PYTHON
            self.variables |= wine.VARIABLES

    @contextmanager
    def started(self, *words):
        pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
        command = [*self._python, *words]
        with subprocess.Popen(command, cwd=self.folder, env=self.variables, **pipes) as process:
            try:
                yield process
            finally:
                process.kill()

    def python(self, *words, code=0, given=b""):
        """Require the exit *code*, and return standard output followed by standard error."""
        with self.started(*words) as process:
            output = b"".join(process.communicate(given))
        assert process.returncode == code, output.decode("latin-1")
        assert b"Traceback" not in output, output.decode("latin-1")
        return output

    def run(self, command, *words, **options):
        """Run a module. *command* is split at spaces, and *words* are passed as they are."""
        return self.python("-m", *command.split(), *words, **options)


@pytest.fixture
def windows(tmp_path):
    folder = tmp_path / "Jürgen's 日本 folder"
    folder.mkdir()
    return Windows(folder)
