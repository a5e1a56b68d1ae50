"""The version of huffleraft."""

__version__ = "0.14.0"
