"""Small correct services, which jepsen-lite must keep passing.

Planted bugs show that a check can fail. These services show that it spares a system that works as
the manual asks. Each must get the best verdict that any release has given it.

To add one, give it a folder in `services/` and a row in `catalogue.py`, and record its verdicts
with each release in `verdicts.csv`. Do not change a service to suit a new rule, because users do
not change theirs.
"""
