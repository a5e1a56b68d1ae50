"""Small helpers that the whole suite uses: time, folders, JSON lines, seeds and values."""
