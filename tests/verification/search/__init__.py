"""One runner for every simulator and seeded search (`make search`).

`table` lists the searches, and `adapters` makes each of them a function from a seed to a `Result`.
A `worker` process calls that function, and `runner` hands out the seeds and keeps the `totals`.
`command` turns the command line into a `plan`.
"""
