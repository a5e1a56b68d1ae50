"""The version of huffleraft."""

__version__ = "0.4.0"
