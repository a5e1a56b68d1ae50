"""The checkers for histories of transactions, which follow Elle (Kingsbury and Alvaro, 2020).

Each value is written only once, so a read shows which transactions came before it and which came
after it. These dependencies form a graph. If the graph has a cycle, then the transactions did not
run one after another. The edges of the cycle determine which isolation levels are ruled out.

Suggested reading order:

- `transaction`: the input.
- `graph`: the kinds of dependencies, and the graph.
- `levels`: the anomalies that each isolation level forbids.
- `lists` and `list_anomalies`: what the reads of lists reveal.
- `registers`: what the reads of registers reveal.
- `cycles`: the search for a smallest cycle of each kind.
- `findings`: the sentences that explain an anomaly.
- `version_order` and `cases`: the search for an order of the writes to registers.
- `limits`: what a true verdict can have missed.
- `analysis`: runs the searches above.
- `conclusion`: the verdict, and its words.
- `check`: the two checkers.
"""
