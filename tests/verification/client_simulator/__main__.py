"""An alias of `python -m tests.verification.search clients`, which runs seed 1 by default."""

import sys

from tests.verification.search.command import main

if __name__ == "__main__":
    sys.exit(main(["clients", "--seed=1", "--count=1", "--verbose", *sys.argv[1:]]))
