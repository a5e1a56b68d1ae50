"""An alias of `python -m tests.verification.search nodes`, or of `alone` with --alone."""

import sys

from tests.verification.search.command import main

if __name__ == "__main__":
    name = "alone" if "--alone" in sys.argv else "nodes"
    rest = [word for word in sys.argv[1:] if word != "--alone"]
    sys.exit(main([name, "--seed=1", "--count=1", "--verbose", *rest]))
