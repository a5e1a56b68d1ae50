"""Tests that no client stalls another, and that every operation keeps up with the log."""
