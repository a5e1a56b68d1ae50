"""Test the wheel on CPython for Windows, under Wine. Other arguments go to pytest."""

import argparse
import os
import sys

import pytest

from tests.end_to_end.windows import wine
from tests.end_to_end.windows.programs import UNDER_WINE

TESTS = ("tests/end_to_end/test_windows.py", "tests/end_to_end/windows/only_under_wine.py")


def main():
    parser = argparse.ArgumentParser(prog="python -m tests.end_to_end.windows", description=__doc__)
    _, others = parser.parse_known_args()
    os.chdir(wine.ROOT)
    os.environ[UNDER_WINE] = "1"
    try:
        for step in wine.install():
            sys.stderr.write(f"installing {step}\n")
        try:
            wine.start()
            return pytest.main(
                [*TESTS, "-m", "", "--timeout=600", "--timeout-method=signal", *others]
            )
        finally:
            wine.stop()
    except wine.SetupError as error:
        parser.exit(2, f"nothing was tested: {error}\n")
    except KeyboardInterrupt:
        return 130


if __name__ == "__main__":
    sys.exit(main())
