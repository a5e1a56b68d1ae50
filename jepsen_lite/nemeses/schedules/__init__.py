"""The faults of a run as a text file that can be edited and replayed on real nodes.

docs/jepsen-lite/replay.md describes the file. `steps` hands each line to its action, `reading` and
`writing` handle whole files, and `playing` injects the faults.
"""

from typing import Final

SCHEDULE: Final = "schedule.txt"
"""The name of the file in a run's folder."""
