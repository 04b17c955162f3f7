"""Seeded random tables for expressions.py. All have the same columns, and differ in handles, indexes and row formats."""
from __future__ import annotations

import dataclasses
import random
from typing import Callable

# Makes an SQL literal.
Maker = Callable[[random.Random], str]


def quoted(text: str) -> str:
    return "'" + text.replace("\\", "\\\\").replace("'", "''").replace("\0", "\\0").replace("\n", "\\n") + "'"


def one_of(texts: str) -> Maker:
    """One of the strings between the bars."""
    return lambda rng: quoted(rng.choice(texts.split("|")))


def numbers(texts: str) -> Maker:
    return lambda rng: rng.choice(texts.split())


def either(*makers: Maker) -> Maker:
    return lambda rng: rng.choice(makers)(rng)


def integers(low: int, high: int) -> Maker:
    def make(rng: random.Random) -> str:
        edge = rng.choice([low, low + 1, high - 1, high, 0, 1, -1, 2**31, 2**32, 2**53 + 1, 2**63 - 1, 2**63])
        value = rng.choice([edge, edge, rng.randint(-9, 9), rng.randint(0, 70), rng.randint(low, high) >> rng.randrange(64)])
        return str(value if low <= value <= high else rng.randint(low, high))
    return make


def decimals(digits: int, scale: int, signs: str = "+-") -> Maker:
    def make(rng: random.Random) -> str:
        def part(most: int) -> str:
            return "".join(rng.choices("0123456789", k=rng.choice([min(most, 1), min(most, 2), rng.randint(0, most)])))
        whole, fraction = rng.choice([("9" * (digits - scale), "9" * scale), ("", ""), ("", "1".zfill(scale)[:scale]),
                                      (part(1), "5"[:scale]), ("", "4"[:scale]), *[(part(digits - scale), part(scale))] * 5])
        return rng.choice(signs).strip("+") + (whole.lstrip("0") or "0") + (f".{fraction}" if fraction else "")
    return make


def reals(edges: str, exponent: int) -> Maker:
    return either(numbers(edges), numbers("0e0 1e0 -1e0 0.5e0 -0.5e0 1.5e0 2.5e0 -2.5e0 0.4e0 0.1e0 2e0 1e15 1e-7 1e20"),
                  lambda rng: f"{rng.uniform(-9, 9):.{rng.randint(0, 16)}f}e{rng.randint(-3, 5)}",
                  lambda rng: f"{rng.uniform(-9, 9):.{rng.randint(0, 16)}f}e{rng.randint(-exponent, exponent)}")


def words(alphabet: str) -> Maker:
    return either(one_of("| |a|A|a |ab|AB|abc| a|b|ss|a%|0|1"),
                  *[lambda rng: quoted("".join(rng.choices(alphabet, k=rng.choice([1, 1, 2, 3, 5, 10]))))] * 2)


def octets(most: int) -> Maker:
    return lambda rng: f"x'{bytes(rng.choices(BYTES, k=rng.randint(0, most))).hex()}'"


def clock(rng: random.Random, hours: int = 23) -> str:
    return f"{rng.randint(0, hours):02}:{rng.randrange(60):02}:{rng.randrange(60):02}.{rng.randrange(10**6):06}"


def moments(first: int, last: int) -> Maker:
    def make(rng: random.Random) -> str:
        month, day = rng.choice([(1, rng.randint(2, 7)), (12, rng.randint(25, 31)), (rng.randint(1, 12), rng.randint(1, 28))])
        return quoted(f"{rng.randint(first, last):04}-{month:02}-{day:02} {clock(rng)}")
    return make


BYTES = b"\0\0  aAb1\x7f\x80\xc3\xa9\xe4\xb8\xad\xff"
ASCII = "aaAAbBsSz01  %_\\\t\n\0'\"."
GBK = ASCII + "中文啊阿一éà"
BMP = GBK + "ÀäÄßæÆİıǅσςΣяЯ\u0301\u00a0ﬁ한あアｱ\ufffd"
UNICODE = BMP + "😀😃𝒜𠀀"
NUMBER_TEXTS = one_of(
    "0|-0|1|-1|+2| 3|4 |0.4|.5|-1.5|2.5|1.|1e2|1E-2|1e|1e400|-1e400|12abc|abc||-|0x1f|007|1,5|1.2.3|255|ff|zz|"
    "9223372036854775807|9223372036854775808|-9223372036854775808|-9223372036854775809|18446744073709551615|"
    "18446744073709551616|0.000000000000000000000000000000015|123456789012345678901234567890.123456789|" + "9" * 90)
TIME_TEXTS = either(moments(1960, 2070), one_of(
    "2020-02-29|2021-02-29|2020-1-2 3:4:5|20200102|200102|691231|700101|20200102030405|20200102030405.678|2020/01/02|"
    "2020-01-02T03:04:05|2020-01-02 03:04:05+08:00|2020-01-02 03|2020-12-31 23:59:59.9999995|0000-00-00|2020-00-10|2020-13-01|"
    "9999-12-31 23:59:59.999999|2020-01-02x| 2020-01-02 |12:34:56|-12:34:56.789|1 02:03:04|838:59:59|839:00:00|12:34|123456|"
    "59|60|25:61:00|1.5||x"))
JSON_TEXTS = (
    'null|true|false|0|1|-1|1.0|1.5|-2.5|1e100|9223372036854775807|9223372036854775808|18446744073709551615|'
    '-9223372036854775808|""|"a"|"A"|"12"|"1.5x"|"2020-01-02 03:04:05"|"12:34:56"|"q\\"\\n\\u00e9😀"|[]|{}|[1]|[1, 2, 3]|'
    '[1, "a", null, true, 1.5]|[[1, 2], [3, [4]]]|{"a": 1}|{"a": 1, "b": 2}|{"b": {"a": [1, {"a": 2}]}, "a": "x"}|'
    '{"aa": null, "b": [], "a b": 3}|[{"a": 1}, {"a": [2, 3]}]')
TYPED_SCALARS = ["date '2020-01-02'", "time '12:34:56.5'", "timestamp '2020-01-02 03:04:05'", "x'00ff'"]
DOCUMENTS = either(*[one_of(JSON_TEXTS)] * 9, lambda rng: f"cast({rng.choice(TYPED_SCALARS)} as json)")
DATES = either(moments(1, 9999), moments(1990, 2030), one_of(
    "0000-00-00|2020-00-00|2020-05-00|0001-01-01|1000-01-01|9999-12-31 23:59:59|2020-02-29|2000-01-01|1999-12-31 23:59:59.5|"
    "2020-01-02 03:04:05|2021-02-30"))
STAMPS = either(moments(1971, 2037), one_of(
    "0000-00-00|1970-01-01 00:00:01|2038-01-19 03:14:07|2021-03-14 07:00:00|2021-11-07 05:30:00|2021-11-07 06:30:00|"
    "1988-07-01 12:00:00|2020-01-02 03:04:05"))
DURATIONS = either(lambda rng: quoted(rng.choice(["", "-"]) + clock(rng, rng.choice([23, 837]))),
                   one_of("00:00:00|838:59:59|-838:59:59|-00:00:00.5|23:59:59.999999|24:00:00|12:34:56|00:00:01"))


@dataclasses.dataclass(frozen=True)
class Column:
    name: str
    type: str
    # The kinds of arguments that it suits; functions.py lists them.
    kinds: str
    make: Maker


def text(name: str, collation: str, alphabet: str) -> Column:
    return Column(name, f"varchar(20) collate {collation}", "s", words(alphabet))


COLUMNS = [
    Column("i8", "tinyint", "i", integers(-128, 127)),
    Column("u16", "smallint unsigned", "i", integers(0, 2**16 - 1)),
    Column("i24", "mediumint", "i", integers(-2**23, 2**23 - 1)),
    Column("i32", "int", "i", integers(-2**31, 2**31 - 1)),
    Column("i64", "bigint", "i", integers(-2**63, 2**63 - 1)),
    Column("u64", "bigint unsigned", "i", integers(0, 2**64 - 1)),
    Column("small", "int", "ik", lambda rng: str(rng.choice([rng.randint(-3, 8), rng.randint(0, 4), 10, 16, 36, 60]))),
    Column("i_date", "bigint", "i", numbers("0 101 991231 20200102 20200230 20200102030405 123456 8385959 -1234 736000 2020 69")),
    Column("f32", "float", "r", reals("3.4e38 -3.4e38 1.2e-38 16777217e0", 30)),
    Column("f64", "double", "r", reals("1.7976931348623157e308 -1e308 5e-324 9223372036854775808e0 -9223372036854775808e0 "
                                       "18446744073709551616e0 20200102030405.5e0 123456.789e0", 300)),
    Column("uf64", "double unsigned", "r", lambda rng: reals("1e19 0.9e0", 20)(rng).lstrip("-")),
    Column("d10", "decimal(10,2)", "d", decimals(10, 2)),
    Column("d20", "decimal(20,0)", "d", either(decimals(20, 0), integers(-2**63 - 1, 2**64))),
    Column("d65", "decimal(65,30)", "d", either(*[decimals(65, 30)] * 4, numbers("20200102030405.678 123456.5 20200102"))),
    Column("ud18", "decimal(18,9) unsigned", "d", decimals(18, 9, "+")),
    text("s_bin", "utf8mb4_bin", UNICODE),
    text("s_general", "utf8mb4_general_ci", UNICODE),
    text("s_unicode", "utf8mb4_unicode_ci", UNICODE),
    text("s_0900", "utf8mb4_0900_ai_ci", UNICODE),
    text("s_0900_bin", "utf8mb4_0900_bin", UNICODE),
    text("s_utf8", "utf8_general_ci", BMP),
    text("s_latin1", "latin1_bin", ASCII),
    text("s_ascii", "ascii_bin", ASCII),
    text("s_gbk", "gbk_chinese_ci", GBK),
    text("s_gbk_bin", "gbk_bin", GBK),
    Column("s_char", "char(10)", "s", words(UNICODE)),
    Column("s_text", "text", "s", either(words(UNICODE), lambda rng: quoted("long é" * rng.randint(1, 60)))),
    Column("b_var", "varbinary(40)", "s", either(octets(10), words(BMP))),
    Column("b_fixed", "binary(4)", "s", octets(4)),
    Column("s_number", "varchar(100)", "sn", NUMBER_TEXTS),
    Column("s_time", "varchar(40)", "sw", TIME_TEXTS),
    Column("s_json", "varchar(80)", "so", one_of(JSON_TEXTS + '|{|[1,]|"a|tru|| [ 1 ] |{"a":1,"a":2}|01')),
    Column("s_like", "varchar(20)", "p",
           either(one_of("%|_|a%|%a|%A%|_%_|a_|\\%|%\\_%|a\\||% |%ß%|%中_|__"), words("aAs%%__\\ é"))),
    Column("s_regexp", "varchar(20)", "x", one_of("a|^a|b$|.|a*|[a-z]+|(a)(b)?|\\d+|\\s|^$|é|[[:upper:]]|.{2}|(?i)S|中.|\\b|(|")),
    Column("s_path", "varchar(20)", "h", one_of(
        '$|$.a|$.b|$.c|$[0]|$[1]|$[5]|$[last]|$.b.a[1].a|$[1][1]|$."a b"|$[0].a|$.a[0]|$[*]|$.*|$**.a|$[0 to 1]|a')),
    Column("s_format", "varchar(40)", "f", lambda rng: quoted(
        rng.choice(["", " ", "é"]).join("%" + c for c in rng.choices("abcDdefHhIijklMmprSsTUuVvWwXxYy%q", k=rng.randint(0, 5))))),
    Column("da", "date", "t", DATES),
    Column("dt", "datetime", "t", DATES),
    Column("dt6", "datetime(6)", "t", DATES),
    Column("ts", "timestamp", "t", STAMPS),
    Column("ts3", "timestamp(3)", "t", STAMPS),
    Column("tm", "time", "u", DURATIONS),
    Column("tm6", "time(6)", "u", DURATIONS),
    Column("yr", "year", "i", numbers("0 1901 1970 2000 2020 2155")),
    Column("js", "json", "j", DOCUMENTS),
    Column("js2", "json", "j", DOCUMENTS),
    Column("en", "enum('b','a','10','2','C','') collate utf8mb4_general_ci", "si", numbers("0 1 2 3 4 5 6")),
    # TiDB pushes no function of a SET, so only scans read it.
    Column("st", "set('x','y','z')", "", numbers("0 1 2 5 7")),
    Column("bit1", "bit(1)", "i", numbers("0 1")),
    Column("bit12", "bit(12)", "i", integers(0, 2**12 - 1)),
    Column("bit64", "bit(64)", "i", integers(0, 2**64 - 1)),
]

# The primary key and the table's options. `n` numbers the rows, and `name` is a string that only the keys use.
LAYOUTS = {
    "int_handle": (", primary key (n) clustered", ""),
    "common_handle": (", primary key (name, n) clustered", ""),
    "no_handle": ("", ""),
    "prefix_handle": (", primary key (name(2), n) clustered", ""),
    "partitioned": (", primary key (n) clustered", " partition by hash (n) partitions 3"),
}


@dataclasses.dataclass
class Table:
    name: str
    rows: int
    # They create and fill it.
    statements: list[str]
    # They split its rows and indexes into regions of a few keys.
    splits: list[str]
    # By the name of the index, the columns that it has before `n`.
    indexes: dict[str, list[str]]


def make_table(seed: int, layout: str, count: int) -> Table:
    """Besides COLUMNS it has `pair`, `parity` and `class` to group by, and `spare`, which writers change during the queries."""
    rng = random.Random(f"{seed} {layout}")
    rows = [{"n": str(n), "pair": str(n // 2), "parity": str(n % 2), "class": str(n % 5), "name": words(BMP)(rng),
             **{column.name: "null" if rng.random() < 0.1 else column.make(rng) for column in COLUMNS}} for n in range(count)]
    added = rng.sample([column for column in COLUMNS if column.type not in ("json", "text")], 2)
    original = [column for column in COLUMNS if column not in added]
    indexes, keys = {}, ""
    for number in range(6):
        parts = rng.sample([column for column in original if column.type != "json"], rng.randint(1, 3))
        prefixed = [part.name + ("(3)" if part.type == "text" or number == 0 and "var" in part.type else "") for part in parts]
        indexes[f"k{number}"] = [part.name for part in parts]
        keys += f", {'unique ' * (number % 2)}key k{number} ({', '.join(prefixed)}, n{', spare' * (number > 3)})"
    primary, options = LAYOUTS[layout]
    collation = rng.choice(["utf8mb4_bin", "utf8mb4_general_ci", "utf8mb4_unicode_ci", "utf8mb4_0900_ai_ci"])

    def insert(some: list[dict[str, str]], columns: list[Column]) -> str:
        names = ["n", "pair", "parity", "class", "name", *(column.name for column in columns)]
        values = ", ".join(f"({', '.join(row[name] for name in names)})" for row in some)
        return f"insert into {layout} ({', '.join(names)}) values {values}"

    def default_of(column: Column) -> str:
        # The numbers of an ENUM or SET are no valid defaults.
        return {"en": "'a'", "st": "'x,z'"}.get(column.name) or column.make(rng)

    statements = [
        f"create table {layout} (n int not null, pair int, parity int, class int, "
        f"name varchar(20) collate {collation} not null, "
        f"spare int default 0, {', '.join(f'{column.name} {column.type} null' for column in original)}{primary}{keys}){options}",
        "set tidb_row_format_version = 1", insert(rows[0::4], original),
        "set tidb_row_format_version = 2", insert(rows[1::4], original),
        *(f"alter table {layout} add {column.name} {column.type} null default {default_of(column)}" for column in added),
        insert(rows[2::4] + rows[3::4], COLUMNS)]
    handles = [f"({row['name']}, {row['n']})" if "name" in primary else f"({row['n']})" for row in rows[3::7]]
    splits = [f"split table {layout} by {', '.join(handles)}"]
    for index, names in indexes.items():
        # SPLIT refuses the value 0 of an ENUM.
        some = rng.choices([row for row in rows if row["en"] != "0"], k=2)
        borders = ", ".join(f"({', '.join(row[name] for name in names)})" for row in some)
        splits.append(f"split table {layout} index {index} by {borders}")
    return Table(layout, count, statements, splits, indexes)
