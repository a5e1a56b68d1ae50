"""An alias of the search `core`. With --bug, 0 means that a check caught it."""

import sys

from tests.verification.search.command import parse
from tests.verification.search.runner import HUNG, INTERRUPTED, Runner
from tests.verification.search.worker import CRASHED

if __name__ == "__main__":
    plan = parse(["core", "--seconds=30", *sys.argv[1:]])
    runner = Runner(plan)
    code = runner.run()
    if "bug" in plan.options and "steps" not in plan.options and code != INTERRUPTED:
        checks = set().union(*runner.totals[0].failed.values()) - {CRASHED, HUNG}
        code = 0 if checks else 1
    sys.exit(code)
