"""The TCP transport between nodes: connections, handshakes and message framing."""
