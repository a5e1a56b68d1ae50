"""The HTTP/1.1 server: accepts connections, enforces timeouts and parses requests."""
