"""Programs that stand for a port."""

import sys

from huffleraft.shipped import EXAMPLES

ADAPTER = [sys.executable, str(EXAMPLES / "core_adapter.py")]


def program(source):
    return [sys.executable, "-c", source]


def adapter(setup):
    """Return the example adapter, which runs the code *setup* first. There it is `adapter`."""
    start = f"import sys; sys.path.insert(0, {str(EXAMPLES)!r}); import core_adapter as adapter"
    return program(f"{start}\n{setup}\nadapter.main()")


def with_slip(module, old, new):
    """Return the example adapter on a core in whose *module* the text *old* has become *new*."""
    return program(
        "from huffleraft.playground.import_hook import Patch, patch_imports\n"
        f"patch_imports([Patch('huffleraft.core.{module}', {old!r}, {new!r})])\n{adapter('')[-1]}"
    )


TERSE_ADAPTER = adapter("""
encode = adapter.encode
def terse(value):
    data = encode(value)
    if not isinstance(data, dict):
        return data
    return {"other": 0} | {name: one for name, one in data.items() if one and one != "it is time"}
adapter.encode = terse
sys.stdout.reconfigure(newline="\\r\\n")
""")
"""It leaves out empty fields and a halt's reason, adds a field, and has Windows line endings."""
