"""The version of huffleraft."""

__version__ = "0.12.0"
