"""Change the wall clock of a node's processes, with libfaketime. See docs/jepsen-lite/clocks.md."""
