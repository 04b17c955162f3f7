"""Errors and versions have names: the product searches no messages, and names old releases only in listed places."""
import re
from collections.abc import Iterator

import tables
from source import LITERAL_OR_COMMENT, Problem, Tree

PRODUCT = ("common/", "store/", "pd/", "client/")

# These libraries report some errors only in words. For each file: the lines that search, and for what.
FOREIGN = {
    "client/query/plan.cc": (1, "SQLite has one code for all errors in a statement"),
    "client/sdk/grpc_store_rpc.cc": (1, "gRPC has no code for a call that never had a connection"),
    "client/sdk/server_probe.cc": (1, "gRPC lists its attempts before the cause"),
    "client/web/data/import_handler.cc": (1, "nlohmann-json has no code for text after a complete value"),
    "client/web/sql/sandbox.cc": (1, "SQLite's own SQLITE_FULL differs from the cluster's only in its text"),
    "common/engine/rocks_status.cc": (1, "RocksDB has no code for a held lock"),
    "common/env/fail_stop.cc": (1, "RocksDB has no code for a lack of file descriptors"),
    "common/json/parse_json.cc": (2, "nlohmann-json puts a position and the input around the cause"),
    "common/rpc/process.cc": (2, "gRPC reports a failed TLS handshake only in its log"),
}

GETTER = (r"(?:message|error_message|abort|retryable|error|other_error|reason|what|getState)\(\)"
          r"|(?:s|\w*status\w*(?:\(\))?)\.ToString\(\)")
VARIABLE = r"(?:\w+_)?(?:message|error|refusal)_?"
SEARCH = r"r?find|starts_with|ends_with|contains|compare|startsWith|endsWith|includes|indexOf|match|search"
SEARCHER = r"(?:StrContains|StartsWith|EndsWith|regex_)\w*|Consume(?:Pre|Suf)fix|(?:Partial|Full)Match|strstr|test|exec"
RELEASES = "common/base/release.h"
UPGRADE = "common/upgrade/upgrade.h"
RELEASE = re.compile(r"\bRelease(?:\s+\w+)?\s*[({]\s*\d|\bRelease::Parse\(\s*\""
                     r"|(?i:version|release)\w*(?:\(\))?\.ToString\(\)\s*[=!<>]=?\s*\"")
RELEASE_IN_TEXT = re.compile(r"(?<![\w.])0\.([1-9]\d*)\.0(?!\.?\d)")


def searches(code: str, aliases: list[str]) -> Iterator[int]:
    """The offsets at which `code` looks into a message, or into a variable that was copied from one."""
    text = rf"\b(?:{'|'.join([GETTER, VARIABLE, *aliases])})(?![\w(])"
    pattern = (rf"{text}\)*\s*\.(?:{SEARCH})\("
               rf"|\b(?:{SEARCHER})\(\s*&?(?:[\w:.>\[\]-]|\(\w*\)|\()*?{text}\)*\s*[,)]"
               rf"|{text}\)*(?:\.substr\([^()]*\))?\s*[=!]==?\s*\"|\bmessage\(\)\)*\s*[=!]=")
    return (match.start() for match in re.finditer(pattern, code))


def searching_lines(tree: Tree, path: str) -> list[int]:
    code = tree.code(path)
    lines = {code.count("\n", 0, at) + 1 for at in searches(code, [])}
    for copy in re.finditer(rf"\b(?:string|string_view|auto)&? (\w+)(?: =|\()[^;{{]*?\b(?:{GETTER})[^;{{]*;", code):
        # The copy lives until its function ends, at the latest.
        end = code.find("\n}", copy.end())
        lines |= {code.count("\n", 0, copy.end() + at) + 1 for at in searches(code[copy.end():end], [copy.group(1)])}
    return sorted(lines)


def check_searches(tree: Tree, path: str) -> Iterator[Problem]:
    lines = searching_lines(tree, path)
    allowed = FOREIGN.get(path, (0, ""))[0]
    if len(lines) > allowed:
        yield Problem("ban", path, "message-search", len(lines), f"line {', '.join(map(str, lines))}: searching a message is"
                      f" banned: give the error a name in {tables.ERRORS}, and ask errors::Is", lines[0])
    elif len(lines) < allowed:
        yield Problem("ban", path, "foreign", 1, f"has {len(lines)} searches by now: lower FOREIGN in tests/tidy/names.py")


def check_literals(tree: Tree, path: str, names: set[str]) -> Iterator[Problem]:
    """A name of the table, or what looks like a new one in a store. Those of region errors are also ordinary words."""
    text = tree.text(path)
    for literal in LITERAL_OR_COMMENT.finditer(text):
        start = re.match(r'"(\w+)(: |"$)', literal.group(0))
        if start and (start[1] in names
                      or path.startswith("store/") and start[2] == ": " and re.fullmatch(r"(?:[A-Z][a-z]+){2,}", start[1])):
            line = text.count("\n", 0, literal.start()) + 1
            yield Problem("ban", path, "error-name", 1, f"line {line}: take {start[1]} from {tables.ERRORS}", line)


def check_releases(tree: Tree, path: str) -> Iterator[Problem]:
    header = tree.text(UPGRADE) if UPGRADE in tree.paths else ""
    if path == RELEASES or path.startswith("common/upgrade/") or path in header:
        return
    floor = re.search(r"kOldestClusterVersion\{0, (\d+)", tree.text(RELEASES)) if RELEASES in tree.paths else None
    code, text = tree.code(path), tree.text(path)
    lines = [code.count("\n", 0, match.start()) + 1 for match in RELEASE.finditer(code)]
    lines += [text.count("\n", 0, match.start()) + 1 for match in RELEASE_IN_TEXT.finditer(text)
              if floor and int(match[1]) < int(floor[1])]
    if lines:
        yield Problem("ban", path, "bare-release", len(lines), f"line {', '.join(map(str, lines))}: naming a release is banned:"
                      f" compare with a constant of {RELEASES}, or list the file in {UPGRADE}", lines[0])


def check(tree: Tree) -> Iterator[Problem]:
    names = {row[1] for row in tables.rows(tree, "FLOTILLA_ERROR")} if tables.ERRORS in tree.paths else set()
    for path in tree.paths:
        if not path.startswith(PRODUCT) or not path.endswith((".h", ".cc", ".js")):
            continue
        if not path.startswith("common/errors/"):
            yield from check_searches(tree, path)
        if not path.endswith(".js"):
            yield from check_literals(tree, path, names)
            yield from check_releases(tree, path)
