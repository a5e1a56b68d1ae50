import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.container import in_container, require_container


@pytest.fixture
def shell(tmp_path):
    """Runs a shell command in the container, in `tmp_path`, with the project installed."""
    require_container()
    tmp_path.chmod(0o777)
    env = {"PATH": f"{Path(sys.executable).parent}:{os.defpath}", "TMPDIR": str(tmp_path)}

    def run(command, as_root=False, options=()):
        words = in_container(*options, "sh", "-c", command, as_root=as_root)
        return subprocess.run(
            words, cwd=tmp_path, env=env, capture_output=True, text=True, check=False
        )

    return run
