"""`make targets`: run jepsen-lite against other systems, and check for the expected outcomes."""
