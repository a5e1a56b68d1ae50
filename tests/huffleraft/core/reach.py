"""A coverage.py plugin that counts only the code reached through `step` and `recover`.

Those are the only entry points, apart from `apply_rules`, which is a step with other decisions.
Code that runs on import also counts, as do the methods that
construct, compare, print and pickle the core's values, and the functions that report on a server.
"""

from __future__ import annotations

from types import FrameType

from coverage import CoveragePlugin
from coverage.plugin_support import Plugins
from coverage.types import TConfigurable

WAYS_IN = {"step", "apply_rules", "recover"}
OF_VALUES = {"__post_init__", "of", "address_of", "storage_of", "outrun_peers", "explain_outrun"}


class Reach(CoveragePlugin):
    """Labels coverage with the entry point through which the core was called."""

    def dynamic_context(self, frame: FrameType) -> str | None:
        """Return the label for *frame*, or None if it is not an entry point."""
        code = frame.f_code
        if "/huffleraft/core/" not in code.co_filename:
            return None
        name = code.co_name
        if name in WAYS_IN:
            return "recover" if name == "recover" else "step"
        if name == "<module>":
            return "import"
        of_a_value = name in OF_VALUES or (name.startswith("__") and name.endswith("__"))
        return "value" if of_a_value else None


def coverage_init(registry: Plugins, options: TConfigurable) -> None:
    """Register the plugin."""
    registry.add_dynamic_context(Reach())
