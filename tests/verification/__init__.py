"""Simulators, searches, and the tests of the specification and the proof."""
