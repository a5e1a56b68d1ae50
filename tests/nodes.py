"""An alias of `tests.tools.node_simulator`, so that `python -m tests.nodes` still works."""

import runpy

if __name__ == "__main__":
    runpy.run_module("tests.tools.node_simulator", run_name="__main__")
