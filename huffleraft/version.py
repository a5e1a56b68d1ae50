"""The version of huffleraft."""

__version__ = "0.8.0"
