"""Tests of the proof in spec/proof."""
