"""FireWorks stores 330 workflows with nested specifications, runs 150 steps and reports. See run.mjs."""

import json
import sys

from fireworks import Firework, FWorker, LaunchPad, PyTask, Workflow
from fireworks.core.rocket_launcher import launch_rocket
from fireworks.features.fw_report import FWReport


def report(step, answer=""):
    print("=", step, json.dumps(answer), flush=True)


def workflow(n):
    """A diamond of four steps. Their priorities differ, so that every server runs the same ones."""
    sites = [{"species": [{"element": "Si", "occu": 1}], "abc": [k / 7.1, k / 3.3, n / 9.7]} for k in range(40)]
    steps = [
        Firework(
            PyTask(func="math.sqrt", args=[k], stored_data_varname="root"),
            spec={"_priority": (n * 7) % 331 * 4 + k, "structure": {"sites": sites}},
            name=f"step{k}",
        )
        for k in range(4)
    ]
    links = {steps[0]: steps[1:3], steps[1]: [steps[3]], steps[2]: [steps[3]]}
    return Workflow(steps, links, name=f"workflow{n}", metadata={"formula": f"Si{n % 5}"})


pad = LaunchPad(host=sys.argv[2], uri_mode=True, name=sys.argv[1], strm_lvl="ERROR")
pad.reset("", require_password=False)
for n in range(30):
    pad.add_wf(workflow(n))
pad.bulk_add_wfs([workflow(n) for n in range(30, 330)])
report("add", pad.get_fw_ids(count_only=True))

for _ in range(150):
    launch_rocket(pad, FWorker(), strm_lvl="CRITICAL")
report("launch", sorted(pad.get_fw_ids({"state": "COMPLETED"})))

report("count", [pad.get_fw_ids({"state": state}, count_only=True) for state in ["READY", "WAITING"] * 50])

chosen = sorted(pad.get_wf_ids({"metadata.formula": "Si2"}))
report("summaries", [pad.get_wf_summary_dict(one, "less")["states_list"] for one in chosen])

kinds = ["fireworks", "workflows", "launches"] * 10
report("reports", [FWReport(pad).get_stats(coll=kind, interval="years")[0]["count"] for kind in kinds])

pad.update_spec(pad.get_fw_ids({"name": "step3", "state": "WAITING"}), {"_category": "large"})
report("update", pad.get_fw_ids({"spec._category": "large"}, count_only=True))

for one in sorted(pad.get_wf_ids())[-40:]:
    pad.delete_wf(one)
report("delete", pad.get_fw_ids(count_only=True))
