"""Write your own Raft, and have it tested. See docs/book/labs.md.

`interface` has what a learner's server uses, and `template/` the files of `huffleraft lab new`.
`solution` is a whole Raft. `solution_with_clients` adds stage 6, and `solution_with_membership`
stage 7. The tests are in these modules, from the bottom up:

- `rules` names what can go wrong, and where the book explains it.
- `logs` works out the servers' logs from their messages, and `known` remembers their promises.
- `voters` has the configuration that each server uses.
- `elections` checks votes, `commits` knows what is really committed, `saves` checks the disks,
  and `clients` checks replies and reads.
- `referee` checks every action of a server, with the help of those.
- `host` records a server's calls, and `programs` passes on those of a server in another language.
- `design` has what a server declares about itself, and `links` the rules of an ordered network.
- `world` runs the servers one step at a time, `prints` captures their output, and `watchdog`
  interrupts an endless step.
- `clock` puts the steps in order, `faults` disturbs them, and `reigns` scripts the leaders.
- `storm` combines those into scenarios, and `calm` then checks for progress.
  `membership_storm` and `membership_calm` do that in stage 7.
- `search` performs a run, `shrink` shortens one that fails, and `repeats` checks that it repeats.
- `report` explains a failure, with `diagram`, `descriptions` and `stalls`. `advice` finds waste.
- `stages` performs the runs of a stage, and `workers` spreads them over several processes.
  `reached` counts the situations in those runs, and finds the gaps.

`node` runs a server as a real process.
"""

from huffleraft.lab.interface import (
    AppendEntries,
    AppendEntriesResponse,
    Entry,
    Host,
    InstallSnapshot,
    RequestVote,
    RequestVoteResponse,
    Saved,
    Snapshot,
    stamp_of,
)
from huffleraft.lab.stages import check_stage

__all__ = [
    "AppendEntries",
    "AppendEntriesResponse",
    "Entry",
    "Host",
    "InstallSnapshot",
    "RequestVote",
    "RequestVoteResponse",
    "Saved",
    "Snapshot",
    "check_stage",
    "stamp_of",
]
