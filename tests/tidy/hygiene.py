"""Hygiene: include guards, dead and tiny files, formatting, scripts that parse; links and paths in the docs."""
import ast
import json
import pathlib
import re
import subprocess

from source import Problem

CLANG_FORMAT = "clang-format-14"
INSTALLED = "client/sdk/include/"
# Lines of code of a header and its .cc that may be a part of the only file that includes them.
SMALL_LINES = 25


def check(tree):
    yield from check_guards(tree)
    yield from check_dead_files(tree)
    yield from check_small_files(tree)
    yield from check_scripts(tree)
    yield from check_docs(tree)
    yield from check_quotes(tree)


def guard_of(path):
    """FLOTILLA_ and the path; an installed header's path is the one that its users write."""
    if path.startswith(INSTALLED):
        return re.sub(r"[^A-Z0-9]", "_", path.removeprefix(INSTALLED).upper()) + "_"
    return "FLOTILLA_" + re.sub(r"[^A-Z0-9]", "_", path.upper()) + "_"


def check_guards(tree):
    for path in tree.cpp:
        if not path.endswith(".h"):
            continue
        guard = guard_of(path)
        text = tree.text(path)
        if not (f"#ifndef {guard}\n#define {guard}\n" in text and text.rstrip().endswith(f"#endif  // {guard}")):
            yield Problem("guard", path, "guard", 1, f"must have the include guard {guard}")


def compiled_files(tree):
    """With those that are compiled as a part of a unity file."""
    commands = json.loads((tree.build_dir / "compile_commands.json").read_text())
    root = tree.root.resolve()
    files = set()
    for command in commands:
        file = pathlib.Path(command["directory"], command["file"]).resolve()
        if "Unity" in file.parts:
            files.update(re.findall(r'^#include "(.*\.cc)"$', file.read_text(), re.M))
        elif file.is_relative_to(root):
            files.add(str(file.relative_to(root)))
    return files


def check_dead_files(tree):
    """A .cc that no target compiles, a .h that nobody includes."""
    included = {header for path in tree.cpp for _, header in tree.includes(path)}
    compiled = compiled_files(tree) if tree.build_dir else None
    for path in tree.cpp:
        if path.endswith(".h") and path not in included and not any(
                path.endswith("/" + header) for header in included if not header.startswith("<")):
            yield Problem("dead", path, "file", 1, "is included by nobody")
        # The example is built against the installed package, by its own test.
        if path.endswith(".cc") and compiled is not None and path not in compiled and "/example" not in path:
            yield Problem("dead", path, "file", 1, "is compiled by no target")


def code_lines(tree, path):
    """Without comments, preprocessor lines, namespaces and closing braces."""
    return sum(1 for line in tree.code(path).splitlines() if re.search(r"\w", line)
               and not re.match(r"\s*(#|namespace\b)", line))


def check_small_files(tree):
    """A header that a single file includes, in its own folder, and that holds next to nothing. Its test is a user too."""
    users = {}
    for path in tree.cpp:
        for _, header in tree.includes(path):
            if path.removesuffix(".cc") != header.removesuffix(".h"):
                users.setdefault(header, []).append(path)
    for path in tree.cpp:
        if not path.endswith(".h") or path.startswith(INSTALLED) or len(users.get(path, [])) != 1:
            continue
        user = users[path][0]
        source = path.removesuffix(".h") + ".cc"
        lines = code_lines(tree, path) + (code_lines(tree, source) if source in tree.cpp else 0)
        if lines <= SMALL_LINES and pathlib.Path(user).parent == pathlib.Path(path).parent:
            yield Problem("small", path, "file", 1, f"has {lines} lines of code and is included by {user} alone: make it"
                          " a part of that, or include it wherever it is used")


def check_format(tree, run=subprocess.run):
    """Formatting, by the one formatter. Apart from check(): it needs clang-format."""
    if not tree.cpp:
        return
    made = run([CLANG_FORMAT, "--dry-run", "--style=file", *tree.cpp], cwd=tree.root, capture_output=True,
               text=True, check=False)
    if made.returncode != 0 and "warning:" not in made.stderr:
        yield Problem("format", ".", CLANG_FORMAT, 1, f"{CLANG_FORMAT} failed: {made.stderr.strip()[:500]}")
    for path in sorted(set(re.findall(r"^(\S+?):\d+:\d+: (?:warning|error):", made.stderr, re.MULTILINE))):
        yield Problem("format", path, "format", 1, f"is not formatted: {CLANG_FORMAT} -i {path}")


def check_scripts(tree):
    for path in tree.paths:
        if path.endswith(".py"):
            try:
                ast.parse(tree.text(path))
            except SyntaxError as error:
                yield Problem("script", path, "syntax", 1, f"line {error.lineno}: {error.msg}")
        elif "." not in path.split("/")[-1] or path.endswith(".sh"):
            if re.match(r"#!.*\bbash\b", tree.text(path)):
                made = subprocess.run(["bash", "-n", str(tree.root / path)], capture_output=True, text=True,
                                      check=False)
                if made.returncode:
                    yield Problem("script", path, "syntax", 1, made.stderr.strip())


LINK = re.compile(r"(?<!!)\[[^\]]*\]\(([^)\s]+)\)")
CODE_SPAN = re.compile(r"`([^`\n]+)`")
PATH = re.compile(r"^(common|store|pd|client|tests|deploy|docs|proto|cmake|\.ci)/[\w.{},/*-]+$")


def anchors(text):
    found = set()
    for title in re.findall(r"^#+\s+(.*)$", text, re.MULTILINE):
        plain = re.sub(r"[^\w\s-]", "", title.replace("`", "").lower())
        found.add(re.sub(r"\s", "-", plain.strip()))
    return found


def exists(tree, path):
    """`path` may lack its suffix, end with a slash, or hold {a,b} and *."""
    match = re.search(r"\{([^}]*)\}", path)
    if match:
        return all(exists(tree, path[:match.start()] + part + path[match.end():])
                   for part in match.group(1).split(","))
    path = path.rstrip("/")
    if "*" in path:
        return any(tree.root.glob(path))
    return (tree.root / path).exists() or any(tree.root.glob(path + ".*"))


def check_docs(tree):
    for path in tree.cpp:
        for page in set(re.findall(r"\bdocs/[\w/]+\.md\b", tree.text(path))):
            if not exists(tree, page):
                yield Problem("link", path, page, 1, f"names {page}, which is not there")
    for path in tree.paths:
        if not path.endswith(".md"):
            continue
        text = re.sub(r"^```.*?^```", "", tree.text(path), flags=re.MULTILINE | re.DOTALL)
        for link in LINK.findall(text):
            problem = check_link(tree, path, link)
            if problem:
                yield Problem("link", path, link, 1, problem)
        for span in CODE_SPAN.findall(text):
            if PATH.match(span) and not exists(tree, span):
                yield Problem("link", path, span, 1, f"names {span}, which is not there")


QUOTE = re.compile(r"^```\w+ (\S+)\n(.*?)^```", re.MULTILINE | re.DOTALL)


def check_quotes(tree):
    """A block of a page that names a file (```cpp tests/a.cc) is a part of it, word for word."""
    for path in tree.paths:
        if path.endswith(".md"):
            for source, text in QUOTE.findall(tree.text(path)):
                if source not in tree.paths or text not in tree.text(source):
                    yield Problem("quote", path, source, 1, f"quotes what does not stand in {source}:"
                                  f" {text.strip().splitlines()[0]}")


def check_link(tree, path, link):
    if re.match(r"[a-z]+:", link):
        return None
    file, _, anchor = link.partition("#")
    target = tree.root / pathlib.Path(path).parent / file if file else tree.root / path
    if not target.exists():
        return f"links to {link}, which is not there"
    if anchor and target.suffix == ".md" and anchor not in anchors(target.read_text()):
        return f"links to {link}, which has no such heading"
    return None
