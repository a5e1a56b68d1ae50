"""Tests of the documentation, the help, the public API and generated files."""
