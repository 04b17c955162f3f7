#!/usr/bin/env python3
"""The checks of tidy.py on small trees: each finds what it is for and lets good code pass."""
import json
import pathlib
import shutil
import tempfile
import textwrap
import unittest

import bans
import floors
import hygiene
import logs
import named_tests
import names
import sizes
import tables
import tidy
from source import Problem, Tree, blank, read_blocks


class TreeCase(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.root = pathlib.Path(directory.name)

    def tree_of(self, files, build_dir=None):
        """A tree of these files alone."""
        for old in self.root.iterdir():
            if old.is_dir() and old != build_dir:
                shutil.rmtree(old)
        for path, text in files.items():
            (self.root / path).parent.mkdir(parents=True, exist_ok=True)
            (self.root / path).write_text(textwrap.dedent(text))
        return Tree(self.root, build_dir)

    def found(self, problems):
        return sorted((p.check, p.path, p.subject) for p in problems)


class LogsTest(TreeCase):
    def check(self, code, path="store/kv/a.cc"):
        return len(list(logs.check(self.tree_of({path: code}))))

    def test_keys_in_other_forms_are_found(self):
        for code in ('LOG_INFO("at {}", region.start_key());', 'LOG_WARN("{} {}", key, id);', 'CHECK(ok) << "of " << key;',
                     'LOG_DEBUG("{}", view->range().end);', 'LOG_INFO("{}", pair.value());', "return absl::CHexEscape(text);",
                     "return slice.ToString(true);"):
            self.assertEqual(1, self.check(code), code)

    def test_the_known_forms_and_clients_pass(self):
        self.assertEqual(0, self.check('LOG_INFO("key {} of {}", QuotedKey(region.start_key()), keys.size());'))
        self.assertEqual(0, self.check('LOG_INFO("{}", key);', "client/cli/a.cc"))


class FloorsTest(TreeCase):
    def check(self, path, *headers):
        text = "".join(f"#include {h if h.startswith('<') else chr(34) + h + chr(34)}\n" for h in headers)
        return self.found(floors.check(self.tree_of({path: text, "proto/tikv/metapb.proto": ""})))

    def test_lower_floors_and_the_own_folder_are_allowed(self):
        self.assertEqual([], self.check("common/multiraft/a.cc", "common/multiraft/a.h", "common/raft/b.h",
                                        "common/rpc/c.h", "tikv/metapb.pb.h", "absl/status/status.h"))
        self.assertEqual([], self.check("store/kv/a.cc", "store/region/b.h", "common/pdclient/c.h"))
        self.assertEqual([], self.check("tests/sim/a.cc", "store/kv/a.h", "pd/id/b.h", "tests/support/c.h"))

    def test_the_same_and_higher_floors_are_not(self):
        for path, header in (("common/env/a.h", "common/config/b.h"), ("common/net/a.h", "common/crypt/b.h"),
                             ("common/base/a.h", "common/env/b.h"), ("common/base/a.h", "tikv/metapb.pb.h"),
                             ("common/rpc/a.h", "common/multiraft/b.h"), ("store/kv/a.h", "pd/id/b.h"),
                             ("common/http/a.h", "common/rpc/b.h"), ("common/tcp/a.h", "common/http/b.h"),
                             ("client/sdk/a.h", "store/b.h"), ("pd/a.h", "client/sdk/b.h"),
                             ("common/engine/a.h", "tests/support/b.h")):
            self.assertEqual([("floors", path, header)], self.check(path, header))

    def test_folders_of_a_server_have_layers(self):
        self.assertEqual([], self.check("store/peer/a.cc", "store/peer/a.h", "store/region/b.h", "store/format/c.h"))
        self.assertEqual([], self.check("store/a.cc", "store/service/b.h", "store/b.h"))
        self.assertEqual([], self.check("pd/schedule/checker/a.cc", "pd/schedule/scheduler/b.h", "pd/cluster/c.h"))
        for path, header in (("store/region/a.cc", "store/peer/b.h"), ("store/peer/a.h", "store/kv/b.h"),
                             ("store/service/a.h", "store/b.h"), ("pd/meta/a.h", "pd/api/b.h")):
            self.assertEqual([("floors", path, header)], self.check(path, header))
        self.assertEqual([("floors", "store/other/a.h", "folder")], self.check("store/other/a.h"))

    def test_only_the_coprocessor_includes_tidb(self):
        self.assertEqual([], self.check("store/coprocessor/a.cc", "store/tidb/plan/b.h"))
        self.assertEqual([("floors", "store/kv/a.cc", "store/tidb/plan/b.h")], self.check("store/kv/a.cc", "store/tidb/plan/b.h"))

    def test_folders_of_the_client_have_layers(self):
        self.assertEqual([], self.check("client/cli/a.cc", "client/web/b.h", "client/toolkit/c.h", "client/sdk/d.h"))
        self.assertEqual([], self.check("client/sdk/txn/a.cc", "client/sdk/b.h"))
        for path, header in (("client/sdk/a.cc", "client/toolkit/b.h"), ("client/toolkit/a.h", "client/web/b.h"),
                             ("client/web/data/a.h", "client/cli/b.h")):
            self.assertEqual([("floors", path, header)], self.check(path, header))

    def test_the_core_is_stricter(self):
        self.assertEqual([], self.check("common/raft/a.h", "<vector>", "common/base/ids.h", "absl/status/status.h",
                                        "absl/container/btree_map.h", "absl/container/inlined_vector.h"))
        for header in ("<thread>", "<chrono>", "<unordered_map>", "<unistd.h>", "absl/container/flat_hash_map.h",
                       "tikv/metapb.pb.h", "spdlog/spdlog.h", "absl/synchronization/mutex.h"):
            self.assertIn(("floors", "common/raft/a.h", header), self.check("common/raft/a.h", header))

    def test_code_in_a_folder_without_a_floor_is_an_error(self):
        self.assertEqual([("floors", "common/other/a.h", "folder")], self.check("common/other/a.h"))


class BansTest(TreeCase):
    BAD = {
        "absl-mutex": "absl::Mutex m;", "std-mutex": "std::mutex m;", "thread": "std::thread t;",
        "sleep": "std::this_thread::sleep_for(1s);", "clock": "auto t = std::chrono::steady_clock::now();",
        "random": "int x = rand();", "random-engine": "std::mt19937 r;", "friend": "friend class Other;",
        "singleton": "Server::GetInstance();", "thread-local": "thread_local int x;", "assert": "assert(x);",
        "throw": "throw 1;", "skip": "TEST(A, DISABLED_B) {}",
        "pragma-once": "#pragma once", "using-namespace": "using namespace std;",
    }

    def check(self, path, text):
        return [p.subject for p in bans.check(self.tree_of({path: text})) if p.path == path]

    def test_each_ban_finds_its_bad_line(self):
        for name, line in self.BAD.items():
            self.assertEqual([name], self.check("store/a.h", line + "\n"), line)
        self.assertEqual({ban.name for ban in bans.CODE} - {"hash-order"}, set(self.BAD))

    def test_comments_and_literals_are_not_code(self):
        for line in self.BAD.values():
            self.assertEqual([], self.check("store/a.h", f"// {line}\n/* {line} */\n"))
            self.assertEqual([], self.check("store/a.h", f'const char* const kText = "{line}";\n'))

    def test_what_looks_alike_is_allowed(self):
        for line in ("int operand(int);", "Mutex mutex_;", "clock->Now();", "friend bool operator==(A, B);",
                     "static_assert(true);", "request.time(0);", "stage.sleep_ticks = 3;",
                     "testing::UnitTest::GetInstance();"):
            self.assertEqual([], self.check("store/a.h", line + "\n"), line)

    def test_the_place_that_hides_it_may_use_it(self):
        self.assertEqual([], self.check("common/env/clock.cc", "steady_clock::now();\n"))
        self.assertEqual([], self.check("common/rpc/server.cc", "std::thread t;\n"))
        self.assertEqual([], self.check("store/main.cc", "std::thread t;\n"))
        self.assertEqual(["thread"], self.check("store/domain.cc", "std::thread t;\n"))
        self.assertEqual([], self.check("store/a.cc", "using namespace std::literals;\n"))

    def test_hash_containers_are_banned_where_order_matters(self):
        line = "absl::flat_hash_map<int, int> m;\n"
        self.assertEqual(["hash-order"], self.check("pd/schedule/a.h", line))
        self.assertEqual([], self.check("store/a.h", line))

    def test_unfinished_work_is_found_in_comments_too(self):
        self.assertEqual(["todo"], self.check("docs/a.md", "TODO: write\n"))
        self.assertEqual(["todo"], self.check("store/a.h", "// FIXME later\n"))
        self.assertEqual(["machine-path"], self.check("deploy/run", "cd /home/somebody\n"))

    def test_mutable_statics(self):
        self.assertEqual(["mutable-static"], self.check("store/a.cc", "void F() {\n  static int calls = 0;\n}\n"))
        self.assertEqual(["mutable-static"], self.check("store/a.cc", "static int calls = 0;\n"))
        self.assertEqual([], self.check("store/a.cc", "void F() {\n  static const int kA = 0;\n}\n"))
        self.assertEqual([], self.check("store/a.h", "class A {\n  static A Make(int a);\n};\n"))

    def test_drawers_are_no_names(self):
        self.assertEqual(["name"], self.check("store/kv_util.h", ""))
        self.assertEqual([], self.check("store/utility_meter.h", ""))


ERROR_TABLE = """\
    FLOTILLA_REGION_ERROR(kBusy, "busy", kUnavailable, has_busy, "a queue is full", "retry")
    FLOTILLA_ERROR(kFenced, "Fenced", kOutOfRange, "a \\"fence\\", or (two)")
    FLOTILLA_PHRASE(kWords, "no leader|not leader", "it does not lead")
    """


class NamesTest(TreeCase):
    def check(self, text, path="store/a.cc"):
        return [p.subject for p in names.check(self.tree_of({path: text + "\n", tables.ERRORS: ERROR_TABLE}))]

    def test_searches_in_messages_are_found(self):
        for code in ('absl::StrContains(status.message(), "x")', 'absl::StartsWith(\n    keys.status().message(), kName)',
                     'FromAbsl(status.message()).find("x")', 'error->abort().starts_with("x")', 'error.starts_with("x")',
                     'error.message.find("x")', 'status.message() == kText', 'response.error() != "x"',
                     'absl::StrContains(ToAbsl(message), "x")', 'status.ToString().find("x")',
                     'absl::StrContains(response.errors(0).abort(), "x")', 'absl::StrContains(results[i].message(), "x")',
                     'absl::StrContains(Put(k).message(), "x")', 'absl::StrContains(std::string(status.message()), "x")',
                     'absl::StrContains(absl::AsciiStrToLower(status.message()), "x")', 'busy.reason().contains("x")',
                     'status.message().substr(0, 3) == "abc"', 'absl::StrContains(s.ToString(), "x")',
                     'void F() {\n  const std::string_view text = FromAbsl(status.message());\n  text.find("x");\n}'):
            self.assertEqual(["message-search"], self.check(code), code)
            self.assertEqual([], self.check(code, "tests/a.cc"))
        for code in ("message.startsWith(`${name}: `)", 'error.message.includes("x")', "/x/.test(error.message)"):
            self.assertEqual(["message-search"], self.check(code, "client/web/a.js"), code)

    def test_other_uses_of_messages_and_other_searches_are_allowed(self):
        for code in ("errors::Is(error.abort(), errors::kFenced)", "error.message().empty()", 'text.find("x")',
                     "errors.find(id)", "message.kind.includes(part)", 'absl::StrCat(status.message(), "x")',
                     "header.error().type() == pdpb::OK", "error != nullptr", '// error.find("x")',
                     'void F() {\n  std::string text(status.message());\n}\nvoid G() {\n  text.find("x");\n}'):
            self.assertEqual([], self.check(code), code)

    def test_a_place_for_foreign_messages_has_exactly_its_searches(self):
        search = 'absl::StrContains(why.message(), "x");\n'
        for count, found in (0, ["foreign"]), (1, []), (2, ["message-search"]):
            self.assertEqual(found, self.check(search * count, "common/env/fail_stop.cc"))

    def test_names_of_errors_are_no_literals(self):
        for code in ('Error("Fenced: by a restore")', 'Abort("Fenced")', 'Error("NewName: not in the table")'):
            self.assertEqual(["error-name"], self.check(code), code)
        for code in ('// "Fenced: by a restore"', 'Wrap("UnaryNot")', 'Error("busy stores: 3")'):
            self.assertEqual([], self.check(code), code)

    def test_releases_are_not_compared(self):
        for code in ("version < Release(0, 4, 0)", "constexpr Release kNew{0, 4, 0};", 'version < Release::Parse("0.4.0")',
                     'version.ToString() == "0.3.0"'):
            self.assertEqual(["bare-release"], self.check(code), code)
            self.assertEqual([], self.check(code, names.RELEASES))
        for code in ("version >= kNewestClusterVersion", "Release floor = kOldestClusterVersion;", "fd.Release();"):
            self.assertEqual([], self.check(code), code)

    def test_only_listed_files_name_a_release_below_the_floor(self):
        tree = self.tree_of({
            names.RELEASES: "Release kOldestClusterVersion{0, 5, 0};", names.UPGRADE: "// pd/listed.cc",
            "pd/listed.cc": "// As 0.4.0 wrote it.", "pd/other.cc": "// As 0.4.0 wrote it.",
            "pd/current.cc": "// 0.5.0 at 10.0.1.0 and 0.1.0.7"})
        self.assertEqual(["pd/other.cc"], [problem.path for problem in names.check(tree)])


class TablesTest(TreeCase):
    FILES = {
        tables.ERRORS: ERROR_TABLE,
        tables.ERRORS_PAGE: "".join(f"<!-- {name}: begin -->\nold\n<!-- {name}: end -->\nprose\n"
                                    for name in ("region errors", "named errors", "phrases")),
    }

    def test_a_stale_page_names_the_command_that_mends_it(self):
        problems = list(tables.check(self.tree_of(self.FILES)))
        self.assertEqual([tables.ERRORS_PAGE], [p.path for p in problems])
        self.assertIn("run tests/tidy/tables.py", problems[0].text)
        tables.write(Tree(self.root))
        self.assertEqual([], list(tables.check(Tree(self.root))))

    def test_pages_get_every_row_and_keep_their_prose(self):
        pages = dict(tables.pages(self.tree_of(self.FILES)))
        for row in ("| `busy` | a queue is full | retry |", '| `Fenced` | OUT_OF_RANGE | a "fence", or (two) |',
                    "| `no leader`, `not leader` | it does not lead |"):
            self.assertIn(row, pages[tables.ERRORS_PAGE])
        self.assertEqual((3, 0), (pages[tables.ERRORS_PAGE].count("prose"), pages[tables.ERRORS_PAGE].count("old")))

    def test_nothing_is_left_out_silently(self):
        with self.assertRaises(ValueError):
            list(tables.pages(self.tree_of(self.FILES | {tables.ERRORS_PAGE: "no marks"})))


class SizesTest(TreeCase):
    def check(self, path, text):
        return [(p.check, p.subject, p.number) for p in sizes.check(self.tree_of({path: text}))]

    def function(self, lines, head="void F(int a) {"):
        return head + "\n" + "  Call();\n" * (lines - 2) + "}\n"

    def test_a_function_at_the_limit_passes_and_one_line_more_does_not(self):
        self.assertEqual([], self.check("store/a.cc", self.function(70)))
        self.assertEqual([("function", "F", 71)], self.check("store/a.cc", self.function(71)))

    def test_functions_of_all_shapes_are_seen(self):
        for head, name in (("int A::B(int x) const {", "A::B"), ("A::A(int x) : a_{x}, b_(x) {", "A::A"),
                           ("TEST_F(ATest, DoesB) {", "ATest.DoesB"), ("auto F() -> std::vector<int> {", "F"),
                           ("template <typename T>\nvoid F(T t) noexcept {", "F"),
                           ("void F()\n    ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {", "F")):
            extra = head.count("\n")
            self.assertEqual([("function", name, 80 + extra)], self.check("store/a.cc", self.function(80, head)), head)
        inside = "namespace a {\nclass B {\n" + self.function(90) + "};\n}\n"
        self.assertEqual([("function", "F", 90)], self.check("store/a.cc", inside))

    def test_a_long_class_or_table_is_no_function(self):
        self.assertEqual([], self.check("store/a.cc", "struct A {\n" + "  int a;\n" * 100 + "};\n"))
        self.assertEqual([], self.check("store/a.cc", "const int kA[] = {\n" + "    1,\n" * 100 + "};\n"))

    def test_files(self):
        self.assertEqual([], self.check("store/a.cc", "\n" * 500))
        self.assertEqual([("file", "lines", 501)], self.check("store/a.cc", "\n" * 501))
        self.assertEqual([("file-hard", "lines", 801)], self.check("store/a.cc", "\n" * 801))
        self.assertEqual([("file", "lines", 251)], self.check("store/a.h", "\n" * 251))

    def test_columns(self):
        self.assertEqual([], self.check("store/a.cc", "x" * 100 + "\n"))
        self.assertEqual([("columns", "lines", 1)], self.check("store/a.cc", "x" * 101 + "\n"))

    def test_constructors(self):
        six = ",\n    ".join(f"std::map<int, int> a{i}" for i in range(6))
        self.assertEqual([], self.check("store/a.h", f"class A {{\n  explicit A({six});\n}};\n"))
        self.assertEqual([("constructor", "A", 7)],
                         self.check("store/a.h", f"class A {{\n  A({six}, int b);\n}};\n"))
        self.assertEqual([], self.check("store/a.h", f"class A {{\n  void Make({six}, int b);\n}};\n"))

    def test_members(self):
        twenty = "".join(f"  const std::vector<int> a{i}_;\n" for i in range(20))
        self.assertEqual([], self.check("store/a.h", f"class A {{\n{twenty}}};\n"))
        self.assertEqual([("members", "A", 21)], self.check(
            "store/a.h", f"class A {{\n{twenty}  bool b_ ABSL_GUARDED_BY(mutex_) = false;\n}};\n"))

    def test_a_class_that_only_assembles_others_has_no_limit(self):
        large = "class A {\n" + "".join(f"  Part a{i}_;\n" for i in range(300)) + "};\n"
        self.assertEqual([], self.check("store/store_core.h", large))
        self.assertEqual([("file", "lines", 302), ("members", "A", 300)], self.check("store/a.h", large))


class HygieneTest(TreeCase):
    def test_guards(self):
        good = "#ifndef FLOTILLA_STORE_A_H_\n#define FLOTILLA_STORE_A_H_\n#endif  // FLOTILLA_STORE_A_H_\n"
        tree = self.tree_of({"store/a.h": good, "store/b.h": good})
        self.assertEqual([("guard", "store/b.h", "guard")], self.found(hygiene.check_guards(tree)))

    def test_dead_files(self):
        build = self.root / "build"
        (build / "Unity").mkdir(parents=True)
        (build / "Unity" / "store_0.cc").write_text('#include "store/c.cc"\n')
        (build / "compile_commands.json").write_text(json.dumps(
            [{"directory": str(self.root), "file": file} for file in ("store/a.cc", "build/Unity/store_0.cc")]))
        tree = self.tree_of({"store/a.cc": '#include "store/a.h"\n', "store/a.h": "", "store/b.cc": "",
                             "store/b.h": "", "store/c.cc": ""}, build)
        self.assertEqual([("dead", "store/b.cc", "file"), ("dead", "store/b.h", "file")],
                         self.found(hygiene.check_dead_files(tree)))

    def test_small_files(self):
        def found(lines, *users):
            header = "".join(f"int a{i};  // Comments do not count.\n// None.\n" for i in range(lines))
            tree = self.tree_of({"store/a.h": header, "store/a.cc": '#include "store/a.h"\nint b;\n',
                                 **{user: '#include "store/a.h"\n' for user in users}})
            return self.found(hygiene.check_small_files(tree))
        small = [("small", "store/a.h", "file")]
        self.assertEqual(small, found(24, "store/b.cc"))
        self.assertEqual([], found(25, "store/b.cc"))
        self.assertEqual([], found(24, "store/b.cc", "store/c.cc"), "two users")
        self.assertEqual([], found(24, "store/b.cc", "tests/store/a_test.cc"), "a test of its own")
        self.assertEqual([], found(24, "store/kv/b.cc"), "another folder")

    @unittest.skipUnless(shutil.which(hygiene.CLANG_FORMAT), "only Debian 12 has this release of the formatter")
    def test_format(self):
        tree = self.tree_of({".clang-format": "BasedOnStyle: Google\n", "store/a.cc": "int a;\n",
                             "store/b.cc": "int   b ;\n"})
        self.assertEqual([("format", "store/b.cc", "format")], self.found(hygiene.check_format(tree)))

    def test_links_headings_and_paths(self):
        tree = self.tree_of({"docs/a.md": """\
            # A title
            [good](b.md#part-two) [self](#a-title) [web](https://example.org) `store/kv/x` `store/*.h`
            [gone](c.md) [no heading](b.md#part-three) `store/kv/y.h` `not/a/project/path`
            ```
            `store/in/a/block`
            ```
            """, "docs/b.md": "## Part two\n", "store/kv/x.cc": "", "store/a.h": "// docs/b.md, docs/d.md\n"})
        self.assertEqual([("link", "docs/a.md", "b.md#part-three"), ("link", "docs/a.md", "c.md"),
                          ("link", "docs/a.md", "store/kv/y.h"), ("link", "store/a.h", "docs/d.md")],
                         self.found(hygiene.check_docs(tree)))

    def test_quotes(self):
        page = """\
            ```cpp store/a.cc
            int a() {
              return 1;
            }
            ```
            ```cpp store/a.cc
            int a() { return 2; }
            ```
            ```cpp store/b.cc
            int b();
            ```
            ```cpp
            int of_no_file();
            ```
            """
        tree = self.tree_of({"docs/a.md": page, "store/a.cc": "int a() {\n  return 1;\n}\n"})
        self.assertEqual([("quote", "docs/a.md", "store/a.cc"), ("quote", "docs/a.md", "store/b.cc")],
                         self.found(hygiene.check_quotes(tree)))

    def test_scripts(self):
        tree = self.tree_of({"run": "#!/usr/bin/env bash\nif true\n", "a.py": "def f(:\n", "b.py": "x = 1\n"})
        self.assertEqual([("script", "a.py", "syntax"), ("script", "run", "syntax")],
                         self.found(hygiene.check_scripts(tree)))


class NamedTestsTest(TreeCase):
    SOURCES = {"tests/a_test.cc": """\
        TEST_F(RightTest, IsThere) {}
        TYPED_TEST(
            BrokenTest, OverTwoLines) {}
        // TEST(GoneTest, NotCompiled) {}
        faults.push_back(std::make_unique<SimpleFault>("kill", Kill));
        """, "tests/cluster/chaos/link_faults.cc": 'faults->push_back({"cut", "a link is cut", Cut});'}

    def check(self, path, text):
        return [(p.check, p.subject) for p in named_tests.check(self.tree_of({path: text, **self.SOURCES}))
                if p.path == path]

    def test_pages(self):
        self.assertEqual([("named-test", name) for name in
                          ("WrongTest.IsThere", "GoneTest.NotCompiled", "flotilla-sim kiss", "flotilla-chaos kill")],
                         self.check("docs/a.md", """\
            `RightTest.IsThere` `WrongTest.IsThere` `BrokenTest.OverTwoLines` `GoneTest.NotCompiled`
            `flotilla-sim kill` `flotilla-sim kiss` `flotilla-sim --seed 1` `config.toml`
            `flotilla-chaos cut` `flotilla-chaos kill`
            """))

    def test_the_table_of_faults(self):
        header = "fault\texpected behaviour\ttests\n"
        self.assertEqual([], self.check(named_tests.FAULTS, header +
                                        "a kill\tno loss\tRightTest.IsThere, BrokenTest.*, flotilla-sim kill\n"))
        self.assertEqual([("named-test", "RightTest.IsGone"), ("named-test", "GoneTest.*"), ("named-test", "seen")],
                         self.check(named_tests.FAULTS,
                                    header + "a kill\tno loss\tRightTest.IsGone, GoneTest.*, seen\n"))
        for text in ("fault\ttests\n", header + "a kill\tno loss\t\n", header + "a kill\tRightTest.IsThere\n"):
            self.assertEqual(["faults"], [check for check, _ in self.check(named_tests.FAULTS, text)], text)


class AllowListTest(unittest.TestCase):
    PROBLEM = Problem("function", "store/a.cc", "F", 90, "has 90 lines")

    def apply(self, text, problems):
        allowed, broken = tidy.read_allowed(text)
        return [p.check for p in tidy.apply_allowed(problems, allowed) + broken]

    def test_an_entry_allows_up_to_its_number(self):
        self.assertEqual([], self.apply("function store/a.cc F 90  # why\n", [self.PROBLEM]))
        self.assertEqual(["function"], self.apply("function store/a.cc F 89  # why\n", [self.PROBLEM]))
        self.assertEqual(["function"], self.apply("", [self.PROBLEM]))

    def test_the_list_only_shrinks(self):
        self.assertEqual(["allow"], self.apply("function store/a.cc F 90  # why\n", []))
        self.assertEqual(["allow"], self.apply("function store/a.cc F 200  # why\n", [self.PROBLEM]))

    def test_an_entry_needs_a_reason_and_some_checks_have_none(self):
        self.assertIn("allow", self.apply("function store/a.cc F 90\n", [self.PROBLEM]))
        self.assertIn("allow", self.apply("floors store/a.cc pd/b.h 1  # why\n", []))


class ReaderTest(unittest.TestCase):
    def test_blanking_keeps_lines_and_digit_separators(self):
        text = 'int a = 1\'000; // "x\nconst char* b = R"(a\n{)"; char c = \'{\';\n'
        self.assertEqual(text.count("\n"), blank(text).count("\n"))
        self.assertIn("1'000", blank(text))
        self.assertNotIn("{", blank(text))

    def test_scopes(self):
        blocks = read_blocks(textwrap.dedent("""\
            namespace a {
            class B final : public C {
             public:
              B() : x_{1} {}
              int Get() const { return x_; }
             private:
              Instant x_{};
            };
            enum class E { kA, kB };
            }  // namespace a
            """))
        self.assertEqual(["function", "statement", "function", "other", "statement", "class", "enum",
                          "namespace"],
                         [b.kind for b in blocks])


if __name__ == "__main__":
    unittest.main()
