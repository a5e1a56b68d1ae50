"""Tests of the detection benchmark and its service."""
