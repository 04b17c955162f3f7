"""Servers put keys and values into messages only in the forms that a redacted log hides (common/base/key_text.h)."""
import re
from collections.abc import Iterator

from source import Problem, Tree

SERVERS = ("common/", "store/", "pd/")

# For each file that may turn bytes into text by itself: why they are no keys, or reach no log.
OWN_FORMS = {
    "common/auth/caller.cc": "names of users",
    "common/auth/directory.cc": "in double quotes",
    "common/auth/rights.cc": "in double quotes",
    "common/auth/token.h": "a hash",
    "common/base/database_name.cc": "a name that a client has just given",
    "common/base/key_text.cc": "it has the forms",
    "common/diagnostics/debug_service.cc": "texts that were redacted like the log",
    "common/diagnostics/log_search.cc": "lines that are in the log already",
    "common/encryption/key_audit.cc": "names of users",
    "common/encryption/master_key.cc": "a hash",
    "common/jwt/jwt.cc": "claims",
    "common/rpc/caller_check.cc": "names of certificates",
    "common/rpc/forwarder.cc": "addresses of servers",
    "pd/api/audit.cc": "the changes of an audit entry, which a redacted log leaves out",
    "pd/api/auth_api.cc": "names of users",
    "pd/api/barrier_change.cc": "names of barriers",
    "pd/api/issuers.cc": "URLs",
    "pd/api/split_api.cc": "the changes of an audit entry, which a redacted log leaves out",
    "pd/backup_process.cc": "the output of a program",
    "pd/etcd/shared_keys.cc": "the changes of an audit entry, which a redacted log leaves out",
    "pd/http/forms.cc": "pages",
    "pd/http/page.cc": "pages",
    "pd/recovery/recovery_api.cc": "names of users",
    "store/import/import_api.cc": "a uuid",
    "store/kv/group_api.cc": "a keyspace's separator",
    "store/tenant/audited_request.cc": "audit entries, which stores do not log",
    "store/service/status_routes.cc": "pages",
    "store/tenant/accounts.cc": "names of users",
    "store/tidb/codec/pair_batch.cc": "a response to TiDB",
    "store/tidb/value/time_text.cc": "a response to TiDB",
}

ESCAPE = re.compile(r"\b(?:CHexEscape|CEscape|BytesToHexString|Utf8SafeC\w+)\(|\bToString\(\s*true\s*\)")
OUTPUT = re.compile(r"\bLOG_[A-Z]+\([^;]*;|\bCHECK\w*\([^;]*?(<<[^;]*);")
HIDDEN = re.compile(r"\b(?:QuotedKey|KeyInHex)\((?:[^()]|\([^()]*\))*\)")
KEY = re.compile(r"\b(?:(?:\w+_)?key|primary(?:_lock)?|payload)(?:\(\))?\s*(?:[,)]|<<|$)|\brange(?:\(\))?\.(?:start|end)\b"
                 r"|\b(?:pair|row|mutation|request)(?:\.|->)value\b")


def check(tree: Tree) -> Iterator[Problem]:
    for path in tree.cpp:
        if not path.startswith(SERVERS):
            continue
        code = tree.code(path)
        offsets = [] if path in OWN_FORMS else [match.start() for match in ESCAPE.finditer(code)]
        # The options of TLS name their files "key".
        if not path.startswith("common/tls/"):
            offsets += [match.start() for match in OUTPUT.finditer(code) if KEY.search(HIDDEN.sub("", match[1] or match[0]))]
        for offset in offsets:
            line = code.count("\n", 0, offset) + 1
            yield Problem("ban", path, "key-in-message", 1, f"line {line}: a key or value could reach the log: use QuotedKey or"
                          " KeyInHex, or give the reason in tests/tidy/logs.py", line)
        if path in OWN_FORMS and not ESCAPE.search(code):
            yield Problem("ban", path, "own-forms", 1, "no longer needs its line in tests/tidy/logs.py")
