"""Tests of the documentation, the help, CI, the public API and generated files."""
