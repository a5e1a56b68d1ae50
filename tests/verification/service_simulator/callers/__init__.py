"""The programs that use the cluster, each with the checks of its own results."""
