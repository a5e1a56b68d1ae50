"""Planted bugs and mutations, which show that the other tests can fail."""
