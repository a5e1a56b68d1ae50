"""An alias of `tests.tools.diagram`, so that `python -m tests.diagram` still works."""

import runpy

if __name__ == "__main__":
    runpy.run_module("tests.tools.diagram", run_name="__main__")
