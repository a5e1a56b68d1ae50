"""The command that runs the progress check of any of the three simulators."""
