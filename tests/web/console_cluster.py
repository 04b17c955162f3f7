"""A real cluster with `flotilla web` in front of it, for the console's tests and its benchmark."""
from __future__ import annotations

import pathlib
import subprocess
import sys
from typing import Callable

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Cluster  # noqa: E402


class ConsoleCluster(Cluster):
    """It merges no regions by itself."""

    def prepare(self) -> None:
        self.cli("config", "set", "schedule.merge-regions=false")
        self.web = self.serve(port=self.base + self.SPARE_PORTS[0])

    def load(self, *options: str) -> Callable[[], object]:
        """Reads and writes in the background, until the result is called."""
        return self.spawn("bench", "--workload", "a", "--duration", "600s", *options,
                          stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL).kill

    def split(self, count: int) -> None:
        """Adds so many regions to the default keyspace."""
        self.cli("region", "split", *(f"many/{i:05}" for i in range(count)))
