"""Runs a service with the jepsen-lite of any checkout, through its command line."""

import json
import os
import shutil
import subprocess
import sys
import time
from dataclasses import dataclass
from pathlib import Path

from tests.end_to_end.correct_services.verdicts import MODES, Verdict

HERE = Path(__file__).parent

TIME_LIMIT = 15
"""The seconds of faults for a service without a `schedule.txt`. A schedule is played once."""

HUNG_SECONDS = 600


@dataclass(frozen=True)
class Run:
    verdict: Verdict
    summary: str
    seconds: float


@dataclass(frozen=True)
class Checkout:
    root: Path

    def release(self):
        """Return the checkout's version. Raise ValueError if other code would be imported."""
        imported = self._python("-c", "import jepsen_lite; print(jepsen_lite.__file__)")
        if Path(imported.stdout.strip()) != self.root / "jepsen_lite/__init__.py":
            raise ValueError(f"jepsen_lite cannot be imported from {self.root}; name a checkout")
        return self._python("-c", "import huffleraft; print(huffleraft.__version__)").stdout.strip()

    def run(self, service, mode, seed, runs):
        """Test *service* once, and keep the run's files in a folder under *runs*."""
        folder = runs / f"{service.name}-{mode}"
        shutil.rmtree(folder, ignore_errors=True)
        options = [*_options(service), *MODES[mode], f"--seed={seed}", f"--runs={folder}"]
        began = time.monotonic()
        try:
            done = self._python("-m", "jepsen_lite", "run", *options)
        except subprocess.TimeoutExpired:
            self._python("-m", "jepsen_lite", "clean", f"--runs={folder}")
            return Run(Verdict.ERROR, f"The run in {folder} hung, and was killed.", HUNG_SECONDS)
        return Run(*_read_outcome(service, done, folder / "latest"), time.monotonic() - began)

    def _python(self, *arguments):
        environment = os.environ | {"PYTHONPATH": f"{self.root}{os.pathsep}{HERE}"}
        environment.pop("PYTHONDONTWRITEBYTECODE", None)  # Otherwise each run compiles anew.
        return subprocess.run(
            [sys.executable, "-P", *arguments],  # -P keeps the current folder off the import path.
            env=environment,
            capture_output=True,
            text=True,
            timeout=HUNG_SECONDS,
            check=False,
        )


def _options(service):
    class_name = service.name.title().replace("_", "")
    schedule = HERE / "services" / service.name / "schedule.txt"
    faults = f"--replay={schedule}" if schedule.exists() else f"--time-limit={TIME_LIMIT}"
    return [f"--target=services.{service.name}.target:{class_name}", faults]


def _read_outcome(service, done, folder):
    """Return the verdict and the summary of the run in *folder*, whose process was *done*."""
    summary = done.stderr + done.stdout
    results = folder / "results.json"
    if not results.exists():
        return Verdict.ERROR, summary
    files = [folder / "history.jsonl", *folder.glob("nodes/*/log")]
    has_evidence = any(service.evidence in file.read_text("utf-8") for file in files)
    if done.returncode == 0 and not has_evidence:
        return Verdict.ERROR, f"{summary}Neither the history nor a log has {service.evidence!r}."
    return Verdict.of_run(done.returncode, json.loads(results.read_bytes())["gaps"]), summary
