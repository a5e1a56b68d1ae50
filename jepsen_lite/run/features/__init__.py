"""The components that a run may have besides its system, its load and its faults."""
