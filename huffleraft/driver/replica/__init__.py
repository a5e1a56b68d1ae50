"""`Replica`, and the parts that only it needs. A whole node uses none of this package.

Programs import the public names from `huffleraft.driver`. Read the modules in this order:

1. `replica` is the class itself. `requests` and `member_changes` pass the host's requests to the
   driver, and `results` defines what the host gets back.
2. `journal` is the format of the durable state, and `journal_writer` produces its writes.
   `bootstrap` makes a journal from existing data.
3. `packets` is the format on the network. `addresses` says where a packet goes. `peers`, `origins`
   and `overlaps` find out whether its sender is a member of this cluster.
4. `frames` and `values` are the encodings that journals and packets share.
5. The package `snapshots` takes, stores and transfers snapshots. Meanwhile, `signs_of_life` shows
   the leader that a busy follower is alive.
"""
