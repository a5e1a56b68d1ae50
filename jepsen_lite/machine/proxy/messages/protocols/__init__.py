"""One reader for each family of protocols. A reader finds the end and the label of a message."""
