"""Tests of the package huffleraft, in folders that mirror it."""
