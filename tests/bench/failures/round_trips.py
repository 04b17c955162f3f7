#!/usr/bin/env python3
"""Prints what operations cost in round trips between zones, for docs/operating/zones.md. It needs root, Go and ip."""
import argparse
import json
import pathlib
import tempfile

from failures import build_tools, pin_leaders
from site_model import Site

ROUND_TRIP = 0.06
OPERATIONS = {"raw get": "read", "raw put": "write", "get from an open snapshot": "snapshot --transactional",
              "transaction that reads a key": "read --transactional", "transaction that writes a key": "write --transactional"}
# The client's zone, PD's leader, and the client's options. All regions are led in zone 1.
PLACES = {"beside all leaders": ("1", "p1", ""), "beside the region's leader": ("1", "p2", ""), "elsewhere": ("3", "p2", ""),
          "elsewhere, naming its zone": ("3", "p2", "--zone z3")}


def main() -> None:
    argparse.ArgumentParser(description=__doc__).parse_args()
    with tempfile.TemporaryDirectory(dir="/dev/shm") as directory, Site(pathlib.Path(directory), build_tools()) as site:
        site.start_network()
        for zone in "123":
            site.link([f"p{zone}", f"s{zone}"], delay=ROUND_TRIP / 2)
        site.start_cluster()
        pin_leaders(site)
        print(f"| the client is | {' | '.join(OPERATIONS)} |\n|---|" + "--:|" * len(OPERATIONS))
        for place, (zone, member, options) in PLACES.items():
            site.link(["client"], delay=ROUND_TRIP / 2)
            site.link(["client"], [f"p{zone}", f"s{zone}"])
            site.do("pd", "member", "transfer-leader", member)
            command = f"--json {options} bench --keys 50 --keep --concurrency 1 --count 9 --workload "
            runs = [json.loads(site.run(*(command + workload).split()).stdout) for workload in OPERATIONS.values()]
            print(f"| {place} |", *(f"{run['p50_us'] / 1e6 / ROUND_TRIP:.0f} |" for run in runs), flush=True)


if __name__ == "__main__":
    main()
