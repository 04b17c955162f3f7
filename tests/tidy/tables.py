#!/usr/bin/env python3
"""Writes the manual's tables of errors from the table in the code.

A generated part of a page lies between `<!-- NAME: begin -->` and `<!-- NAME: end -->`. tidy.py fails while one is stale.
"""
import json
import pathlib
import re
from collections.abc import Iterator

from source import Problem, Tree

ERRORS = "common/errors/error_table.inc"
ERRORS_PAGE = "docs/reference/errors.md"
COMMAND = "tests/tidy/tables.py"

ARGUMENT = re.compile(r'"(?:\\.|[^"\\])*"|\w+')


def rows(tree: Tree, macro: str) -> list[list[str]]:
    """The arguments of each use of `macro` in the table of errors, with strings unquoted."""
    return [[json.loads(one) if one.startswith('"') else one for one in ARGUMENT.findall(row)]
            for row in re.findall(rf"^{macro}\((.*)\)$", tree.text(ERRORS), re.MULTILINE)]


def table(head: list[str], body: list[list[str]]) -> str:
    lines = ["| " + " | ".join(cells) + " |\n" for cells in (head, *body)]
    return lines[0] + "|---" * len(head) + "|\n" + "".join(lines[1:])


def code_name(code: str) -> str:
    """gRPC's spelling: kOutOfRange is OUT_OF_RANGE."""
    return "_".join(re.findall("[A-Z][a-z]*", code)).upper()


def error_parts(tree: Tree) -> dict[str, str]:
    return {
        "region errors": table(["error", "reason", "reaction"], [
            [f"`{name}`", meaning, reaction] for _, name, _, _, meaning, reaction in rows(tree, "FLOTILLA_REGION_ERROR")]),
        "named errors": table(["error", "code", "reason"], [
            [f"`{name}`", code_name(code), meaning] for _, name, code, meaning in rows(tree, "FLOTILLA_ERROR")]),
        "phrases": table(["words", "meaning"], [
            [", ".join(f"`{one}`" for one in words.split("|")), meaning]
            for _, words, meaning in rows(tree, "FLOTILLA_PHRASE")]),
    }


def pages(tree: Tree) -> Iterator[tuple[str, str]]:
    """Each page with a generated part, and the text that it should have."""
    if ERRORS not in tree.paths:
        return
    text = tree.text(ERRORS_PAGE)
    for name, part in error_parts(tree).items():
        begin, end = f"<!-- {name}: begin -->\n", f"<!-- {name}: end -->\n"
        if begin not in text or end not in text:
            raise ValueError(f"{ERRORS_PAGE} lacks {begin.strip()} or {end.strip()}")
        text = text[:text.index(begin)] + begin + "\n" + part + "\n" + text[text.index(end):]
    yield ERRORS_PAGE, text


def check(tree: Tree) -> Iterator[Problem]:
    try:
        generated = list(pages(tree))
    except ValueError as error:
        yield Problem("generated", ".", "table", 1, str(error))
        return
    for page, text in generated:
        if text != tree.text(page):
            yield Problem("generated", page, "table", 1, f"differs from the table in the code: change that, and run {COMMAND}")


def write(tree: Tree) -> None:
    for page, text in pages(tree):
        (tree.root / page).write_text(text)


if __name__ == "__main__":
    write(Tree(pathlib.Path(__file__).resolve().parents[2]))
