"""Run commands once, on the leader, and replicate what they change. This is the default way.

`machine` is the state machine. It has the `runner` run a batch of commands, and applies the log
entries that `batches` and `difference` define. `stored` turns the state into rows, and `views`
gives each query a copy of it. `clock` has the cluster's time, and `costs` warns about slow calls.
"""
