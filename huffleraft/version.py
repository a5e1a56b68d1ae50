"""The version of huffleraft."""

__version__ = "0.9.0"
