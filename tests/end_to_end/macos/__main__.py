"""Run a command in the imitation, as in `python -m tests.end_to_end.macos make test`."""

import os
import resource
import subprocess
import sys
import tempfile
from pathlib import Path


def main():
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    resource.setrlimit(resource.RLIMIT_NOFILE, (256, resource.getrlimit(resource.RLIMIT_NOFILE)[1]))
    with tempfile.TemporaryDirectory(dir="/tmp") as folder:
        Path(folder).chmod(0o755)  # As root, some tests switch to another user.
        # A Mac's temporary directory has a path of 49 characters, which includes a symbolic link.
        Path(folder, "private/var").mkdir(parents=True)
        Path(folder, "var").symlink_to("private/var")
        temporary = f"{folder}/var/folders/".ljust(46, "x") + "/T/"
        Path(temporary).mkdir(parents=True)
        variables = {"TMPDIR": temporary, "PYTHONPATH": str(Path(__file__).with_name("startup"))}
        sys.exit(subprocess.call(sys.argv[1:], env=os.environ | variables))


if __name__ == "__main__":
    main()
