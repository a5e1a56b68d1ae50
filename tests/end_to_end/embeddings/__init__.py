"""Tests of the members in examples/embedding, which run as real processes."""
