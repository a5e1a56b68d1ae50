"""Tests of a whole node's memory, which depends on its HTTP server, runtime and store alike."""
