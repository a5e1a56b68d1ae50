"""Every example in the README and in `--help` runs as written, and exits with the expected code.

The stage `examples` of the full run has the long ones. `test_docs.py` runs the README's `sh` and
`python` blocks.
"""

import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
from dataclasses import dataclass
from urllib.request import ProxyHandler, build_opener

import pytest

from tests.jepsen_lite.machine.disks.machine import require_disks
from tests.project.test_docs import ROOT, Reader
from tests.project.test_help import APPS, help_of, validate
from tests.stages.table import load_stages
from tests.support.processes import Running


@dataclass(frozen=True)
class Expected:
    """The exit code of an example, and a part of its output."""

    code: int
    output: str
    after: str = ""
    """The commands that the reader has already run, one on each line."""
    is_server: bool = False
    """Whether it runs until Ctrl-C."""


PASSES, FINDS_A_BUG = Expected(0, "verdict: true"), Expected(1, "verdict: false")
SURVIVES = Expected(0, "check accepted")
DEV, PUT = "huffleraft dev", "huffleraft kv put greeting hello"
PLANT = "jepsen-lite run --simulated --seed 7 --plant stale-reads --faults isolate-leader"

SHORT = {
    "huffleraft playground": Expected(0, "Press Ctrl-C", is_server=True),
    "huffleraft lab new my-raft": Expected(0, "my-raft"),
    "huffleraft examples": Expected(0, "guest_list"),
    DEV: Expected(0, "the cluster is ready", is_server=True),
    PUT: Expected(0, "", after=DEV),
    "huffleraft kv get greeting": Expected(0, "hello", after=f"{DEV}\n{PUT}"),
    "huffleraft cluster status": Expected(0, "leader", after=DEV),
    "huffleraft config check --config node.toml": Expected(0, ""),
    "huffleraft config show --origin --config node.toml --id n1": Expected(0, "node.toml"),
    PLANT: Expected(1, "reads were stale"),
    "jepsen-lite doctor": Expected(0, "power"),
    "jepsen-lite check --model kv history.edn": Expected(0, "Linearizable"),
    "jepsen-lite crash-test --run A --check B": SURVIVES,
    'jepsen-lite crash-test --run "$PWD/save" --check "$PWD/verify" --errors EIO': SURVIVES,
    "jepsen-lite crash-test --setup 'echo old > f' --run 'echo new > f' "
    "--check 'grep -x -e old -e new f'": Expected(1, "check rejected"),
}

LONG = {
    "jepsen-lite app .": PASSES,
    "jepsen-lite app . --command 'python shop.py' --login ann:secret": PASSES,
    """jepsen-lite app . --create 'POST /books {"title": "$N"}' --fetch '/books/{id}'""": PASSES,
    "jepsen-lite run": PASSES,
    "jepsen-lite run --nodes 3 --time-limit 20": PASSES,
    "jepsen-lite run --workload mixed --faults kill,partition": PASSES,
    "jepsen-lite run --simulated --seed 7 --plant stale-reads": FINDS_A_BUG,
    "jepsen-lite shrink runs/latest": Expected(1, "still fails after 1 fault", after=f"! {PLANT}"),
    "jepsen-lite run --target etcd": PASSES,
    "jepsen-lite run --target etcd --workload set --faults pause": PASSES,
    "jepsen-lite run --target redis --thorough": FINDS_A_BUG,
    "jepsen-lite run --bin ./my-node --workload broadcast": PASSES,
    "jepsen-lite check runs/latest": Expected(
        0, "verdict: true", after="jepsen-lite run --simulated --seed 7 --nodes 3 --time-limit 2"
    ),
}

STAGES = {"make test", "make chaos", "make site"}
INSTALL = "pip install path/to/huffleraft"
SERVE = "python3 -m http.server --bind 127.0.0.1 -d build/site"
IN_A_CHECKOUT = {
    "pip install -e '.[test,spec,proof]'": "Successfully installed",
    'pytest -x -m "" tests/verification/properties/test_any_schedule.py': " passed",
    "huffleraft spec check figure8": "holds",
    "python -m spec.proof": "Proved for any number of servers",
}
"""The commands of the README's evidence in order, each with a part of its output."""

SAVE = "#!/bin/sh\necho new > draft && sync draft && mv draft f && sync . && echo saved\n"
VERIFY = "#!/bin/sh\nif grep -q saved || [ -e f ]; then grep -qx new f; fi\n"
BROADCAST = shlex.join([sys.executable, str(ROOT / "examples/maelstrom/broadcast.py")])
FILES = {
    "A": SAVE,
    "B": VERIFY,
    "save": SAVE,
    "verify": VERIFY,
    "my-node": f"#!/bin/sh\nexec {BROADCAST}\n",
    "Procfile": "web: python shop.py\n",
    "shop.py": (ROOT / "tests/jepsen_lite/targets/app/shop.py").read_text("utf-8"),
    "node.toml": 'data-dir = "data"\n',
    "history.edn": """
        {:process 0, :type :invoke, :f :write, :value ["x" 1]}
        {:process 0, :type :ok, :f :write, :value ["x" 1]}
        {:process 1, :type :invoke, :f :read, :value ["x" nil]}
        {:process 1, :type :ok, :f :read, :value ["x" 1]}
    """,
}
"""The reader's own files, which the examples name."""

QUOTED_COMMAND = r"`((?:huffleraft|jepsen-lite|make|pip|pytest|python3?|curl)\s[^`]+)`"


def commands_in(blocks, quoted):
    """Return the lines of *blocks* and the *quoted* commands, without comments or line breaks."""
    lines = "\n".join(blocks).replace("\\\n", " ").splitlines()
    return {" ".join(line.partition(" #")[0].split()) for line in (*lines, *quoted)} - {""}


def examples_in_help(text):
    listed = re.findall(r"(?ms)Examples?:$\s*(.*?)(?:\n\n|\Z)", text)
    indented = re.findall(r"(?m)^ {4,6}((?:huffleraft|jepsen-lite) (?:.*\\\n)*.*)", text)
    quoted = re.findall(rf"(?:xample|such\s+as|as\s+in)[:,]?\s+{QUOTED_COMMAND}", text)
    return commands_in(listed + indented, quoted)


def examples_in_markdown(text):
    fence = re.compile(r"(?ms)^```(\w*)\n(.*?)^```")
    ignored = {"sh", "python", "text"}  # The last is for output.
    fenced = [block for language, block in fence.findall(text) if language not in ignored]
    prose = fence.sub("", text)
    return commands_in(
        fenced + re.findall(r"(?m)^ {4}.*", prose), re.findall(QUOTED_COMMAND, prose)
    )


def help_pages(name, command):
    yield help_of(name)
    for word in command.list_commands(None) if hasattr(command, "commands") else ():
        yield from help_pages(f"{name} {word}", command.get_command(None, word))


@pytest.fixture
def reader(tmp_path):
    for name, text in FILES.items():
        (tmp_path / name).write_text(text)
        (tmp_path / name).chmod(0o755)
    with Reader(tmp_path) as reader:
        del reader.environment["HUFFLERAFT_NODES"]
        reader.environment["PATH"] += f"{os.pathsep}{tmp_path}"
        reader.environment["BROWSER"] = "true"
        yield reader


@pytest.mark.long
def test_every_example_is_run():
    found = examples_in_markdown((ROOT / "README.md").read_text("utf-8"))
    for name, app in APPS.items():
        found.update(*map(examples_in_help, help_pages(name, app)))

    assert found == {*SHORT, *LONG, *STAGES, *IN_A_CHECKOUT, INSTALL, SERVE}
    assert {stage.command.removesuffix(" SEED=1") for stage in load_stages(ROOT)} >= STAGES


@pytest.mark.parametrize(
    "find,text",
    [
        (examples_in_help, "  Examples:\n  huffleraft a \\\n    b  # c\n\n  Exit codes:"),
        (examples_in_help, "  Example:\n\n  huffleraft a b\n"),
        (examples_in_help, "  Try this:\n    huffleraft a \\\n    b\n"),
        (examples_in_help, "  Unlike `huffleraft c`, for example\n  `huffleraft a\n  b`."),
        (examples_in_markdown, "Try this:\n\n    huffleraft a b  # c\n"),
        (examples_in_markdown, "Try `huffleraft a\nb`."),
        (examples_in_markdown, "```sh\nhuffleraft c\n```\n\n```bash\nhuffleraft a b\n```\n"),
    ],
)
def test_an_example_is_found_however_it_is_written(find, text):
    assert find(text) == {"huffleraft a b"}


@pytest.mark.long
def test_the_long_examples_have_valid_options(reader, monkeypatch):
    monkeypatch.chdir(reader.directory)
    for example in LONG:
        validate(example)


@pytest.mark.full
@pytest.mark.timeout(600)
@pytest.mark.parametrize(
    "example", [*SHORT, *(pytest.param(example, marks=pytest.mark.full) for example in LONG)]
)
def test_an_example_exits_with_its_code(example, reader):
    expected, environment = (SHORT | LONG)[example], reader.environment
    if example.startswith("jepsen-lite"):  # its nodes must not inherit the settings for `dev`
        environment = reader.environment = {"PATH": environment["PATH"]}
    if "crash-test" in example:
        require_disks()
    for command in expected.after.splitlines():
        reader.types("sh", command)

    if expected.is_server:
        with Running(*shlex.split(example)[1:], env=environment) as server:
            try:
                server.line(expected.output)
            finally:
                server.send(signal.SIGINT)
                code, output = server.end(), server.report()
    else:
        code, output = shell(f"exec {example}", reader.directory, environment)

    assert code == expected.code, output
    assert expected.output in output


@pytest.mark.full
def test_the_site_is_served_with_the_type_that_its_modules_need(reader):
    shutil.copytree(ROOT / "docs/site/assets", reader.directory / "build/site/assets")
    environment = os.environ | reader.environment | {"PYTHONUNBUFFERED": "1"}
    on_a_free_port = [*shlex.split(SERVE), "0"]

    with subprocess.Popen(
        on_a_free_port, cwd=reader.directory, env=environment, stdout=subprocess.PIPE, text=True
    ) as server:
        try:
            address = re.search(r"http://[\d.:]+", server.stdout.readline())[0]
            with build_opener(ProxyHandler({})).open(f"{address}/assets/figure.js") as response:
                assert response.headers.get_content_type().endswith("/javascript")
        finally:
            server.kill()


@pytest.mark.full
@pytest.mark.timeout(600)
def test_the_quick_start_installs_both_programs_in_another_project(tmp_path):
    subprocess.run(["git", "clone", "--quiet", ROOT, tmp_path / "path/to/huffleraft"], check=True)
    commands = [INSTALL, *(f".venv/bin/{program} --help" for program in APPS)]

    code, output = shell(" && ".join(commands), tmp_path, new_venv(tmp_path))

    assert code == 0, output


@pytest.mark.full
@pytest.mark.timeout(900)
@pytest.mark.skipif(not shutil.which("java"), reason="Java is not installed")
def test_the_evidence_holds_in_a_fresh_clone(tmp_path):
    subprocess.run(["git", "clone", "--quiet", ROOT, tmp_path], check=True)
    environment = new_venv(tmp_path)

    for command, expected in IN_A_CHECKOUT.items():
        code, output = shell(command, tmp_path, environment)
        assert code == 0, output
        assert expected in output


def new_venv(directory):
    """Create a virtual environment in *directory*, and return the variables that activate it."""
    subprocess.run([sys.executable, "-m", "venv", directory / ".venv"], check=True)
    return {"PATH": f"{directory / '.venv/bin'}{os.pathsep}{os.environ['PATH']}"}


def shell(command, directory, environment):
    """Return the exit code and the output of *command*."""
    done = subprocess.run(
        ["sh", "-c", command],
        cwd=directory,
        env=os.environ | environment,
        capture_output=True,
        text=True,
        check=False,
    )
    return done.returncode, done.stdout + done.stderr
