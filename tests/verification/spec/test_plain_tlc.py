"""Each model runs in TLC alone, with the commands that `spec/README.md` gives."""

import re
import shutil
import subprocess

import pytest

from tests.verification.spec.test_glossary import README, SPECIFICATION

pytestmark = [pytest.mark.full, pytest.mark.timeout(300)]

EXPLORE, SIMULATE = re.findall(r"^java (-cp tla2tools\.jar .*) \w+$", README, re.MULTILINE)
MODELS = SPECIFICATION.models() | SPECIFICATION.deep_models()
SMALL = 1500
"""TLC finishes a model with at most this many states. It only starts a larger one."""


@pytest.fixture
def run_until(tlc, tmp_path):
    """Return a function that runs TLC until it prints a given text, and returns its output."""
    for file in SPECIFICATION.folder.glob("*.*"):
        shutil.copy(file, tmp_path)
    (tmp_path / "tla2tools.jar").symlink_to(tlc.jar)

    def run(options, module, text):
        java = tlc.java, "-XX:TieredStopAtLevel=1", f"-Djava.io.tmpdir={tmp_path}"
        command, output = [*java, *options.split(), module], ""
        with subprocess.Popen(command, cwd=tmp_path, stdout=subprocess.PIPE, text=True) as process:
            try:
                while text not in output and (line := process.stdout.readline()):
                    output += line
            finally:
                process.kill()
        assert "Error" not in output, output
        assert text in output, output
        return output

    return run


# The behaviours of `progress` end, so that TLC needs the option -deadlock.
@pytest.mark.parametrize("name", ["progress", "solo", "figure8", "deep-crashes"])
def test_tlc_explores_the_model(name, run_until):
    module, states = MODELS[name].module, SPECIFICATION.counts()[name].distinct
    if states > SMALL:
        run_until(EXPLORE, module, "Finished computing initial states: 1 distinct state")
    else:
        output = run_until(EXPLORE, module, "Finished in")
        assert "No error has been found" in output
        assert f" {states} distinct states found, 0 states left" in output


@pytest.mark.parametrize("name", SPECIFICATION.simulations())
def test_tlc_simulates_the_model(name, run_until):
    run_until(SIMULATE, SPECIFICATION.simulations()[name].module, "Finished in")
