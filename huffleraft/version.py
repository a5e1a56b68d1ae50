"""The version of huffleraft."""

__version__ = "0.7.0"
