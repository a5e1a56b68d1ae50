"""The state check: members periodically compare hashes of their states to detect divergence."""
