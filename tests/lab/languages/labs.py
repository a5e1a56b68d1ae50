"""A lab in Go, Rust or JavaScript, with the skeleton or an edited solution in it."""

import shutil
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest

from huffleraft.lab import check_stage
from huffleraft.lab.files import SERVER_FILES, TEMPLATE, load_server, write_lab
from tests.lab.edits import edited

SOLUTIONS = Path(__file__).with_name("solutions")
TOOLS = {"go": "go", "rust": "cargo", "javascript": "node"}


class Lab:
    def __init__(self, folder, language):
        if not shutil.which(TOOLS[language]):
            pytest.skip(f"{TOOLS[language]} is not installed")
        write_lab(folder, language)
        self.folder, self.language = folder, language
        self.file = folder / SERVER_FILES[language]

    def skeleton(self):
        return self._copy(TEMPLATE, (), ())

    def solution(self, *edits, messages=()):
        return self._copy(SOLUTIONS, edits, messages)

    def _copy(self, root, edits, messages):
        for file, changes in (self.file, edits), (self.file.with_stem("messages"), messages):
            source = root / self.language / file.relative_to(self.folder)
            file.write_text(edited(changes, source.read_text("utf-8")), "utf-8")
        return self

    def build(self):
        program = load_server(self.folder)
        program.folder.build()
        return program

    def check(self, stage, seeds=None):
        with closing(self.build()) as program:
            return check_stage(program, stage, seeds)

    def run(self, *command, text=""):
        if command[0] == "huffleraft":
            command = (sys.executable, "-m", *command)
        return subprocess.run(
            command, cwd=self.folder, input=text, capture_output=True, encoding="utf-8", check=False
        )

    def place_of(self, text, offset=0):
        """Return how a failure names the line that is *offset* after the only one with *text*."""
        before, _ = self.file.read_text("utf-8").split(text)
        return f"{self.file.name}:{len((before + '.').splitlines()) + offset}"
