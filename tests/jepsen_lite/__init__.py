"""Tests of the package jepsen_lite, in folders that mirror it."""
