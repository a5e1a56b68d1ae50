"""A build hook that keeps the pages' links to source code working in an installation.

The wheel has the pages in `huffleraft/share`, two folders further from the packages.
"""

import re
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface

_SHARE = Path("huffleraft/share")
_LINK_TO_PACKAGE = re.compile(rb"\]\((?=(\.\./)*(huffleraft|jepsen_lite)[/)])")


class LinkHook(BuildHookInterface):
    """Replaces each page with a copy whose links suit the wheel."""

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        """Write the copies, and add them to the build."""
        self._copies = TemporaryDirectory()
        if version == "editable":
            return
        pages = [
            file.relative_path
            for file in self.build_config.builder.recurse_included_files()
            if file.path.endswith(".md") and Path(file.distribution_path).is_relative_to(_SHARE)
        ]
        for page in (*self.config["top-level-pages"], *pages):
            copy = Path(self._copies.name, page)
            copy.parent.mkdir(parents=True, exist_ok=True)
            copy.write_bytes(_LINK_TO_PACKAGE.sub(b"](../../", Path(self.root, page).read_bytes()))
            build_data["force_include"][str(copy)] = str(_SHARE / page)

    def finalize(self, *_: object) -> None:
        """Delete the copies."""
        self._copies.cleanup()
