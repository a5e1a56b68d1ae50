"""write-file-atomic: on a nearly full disk, a part of the new file replaces the old one.

Install it with npm, and put that `node_modules` into NODE_PATH.

write-file-atomic writes its temporary file with one call, and ignores the count. If the disk fills
up during that call, it syncs the part that did fit, renames it over the good file, and reports
success.
"""

from pathlib import Path

from jepsen_lite import crash_test

setup = "printf old > settings"

run = """node -e 'require("write-file-atomic").sync("settings", "new".repeat(3000))'"""

errors = "ENOSPC"


def check(_acknowledged):
    text = Path("settings").read_text("ascii")
    assert text in {"old", "new" * 3000}, f"found {len(text)} bytes"


if __name__ == "__main__":
    print(crash_test(run, check, setup=setup, errors=errors))
