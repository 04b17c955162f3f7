#!/usr/bin/env python3
"""Measures how a backup, `restore --replace` and a watch grow with the regions, and how long a day of log takes to read.

usage: tests/bench/many_regions.py [--build-dir DIR] [--regions FEW MANY] [--no-log]

Each size has a new cluster with one store, and one transactional key in each region. CPU times are those of the command, and
the median of three runs. The log is idle, and its bucket is a mock that takes 30 ms for each request.
"""
import argparse
import ctypes
import http.server
import pathlib
import resource
import statistics
import sys
import threading
import time
import urllib.parse

sys.dont_write_bytecode = True
sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Cluster, stop_on_sigterm  # noqa: E402

TXN, PLAIN = "--transactional", ["--api-version", "1"]
SEGMENTS_OF_A_DAY, SEGMENT_TIMESTAMPS = 28_800, 3000 << 18
REQUEST_SECONDS, KEYS_OF_A_PAGE = 0.03, 1000


def cpu_seconds(cluster: Cluster, *words: object) -> float:
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    cluster.run(*words)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def measure_regions(programs: pathlib.Path, regions: int) -> dict[str, float]:
    with Cluster(programs=programs) as cluster:
        cluster.cli("config", "set", "schedule.merge-regions=false")
        keys = [f"k{number:06}" for number in range(regions)]
        cluster.cli(TXN, "--timeout", "60s", "region", "split", *keys)
        after = cluster.cli("feed", "create", "keeper")["revision"]
        cluster.cli(TXN, "kv", "load", "-", stdin="".join(f"{key}\tv\n" for key in keys))
        folder, only = cluster.directory / "backups", ["--keyspace", "DEFAULT"]
        cases: dict[str, list[object]] = {"`watch`": [TXN, "watch", "--after", after, "--until", "now"],
                                          "`backup create`": ["backup", "create", folder, *only],
                                          "`restore --replace`": ["restore", folder, *only, "--replace", "--yes"]}
        return {name: statistics.median(cpu_seconds(cluster, *words) for _ in range(3)) for name, words in cases.items()}


def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def message(*fields: tuple[int, int | bytes]) -> bytes:
    return b"".join(varint(number << 3) + varint(value) if isinstance(value, int) else
                    varint(number << 3 | 2) + varint(len(value)) + value for number, value in fields)


def idle_day(log: str, cluster_id: int, start: int) -> dict[str, bytes]:
    """The segments of a log of the plain keys, as docs/internals/backup_internals.md describes them."""
    xxh3 = ctypes.CDLL("libxxhash.so.0").XXH3_64bits
    xxh3.restype, xxh3.argtypes = ctypes.c_uint64, [ctypes.c_char_p, ctypes.c_size_t]
    files = {}
    for number in range(SEGMENTS_OF_A_DAY):
        after, end = start + number * SEGMENT_TIMESTAMPS, start + (number + 1) * SEGMENT_TIMESTAMPS
        header = message((1, 1), (2, log.encode()), (3, number), (4, cluster_id), (6, start), (7, after), (8, end), (9, end))
        body = message((1, message((1, message((2, 1))), (2, end))), (2, b""))
        # A zstd frame with one block that is not compressed.
        frame = b"\x28\xb5\x2f\xfd\x20" + bytes([len(body)]) + (len(body) << 3 | 1).to_bytes(3, "little") + body
        data = varint(len(header)) + header + frame
        files[f"{log}/{number:010}-{after}.changes"] = data + xxh3(data, len(data)).to_bytes(8, "big")
    return files


def serve_bucket(files: dict[str, bytes]) -> http.server.HTTPServer:
    names = sorted(files)

    def listing(prefix: str, first: int) -> str:
        if not prefix:
            folders = sorted({name.partition("/")[0] for name in names})
            return "".join(f"<CommonPrefixes><Prefix>{folder}/</Prefix></CommonPrefixes>" for folder in folders)
        keys, end = [name for name in names if name.startswith(prefix)], first + KEYS_OF_A_PAGE
        more = f"<IsTruncated>true</IsTruncated><NextContinuationToken>{end}</NextContinuationToken>" * (end < len(keys))
        return more + "".join(f"<Contents><Key>{key}</Key><Size>{len(files[key])}</Size></Contents>" for key in keys[first:end])

    class Handler(http.server.BaseHTTPRequestHandler):
        protocol_version, disable_nagle_algorithm = "HTTP/1.1", True

        def log_message(self, *_: object) -> None:
            pass

        def do_GET(self) -> None:
            time.sleep(REQUEST_SECONDS)
            url = urllib.parse.urlsplit(self.path)
            query, body = dict(urllib.parse.parse_qsl(url.query)), files.get(url.path.removeprefix("/bucket/"))
            if query:
                items = listing(query.get("prefix", ""), int(query.get("continuation-token", 0)))
                body = f"<ListBucketResult>{items}</ListBucketResult>".encode()
            self.send_response(404 if body is None else 200)
            self.send_header("Content-Length", str(len(body or b"")))
            self.end_headers()
            self.wfile.write(body or b"")

    class Server(http.server.ThreadingHTTPServer):
        request_queue_size = 256

    server = Server(("127.0.0.1", 0), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server


def measure_log(programs: pathlib.Path) -> float:
    with Cluster(programs=programs) as cluster:
        folder = cluster.directory / "backups"
        cluster.cli(*PLAIN, "backup", "create", folder)
        backup = cluster.cli("backup", "show", folder)
        files = {str(path.relative_to(folder)): path.read_bytes() for path in folder.glob("*/*")}
        files |= idle_day(f"log-{backup['id']}", int(backup["cluster_id"]), int(backup["timestamp"]))
        with serve_bucket(files) as bucket:
            began = time.monotonic()
            cluster.cli(*PLAIN, "restore", "s3://bucket", "--at", "latest", variables={
                "AWS_ENDPOINT_URL_S3": f"http://127.0.0.1:{bucket.server_port}", "no_proxy": "*",
                "AWS_ACCESS_KEY_ID": "none", "AWS_SECRET_ACCESS_KEY": "none"})
            seconds = time.monotonic() - began
            bucket.shutdown()
        return seconds


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build-dir", type=pathlib.Path, default=pathlib.Path(__file__).resolve().parents[2] / "build")
    parser.add_argument("--regions", type=int, nargs=2, default=[300, 3000], metavar=("FEW", "MANY"))
    parser.add_argument("--no-log", action="store_true")
    options = parser.parse_args()
    stop_on_sigterm()
    few, many = (measure_regions(options.build_dir / "bin", regions) for regions in options.regions)
    print("| command | CPU seconds, {:,} regions | {:,} regions | ratio |\n|---|--:|--:|--:|".format(*options.regions))
    for name in few:
        print(f"| {name} | {few[name]:.2f} | {many[name]:.2f} | {many[name] / few[name]:.1f} |", flush=True)
    if not options.no_log:
        print(f"\n`restore --at` reads a day of log in {measure_log(options.build_dir / 'bin'):.0f} s.")


if __name__ == "__main__":
    main()
