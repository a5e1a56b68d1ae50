# Type checkers cannot follow support/former_paths.py, which provides this module at run time.
from jepsen_lite.targets.huffleraft.shrink import *  # noqa: F403
