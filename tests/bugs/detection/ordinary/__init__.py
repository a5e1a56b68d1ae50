"""Tests of the services that do not use Raft."""
