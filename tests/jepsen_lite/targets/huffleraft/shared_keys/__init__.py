"""Tests of the judge of the shared keys."""
