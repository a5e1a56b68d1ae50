"""The targets that come with jepsen_lite. Each one is imported only when it is used."""
