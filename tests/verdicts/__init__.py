"""One table for one rule: a check passes only if it saw what its claim needs.

`table.py` has a row for each command, public function and model that gives a verdict. A row gets
four inputs: nothing, half of an input, a system that does no work, and something unusual but
correct. The first three must be unknown, and the last must pass, unless its cell says why not.

A model gets no hand-written half. `test_models.py` checks two properties of every model instead, on
the generated histories of `lagging.py`.

`rows.py` defines rows and cells, and the other modules hold the inputs of each kind of check.
"""
