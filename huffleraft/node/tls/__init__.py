"""TLS for nodes and clients: certificates, identities, and a TLS stream for asyncio and trio."""
