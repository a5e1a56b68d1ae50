"""Tests of the networks for arbitrary processes."""
