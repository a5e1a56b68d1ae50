"""A campaign runs one test per seed, for consecutive seeds, and summarizes the results.

    async with Campaign(folder, 1, jobs=2, make_plan=plan_for_seed) as campaign:
        await campaign.run_for(seconds=600)
    print(*summary(campaign.runs).lines)

`coordinator` gives the plans to any `concurrent.futures.Executor`, and records the `results`.
The executor is a `process_pool` by default, and can be a `dask_cluster`. Each `worker` performs
and checks whole runs, provided that it has the same `version`. It sends a run's folder back as an
`archive`, so the workers need no shared folder.

A `simulated_campaign` simulates huffleraft. A `target_campaign` runs real processes of any target,
and has its own `target_plans`, `target_worker` and `target_summary`. Each of its runs is a process
of `jepsen-lite run` under a `supervisor`. Both kinds of summary share their `conclusion`.
"""

from jepsen_lite.campaign.coordinator import CampaignStopped
from jepsen_lite.campaign.simulated_campaign import Campaign
from jepsen_lite.campaign.simulated_summary import summary
from jepsen_lite.targets.huffleraft.campaign_plans import plan_for_seed

__all__ = ["Campaign", "CampaignStopped", "plan_for_seed", "summary"]
