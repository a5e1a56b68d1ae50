"""Planted bugs, which show that the other tests can fail."""
