"""Small helpers that the whole suite uses, such as for time, folders, seeds and former names."""
