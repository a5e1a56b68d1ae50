"""Write the index of Raft rules, and list the rules that lack code, a test or a planted bug.

Run it as `python -m tests.project.rule_index`.
"""

from __future__ import annotations

import sys

from tests.project.rule_index.mapping import rule_map
from tests.project.rule_index.page import PAGE, page


def main() -> int:
    """Write the index of rules, and print any gaps in it. Return 1 if there are gaps."""
    found = rule_map()
    PAGE.write_text(page(found), "utf-8")
    missing = [gap for _, rules in found for one in rules for gap in one.gaps()]
    sys.stderr.writelines(f"{gap}\n" for gap in missing)
    return bool(missing)


if __name__ == "__main__":
    sys.exit(main())
