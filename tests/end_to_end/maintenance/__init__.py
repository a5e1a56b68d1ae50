"""Planned changes to real processes under load."""
