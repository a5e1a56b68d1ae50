"""The version of huffleraft."""

__version__ = "0.6.0"
