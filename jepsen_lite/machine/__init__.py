"""What a run uses of the machine that it runs on."""
