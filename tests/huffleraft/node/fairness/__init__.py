"""Tests that one client, whatever it does within the limits, does not stall another."""
