"""Crash tests of the files that huffleraft itself writes."""
