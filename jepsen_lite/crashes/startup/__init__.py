"""This folder is on the `PYTHONPATH` of a recorded run. See `jepsen_lite.crashes.flushing`."""
