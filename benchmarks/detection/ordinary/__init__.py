"""Nine small services without consensus, with switchable bugs.

Each module other than `host`, `rpc` and `storage` is one service. The services use only the
standard library, and do all their I/O through a `Host`. Each bug is a comparison with `bug` at the
place where the mistake would be made. Without a bug, their safety does not depend on any clock or
timeout. benchmarks/detection/README.md cites the sources.
"""
