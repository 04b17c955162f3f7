#!/usr/bin/python3
"""Writes the tables of weights beside this file, from what a running TiDB returns for WEIGHT_STRING.

usage: generate.py PORT

The server listens on 127.0.0.1 and accepts root without a password. ../weight_table.h describes the format.
"""
import pathlib
import sys
import textwrap
from collections.abc import Iterator

# Its types are not installed, and the versions of mypy have different codes for that.
import pymysql  # type: ignore

UCA = ("The weights derive from the Default Unicode Collation Element Table {}, copyright Unicode, Inc., under the"
       " terms of https://www.unicode.org/license.txt.")
# File, character set, collation, the first character that the table omits, and the origin of the weights.
TABLES = [
    ("general", "utf8mb4", "utf8mb4_general_ci", 0x10000,
     "The weights derive from the Unicode Character Database, copyright Unicode, Inc., under the terms of"
     " https://www.unicode.org/license.txt."),
    ("uca400", "utf8mb4", "utf8mb4_unicode_ci", 0x10000, UCA.format("4.0.0")),
    ("uca900", "utf8mb4", "utf8mb4_0900_ai_ci", 0x2CEA1, UCA.format("9.0.0")),
    ("gbk_chinese", "gbk", "gbk_chinese_ci", 0x10000, "The order is that of MySQL's collation of this name."),
]
CHARACTERS_IN_QUERY = 256


def fetch_keys(cursor: pymysql.cursors.Cursor, charset: str, collation: str, end: int) -> Iterator[bytes]:
    frame = f"CONVERT('#a' USING {charset}) COLLATE {collation}"

    def keys_of(texts: list[bytes]) -> tuple[bytes, ...]:
        # REPLACE inserts bytes unchecked, also surrogates. The last letter protects a space from the removal of padding.
        cursor.execute("SELECT " + ",".join(f"WEIGHT_STRING(REPLACE({frame}, '#', _latin1 x'{text.hex()}')) k" for text in texts))
        return tuple(cursor.fetchall()[0])

    suffix = keys_of([b""])[0]
    for first in range(0, end, CHARACTERS_IN_QUERY):
        codes = range(first, min(first + CHARACTERS_IN_QUERY, end))
        for key in keys_of([chr(code).encode(errors="surrogatepass") for code in codes]):
            yield key.removesuffix(suffix)


def runs_of(keys: list[bytes]) -> Iterator[str]:
    def length(first: int, step: int) -> int:
        number, count = int.from_bytes(keys[first], "big"), 1
        while (first + count < len(keys) and len(keys[first + count]) == len(keys[first])
               and keys[first + count][:-2] == keys[first][:-2]
               and int.from_bytes(keys[first + count], "big") == number + step * count):
            count += 1
        return count

    first = 0
    while first < len(keys):
        count, sign = max((length(first, 0), "*"), (length(first, 1), "+"))
        yield keys[first].hex() + (f"{sign}{count}" if count > 1 or not keys[first] else "")
        first += count


def main() -> None:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    with pymysql.connect(host="127.0.0.1", port=int(sys.argv[1]), user="root", read_timeout=60) as connection:
        for name, charset, collation, end, origin in TABLES:
            keys = list(fetch_keys(connection.cursor(), charset, collation, end))
            head = textwrap.wrap(f"Of {collation}, written by generate.py. {origin}", 97)
            runs = textwrap.wrap(" ".join(runs_of(keys)), 97)
            lines = [f"// {line}\n" for line in head] + [f'"{line} "\n' for line in runs]
            pathlib.Path(__file__).with_name(f"{name}.inc").write_text("".join(lines))


if __name__ == "__main__":
    main()
