"""Clusters that earlier releases stored, which every later release must open whole.

`version-N.tar.xz` was written by the first release whose new clusters had cluster version N:

| Cluster version | Release | Commit |
|--|--|--|
| 1 | 0.1.0 | 559c168 |
| 4 | 0.2.0 | 2a13f0a |
| 6 | 0.3.0 | 70630ac1 |
| 7 | 0.5.0 | 4fb53f76 |
| 8 | 0.11.0 | 257965f2 |
| 9 | 0.12.0 | ede7282f |

Each has `keys/`, the directories of three killed nodes. From version 4 on, it also has
`keys.backup`, and the same for the class `Ledger` in `ledger/` and `ledger.backup`. `expected.json`
has what that release said about them. Add an archive with `record.py`, and never replace one.
"""
