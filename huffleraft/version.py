"""The version of huffleraft."""

__version__ = "0.13.0"
