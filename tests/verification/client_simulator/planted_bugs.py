"""An alias of `python -m tests.verification.service_simulator.planted_bugs`."""

import sys

from tests.verification.service_simulator.planted_bugs import main

if __name__ == "__main__":
    sys.exit(main())
