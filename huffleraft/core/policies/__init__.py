"""The policies, which keep a cluster working on slow links and disks. Safety needs none of them.

| Module         | What it decides                                  | Through                     |
|----------------|--------------------------------------------------|-----------------------------|
| `giving_way`   | A leader whose quorum stores nothing steps down. | ``step_down``, ``sit_out``  |
| `stalled_disk` | A leader whose own disk hangs steps down.        | ``step_down``               |
| `retention`    | A leader keeps the entries that a peer needs.    | ``keep_from``               |
| `pace`         | Appends fit the peer's link.                     | ``budget``                  |
| `batching`     | Entries gather while an append is in flight.     | ``budget``                  |
| `readiness`    | A server that cannot serve clients leads last.   | the events that it delivers |

`decide` runs the first five before each step, and returns their `Decisions`. They count time in
quorum checks, and change nothing in a server except their `notes`. `readiness` needs a clock and
the state machine, so `Driver` runs it.
"""
