"""Tests of the target maelstrom and of its example nodes."""
