"""An alias of the search `power-loss`, which exits with 2 if interrupted."""

import sys

from tests.verification.search.command import main
from tests.verification.search.runner import INTERRUPTED

if __name__ == "__main__":
    code = main(["power-loss", "--images=20000", *sys.argv[1:]])
    sys.exit(2 if code == INTERRUPTED else code)
