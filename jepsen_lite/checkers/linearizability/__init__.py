"""The checkers that search for a linearization of a history.

Suggested reading order:

- `calls`: the input of the search.
- `brute`: a simple brute-force search, used as a reference.
- `layout`, `chains` and `search`: the fast search.
- `replay`: verifies a linearization that the search found.
- `window`: subsets of a history that are enough to refute it.
- `one_key`: combines the modules above to check one key.
- `shrink`, `sentence` and `violation`: minimize and explain a counterexample.
- `zones` and `decide`: a faster method for long histories whose values do not repeat.
- `linearizable`: checks a whole history.
- `lost_writes` and `registers`: turn the result into findings.
- `mutation`: measures how sensitive the check was.
- `any_search`, `any_model`, `objects` and `own_model`: models that are given as a function.
"""
