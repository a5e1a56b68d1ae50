"""Planned changes to a healthy cluster under steady load, where any error or warning is a bug."""
