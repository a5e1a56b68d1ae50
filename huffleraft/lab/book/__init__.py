"""The book, for readers without a checkout. `pages` finds it, and `text` and `web` render it."""
