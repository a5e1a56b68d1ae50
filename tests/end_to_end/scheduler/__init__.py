"""Tests of the scheduler in the examples."""
