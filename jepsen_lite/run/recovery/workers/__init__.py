"""Observe the jobs, and the nodes that have no clients.

The rule of recovery takes this as one kind of evidence. Faults use it to wait for a lull, and the
final reads to distinguish stuck workers from `lost_jobs`. Read the modules in this order:

1. `background`: the rules, and all that the rest of a run calls.
2. `watch`: one wait. It follows a `job_watch` and the `traffic`, and ends with what was `watched`.
3. `record`: what the waits have shown so far. Its parts are `roles`, `starts`, `standbys`, `unseen`
   and `progress`. It raises the errors of `unfinished`.
4. `standby_count`, `relays` and `backends`: the further waits of a gate.
"""
