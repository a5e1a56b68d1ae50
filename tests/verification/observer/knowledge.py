"""What a member durably knows of its committed entries must never shrink, however often it starts.

A core forgets its commit index in a restart. The stored `History` is then the only thing that keeps
a leader on older copies from overwriting those entries.
"""

from huffleraft.core.invariants import require
from huffleraft.driver.history import LEADERSHIPS_MAX, History


def require_no_less(name: str, before: History, after: History) -> None:
    """Check that *after* has the commit index of *before*, and each of its committed positions."""
    message = "{} has stored {}, and then {}"
    require(after.committed >= before.committed, "KnowledgeIsKept", message, name, before, after)
    if after.leaderships == before.leaderships or len(after.leaderships) == LEADERSHIPS_MAX:
        return
    for index in (*(row.first_index for row in before.leaderships), before.committed):
        if known := before.position_at(index):
            now = after.position_at(index)
            is_kept = now is not None and now.term == known.term and known.token in (0, now.token)
            require(is_kept, "KnowledgeIsKept", message, name, before, after)
