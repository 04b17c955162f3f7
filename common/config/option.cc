#include "common/config/option.h"

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/str_join.h"
#include "common/base/utf8.h"
#include "spdlog/fmt/fmt.h"

namespace flotilla::config {
namespace {

constexpr size_t kColumns = 96;

// Breaks `text` at spaces; every line starts with `indent`.
std::string Wrap(std::string_view text, std::string_view indent) {
  std::string out;
  std::string line;
  while (!text.empty()) {
    const size_t end = std::min(text.find(' '), text.size());
    const std::string_view word = text.substr(0, end);
    text.remove_prefix(std::min(end + 1, text.size()));
    if (!line.empty() && indent.size() + line.size() + 1 + word.size() > kColumns) {
      out += fmt::format("{}{}\n", indent, line);
      line.clear();
    }
    line += (line.empty() ? "" : " ") + std::string(word);
  }
  return out + fmt::format("{}{}\n", indent, line);
}

std::string DefaultText(const Option& option) {
  const std::string text = FormatValue(option.kind, option.default_value);
  std::string shown = text.empty() ? "none" : text;
  if (!option.unit.empty()) shown += " " + option.unit;
  return "default " + shown;
}

// "default 1s; 100ms to 1m".
std::string Facts(const Option& option) {
  const std::string limits = option.LimitsText();
  std::string facts = DefaultText(option);
  return limits.empty() ? facts : facts + "; " + limits;
}

struct SplitName {
  std::string table;
  std::string key;
};

SplitName Split(const std::string& name) {
  const size_t dot = name.rfind('.');
  if (dot == std::string::npos) return {"", name};
  return {name.substr(0, dot), name.substr(dot + 1)};
}

// Tables in the order of their first option; the options without table come first, as TOML wants.
std::vector<std::pair<std::string, std::vector<const Option*>>> ByTable(
    const std::vector<Option>& options) {
  std::vector<std::pair<std::string, std::vector<const Option*>>> tables = {{"", {}}};
  std::map<std::string, size_t> index = {{"", 0}};
  for (const Option& option : options) {
    const std::string table = Split(option.name).table;
    const auto [it, added] = index.emplace(table, tables.size());
    if (added) tables.push_back({table, {}});
    tables[it->second].second.push_back(&option);
  }
  return tables;
}

// A path can have any bytes, but JSON only UTF-8.
std::string ReplaceInvalidUtf8(std::string_view bytes) {
  std::string text;
  while (!bytes.empty()) {
    const size_t length = Utf8Length(bytes);
    text += length == 0 ? "\ufffd" : bytes.substr(0, length);
    bytes.remove_prefix(std::max<size_t>(length, 1));
  }
  return text;
}

constexpr std::string_view kCommonFlags =
    "  --config FILE.toml\n"
    "      Reads options from a TOML file; flags win over it.\n"
    "  --check-config\n"
    "      Checks the options, prints OK or what is wrong, and exits with 0 or 2.\n"
    "  --print-config\n"
    "      Prints the effective options as TOML and exits.\n"
    "  --version\n"
    "      Prints the version and exits.\n"
    "  -h, --help\n"
    "      Prints the options for users and exits.\n"
    "  --help-all\n"
    "      Also prints the tunables, whose defaults suit most clusters.\n";

// Empty if no option has this visibility.
std::string HelpSection(std::string_view title, const std::vector<Option>& options,
                        Visibility visibility) {
  std::string out;
  for (const auto& [table, members] : ByTable(options)) {
    for (const Option* option : members) {
      if (option->visibility != visibility) continue;
      out += fmt::format("  --{} {}  ({})\n", option->name, KindName(option->kind), Facts(*option));
      out += Wrap(option->description, "      ");
    }
  }
  return out.empty() ? "" : fmt::format("\n{}\n{}", title, out);
}

}  // namespace

absl::Status Option::CheckValue(const Value& value) const {
  // Written so that a NaN is out of range too.
  const bool within = (!min || value >= *min) && (!max || value <= *max);
  if (!within) {
    return absl::InvalidArgumentError(
        fmt::format("{} is out of range: it must be {}", FormatValue(kind, value), LimitsText()));
  }
  if (choices.empty()) return absl::OkStatus();
  const std::string& text = std::get<std::string>(value);
  if (std::find(choices.begin(), choices.end(), text) == choices.end()) {
    return absl::InvalidArgumentError(
        fmt::format("\"{}\" is not allowed: it must be {}", text, LimitsText()));
  }
  return absl::OkStatus();
}

std::string Option::LimitsText() const {
  if (!choices.empty()) return "one of " + absl::StrJoin(choices, ", ");
  if (min && max) return FormatValue(kind, *min) + " to " + FormatValue(kind, *max);
  if (min) return "at least " + FormatValue(kind, *min);
  if (max) return "at most " + FormatValue(kind, *max);
  return "";
}

std::string RenderHelp(std::string_view program, std::string_view description,
                       const std::vector<Option>& options, Visibility up_to) {
  std::string out = fmt::format("{}\n\nusage: {} [--config FILE.toml] [--OPTION VALUE ...]\n",
                                description, program);
  out += HelpSection("options", options, Visibility::kUser);
  if (up_to == Visibility::kTunable) out += HelpSection("tunables", options, Visibility::kTunable);
  return out + "\nof every program\n" + std::string(kCommonFlags);
}

std::string RenderToml(const std::vector<Option>& options) {
  std::string out;
  for (const auto& [table, members] : ByTable(options)) {
    if (members.empty()) continue;
    if (!table.empty()) out += fmt::format("{}[{}]\n", out.empty() ? "" : "\n", table);
    for (const Option* option : members) {
      // It would override a change that a user makes to the other name.
      if (!option->alias_of.empty()) continue;
      out += Wrap(option->description, "# ");
      out += Wrap(fmt::format("({})", Facts(*option)), "# ");
      out += fmt::format("{} = {}\n", Split(option->name).key, ToJson(option->kind, option->get()));
    }
  }
  return out;
}

std::string RenderJson(const std::vector<Option>& options) {
  std::vector<std::string> root;
  for (const auto& [table, members] : ByTable(options)) {
    std::vector<std::string> entries;
    for (const Option* option : members) {
      const bool is_hidden = option->is_secret && option->get() != option->default_value;
      entries.push_back(QuoteJson(Split(option->name).key) + ": " +
                        (is_hidden ? "\"(hidden)\"" : ToJson(option->kind, option->get())));
    }
    if (table.empty()) {
      root = std::move(entries);
    } else {
      root.push_back(QuoteJson(table) + ": {" + absl::StrJoin(entries, ", ") + "}");
    }
  }
  return ReplaceInvalidUtf8("{" + absl::StrJoin(root, ", ") + "}");
}

}  // namespace flotilla::config
