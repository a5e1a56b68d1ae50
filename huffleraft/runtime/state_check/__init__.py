"""The state check: members compare hashes of their states from time to time."""
