"""Runs the `console` blocks of a page of the manual in one shell, and compares the output with the page's."""
import os
import pathlib
import re
import subprocess
import unittest

DOCS = pathlib.Path(__file__).resolve().parents[2] / "docs"


def pattern_of(output: str) -> str:
    """In the manual, ... stands for a number, a tag or a cursor, and on a line of its own for any lines."""
    def of_line(line: str) -> str:
        return r"(?:.*\n)*" if line == "..." else r"[\w-]+".join(map(re.escape, line.split("..."))) + "\n"

    return "".join(map(of_line, output.strip().split("\n")))


def check(test: unittest.TestCase, page: str, directory: pathlib.Path, **environment: str) -> int:
    """Returns the number of commands in the text `page`."""
    blocks = "".join(re.findall(r"```console\n(.*?)```", page, re.DOTALL))
    examples = re.findall(r"^\$ (.*\n(?: .*\n)*)((?:[^$].*\n)*)", blocks, re.MULTILINE)
    test.assertEqual(len(examples), blocks.count("$ "))
    # In a file, because `pkill -f` would find its own pattern among the arguments of `bash -c`.
    script = directory / "examples.sh"
    script.write_text("set -e -o pipefail\n" + "".join(command + "printf '\\0'\n" for command, _ in examples))
    shell = subprocess.run(["bash", script], cwd=directory, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                           env={"PATH": os.environ["PATH"], **environment})
    *outputs, rest = shell.stdout.split("\0")
    for (command, expected), output in zip(examples, outputs):
        test.assertRegex(output.strip() + "\n", rf"\A{pattern_of(expected)}\Z", command)
    if len(outputs) < len(examples):
        test.fail(f"exit code {shell.returncode} of {examples[len(outputs)][0]}{rest}")
    return len(examples)
