"""Run a new cluster without faults (`control`) or with the same faults (`repetition`)."""
