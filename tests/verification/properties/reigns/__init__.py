"""The short reigns. A *reign* is one server's attempt to lead.

- `search`: runs schedules, and checks them only for damage.
- `habits`: the size of a schedule's cluster, and how often each kind of event happens in it.
- `reign`: how a reign begins, goes on and ends. Read this first.
- `requests`: what clients and operators ask for.
- `scenes`: situations that take several steps to set up.
- `stage`: elections, exchanges of messages, and restarts.
- `network`: which message arrives next, and which ones arrive late.
- `threats`: finds an election that would do damage.
- `moves`: the log of all that was done to a cluster, and how to replay it.
- `shrinking`: reduces such a log to a short script that ends in the same violation.
- `script`: records that script, with the words of its messages.
- `committed`, `comparison`, `conclusion`: whether a change of the core made a difference.
- `situations`: counts the situations that the schedules reach.
"""
