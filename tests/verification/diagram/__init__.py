"""Draws a run of a Raft cluster as a sequence diagram, in text or SVG.

`of_cluster` builds a diagram from a scripted scenario, a run that Hypothesis generated, or a
counterexample. `huffleraft.notation.diagram` defines diagrams and renders them as text, and `svg`
renders SVG.
"""

from huffleraft.notation.diagram import Diagram, Kind, Note, Row, as_text
from tests.verification.diagram.of_cluster import diagram_of

__all__ = ["Diagram", "Kind", "Note", "Row", "as_text", "diagram_of"]
