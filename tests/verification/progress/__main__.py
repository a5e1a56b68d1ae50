"""An alias of `python -m tests.verification.search progress-NAME`, which takes --simulator NAME."""

import argparse
import sys

from tests.verification.search.command import main

if __name__ == "__main__":
    parser = argparse.ArgumentParser(
        prog="python -m tests.verification.progress", description=__doc__
    )
    parser.add_argument("--simulator", choices=("core", "hosts", "nodes"), required=True)
    chosen, rest = parser.parse_known_args()
    sys.exit(main([f"progress-{chosen.simulator}", "--count=100", "--keep-going", *rest]))
