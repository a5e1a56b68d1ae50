"""The version of huffleraft."""

__version__ = "0.11.0"
