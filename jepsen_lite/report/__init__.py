"""Render a run, or a checked history, as a self-contained HTML report.

    write_report(run_folder)
    write_history_report(history, check, Path("report.html"))

The report of a run is built only from the files in the run folder, so it can be regenerated at any
time. The page embeds its styles and SVG charts, has no scripts, makes no network requests, and has
light and dark themes.

It starts with the worst finding and the operations that prove it. Charts on a shared time axis then
show the faults, the nodes, throughput, latency and each client's operations. `summary` and
`disk_summary` build the text that ends a run in the terminal from the same data.

Only a finding of `every-message` has a message diagram. There is no table of final node states.

Suggested reading order: `results`, `data` and `folder` (the input), `markup`, `labels` and `axis`
(drawing helpers), `lanes`, `clients` and `performance` (the charts), `close_up`, `cycle`,
`coincidence` and `findings` (the proofs), `missing_writes`, `counter_drops`, `outages`,
`disk_wording` and `power_section` (what power losses took), `log_excerpts` and `log_section` (the
nodes' output), `effects`, `tables`, `page`.
"""
