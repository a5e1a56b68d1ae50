"""The clients' locks.

`waiting` and `queue` acquire a lock, `locks` renews and releases it, and `transactions` writes
under its protection. These modules consist of generators that do no I/O. `async_lock` and
`sync_lock` run them.
"""
