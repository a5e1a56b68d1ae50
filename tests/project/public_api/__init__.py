"""Tests of the public Python API: its signatures, its types and the page that lists it."""
