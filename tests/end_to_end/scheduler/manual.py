"""The code of the manual's page on leading."""

import re
from pathlib import Path

_PAGE = Path(__file__).parents[3] / "docs/embed/leading.md"


def _block(containing):
    blocks = re.findall(r"```python\n(.*?)```", _PAGE.read_text("utf-8"), re.DOTALL)
    (block,) = (text for text in blocks if containing in text)
    return block


ASYNC_FORM = _block("async def run_periodically")
BLOCKING_FORM = _block("\ndef run_periodically")
FENCE = _block("def publish")
