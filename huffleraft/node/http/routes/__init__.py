"""The routes of the native API, each declared next to its handler."""
