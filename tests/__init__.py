"""The tests, and the programs that search for faults."""

import gc

gc.set_threshold(50_000)  # they make millions of values without cycles, and few with any
