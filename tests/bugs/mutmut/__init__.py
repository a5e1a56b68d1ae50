"""Mutation testing: checks that the tests notice a random sample of small changes to the source."""
