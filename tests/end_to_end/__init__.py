"""Tests with real processes, other systems and other platforms."""
