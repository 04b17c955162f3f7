"""Floors and layers: a folder includes strictly lower ones and itself (ARCHITECTURE.md, "Floors")."""
import re

from source import Problem

FLOORS = [
    ("proto", 0), ("common/base", 0), ("common/allocator", 0), ("deploy/archive", 0),
    ("common/env", 1), ("common/config", 1), ("common/metrics", 1), ("common/raft", 1),
    ("common/backup", 1), ("common/json", 1),
    ("common/net", 2), ("common/crypt", 2), ("common/errors", 2), ("common/disk", 2), ("common/tls", 2),
    ("common/engine", 3), ("common/sqlite", 3), ("common/tcp", 3), ("common/locks", 3), ("common/auth", 3),
    ("common/curl", 3),
    ("common/raftlog", 4), ("common/http", 4), ("common/jwt", 4),
    ("common/rpc", 5),
    ("common/diagnostics", 6),
    ("common/encryption", 6), ("common/multiraft", 6), ("common/pdclient", 6), ("common/transport", 6),
    ("common/upgrade", 7),
    ("store", 8), ("pd", 8), ("client", 8),
    ("tests", 9),
]
FLOOR_OF = dict(FLOORS)

# The folders inside store/, pd/ and client/, from the lowest layer up. What lies directly in store/ or pd/ assembles
# them and is above all.
LAYERS = {
    "store": ["admission", "format snapshot tidb", "txn", "region", "concurrency operation range", "split tenant", "request",
              "scheduler", "kv peer resolve", "coprocessor",
              "backup consistency expiry feed gc heartbeat import query quorum_loss service", "config", "directory"],
    "pd": ["id keyspace tso", "cluster gc", "schedule", "meta", "leader", "member", "api founding recovery", "etcd",
           "http service"],
    "client": ["sdk", "example feed query sql toolkit", "backup web", "cli"],
}
LAYER_OF = {f"{folder}/{name}": number for folder, layers in LAYERS.items()
            for number, names in enumerate(layers, 1) for name in names.split()}

# common/raft is pure: what it may include besides itself and common/base.
RAFT_ABSEIL = re.compile(r"^absl/(container/(btree_\w+|inlined_vector)|status/\w+)\.h$")
RAFT_BANNED_STD = re.compile(
    r"^<(thread|mutex|shared_mutex|condition_variable|future|atomic|semaphore|barrier|latch|stop_token"
    r"|chrono|ctime|time\.h|random|fstream|filesystem|cstdio|stdio\.h|iostream|unordered_map|unordered_set"
    r"|sys/.*|unistd\.h|fcntl\.h|pthread\.h)>$")
STD = re.compile(r"^<[a-z_0-9]+>$")


def folder_of(path):
    """The folder with a floor that `path` lies in, or None."""
    parts = path.split("/")
    for depth in (2, 1):
        folder = "/".join(parts[:depth])
        if len(parts) > depth and folder in FLOOR_OF:
            return folder
    return None


def target_of(tree, header, proto_folders):
    """The folder that an included header belongs to, or None when it is not the project's."""
    if header.startswith("<"):
        return None
    if header.endswith(".pb.h") or header.split("/")[0] in proto_folders:
        return "proto"
    return folder_of(header)


def layer_of(path):
    """(folder, layer) of a path in store/, pd/ or client/; None for a subfolder without a layer."""
    parts = path.split("/")
    if len(parts) == 2:
        return parts[0], len(LAYERS[parts[0]]) + 1
    folder = "/".join(parts[:2])
    return (folder, LAYER_OF[folder]) if folder in LAYER_OF else None


def check_layers(path, includes):
    own = layer_of(path)
    if own is None:
        yield Problem("floors", path, "folder", 1, "lies in a folder without a layer: add it to ARCHITECTURE.md and"
                      " tests/tidy/floors.py")
        return
    for line, header in includes:
        if header.startswith("store/tidb/") and own[0] not in ("store/tidb", "store/coprocessor"):
            yield Problem("floors", path, header, 1, f"{own[0]} includes {header}: only store/coprocessor may", line)
        target = layer_of(header) if header.split("/")[0] == path.split("/")[0] else None
        if target and target[0] != own[0] and target[1] >= own[1]:
            yield Problem("floors", path, header, 1, f"{own[0]} (layer {own[1]}) includes {header} of {target[0]}"
                          f" (layer {target[1]}): only lower layers", line)


def check(tree):
    proto_folders = {p.split("/")[1] for p in tree.paths if p.startswith("proto/") and p.count("/") > 1}
    for path in tree.cpp:
        folder = folder_of(path)
        if folder is None:
            yield Problem("floors", path, "folder", 1, "lies in no folder that has a floor: add it to"
                          " ARCHITECTURE.md and tests/tidy/floors.py")
            continue
        if folder in LAYERS:
            yield from check_layers(path, tree.includes(path))
        for line, header in tree.includes(path):
            target = target_of(tree, header, proto_folders)
            if folder == "common/raft":
                yield from check_raft(path, line, header, target)
            if target is None or target == folder:
                continue
            if FLOOR_OF[target] >= FLOOR_OF[folder] and folder != "tests":
                yield Problem("floors", path, header, 1, f"{folder} (floor {FLOOR_OF[folder]}) includes"
                              f" {header} of {target} (floor {FLOOR_OF[target]}): only lower floors", line)


def check_raft(path, line, header, target):
    if target in ("common/raft", "common/base"):
        return
    if RAFT_ABSEIL.match(header) or (STD.match(header) and not RAFT_BANNED_STD.match(header)):
        return
    yield Problem("floors", path, header, 1, f"common/raft includes {header}: only common/base, the pure"
                  " part of the standard library and abseil's btree, inlined_vector and status", line)
