"""An alias of `tests.tools.rule_index`, so that `python -m tests.rules` still works."""

import runpy

if __name__ == "__main__":
    runpy.run_module("tests.tools.rule_index", run_name="__main__")
