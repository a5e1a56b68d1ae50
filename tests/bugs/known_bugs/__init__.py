"""The catalogue of planted bugs, and the program that measures which tests catch them.

`catalogue` lists the bugs for all test programs, and `checks` defines the ways to catch one. The
rest of the package runs each bug against each *layer*, that is, each kind of test (`make mutants`).
The table of results is the *kill matrix*, with one *row* for each bug. A layer *kills* a bug by
failing on it. A *control* is a harmless change, which no layer may report.
"""
