"""The entry point of `python -m tests.verification.search`."""

import sys

from tests.verification.search.command import main

if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
