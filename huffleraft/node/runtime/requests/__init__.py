"""Client requests: how a node queues them, passes them to the core or the leader, and responds."""
