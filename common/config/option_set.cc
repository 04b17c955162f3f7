#include "common/config/option_set.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "common/base/check.h"
#include "common/base/status_macros.h"
#include "common/base/text_input.h"
#include "common/config/command_line.h"
#include "common/config/option.h"
#include "common/config/toml_file.h"
#include "spdlog/fmt/fmt.h"

namespace flotilla::config {
namespace {

using std::chrono::milliseconds;
using std::chrono::nanoseconds;

// `where`: message.
absl::Status At(std::string_view where, const absl::Status& status) {
  return absl::Status(status.code(), fmt::format("{}: {}", where, std::string(status.message())));
}

std::vector<std::string> AddTexts(const std::vector<std::function<std::string()>>& sources,
                                  std::vector<std::string> texts) {
  for (const auto& source : sources) {
    if (std::string text = source(); !text.empty()) texts.push_back(std::move(text));
  }
  return texts;
}

// An option that reads and writes `*value` as it is.
template <typename T>
Option Bound(Kind kind, T* value) {
  Option option;
  option.kind = kind;
  option.set = [value](const Value& given) {
    *value = std::get<T>(given);
    return absl::OkStatus();
  };
  option.get = [value] { return Value(*value); };
  return option;
}

}  // namespace

OptionSet::OptionSet(std::string program, std::string description)
    : program_(std::move(program)), description_(std::move(description)) {}

const Option* OptionSet::Find(std::string_view name) const {
  const auto it = std::find_if(options_.begin(), options_.end(),
                               [name](const Option& option) { return option.name == name; });
  return it == options_.end() ? nullptr : &*it;
}

void OptionSet::AddOption(Option option, Doc doc) {
  CHECK(Find(doc.name) == nullptr) << "option " << doc.name << " is declared twice";
  CHECK(!IsReservedFlag(doc.name)) << "option " << doc.name << " is one that every program has";
  option.name = std::move(doc.name);
  option.description = std::move(doc.description);
  option.unit = std::move(doc.unit);
  option.is_secret = doc.is_secret;
  option.visibility = doc.visibility;
  option.default_value = option.get();
  CHECK_OK(option.CheckValue(option.default_value)) << "default of " << option.name;
  options_.push_back(std::move(option));
}

void OptionSet::Add(bool* value, Doc doc) { AddOption(Bound(Kind::kBool, value), std::move(doc)); }

void OptionSet::Add(double* value, Doc doc, Range<double> range) {
  Option option = Bound(Kind::kReal, value);
  option.min = Value(range.min);
  option.max = Value(range.max);
  AddOption(std::move(option), std::move(doc));
}

void OptionSet::Add(std::string* value, Doc doc, std::vector<std::string> choices) {
  Option option = Bound(Kind::kString, value);
  option.choices = std::move(choices);
  AddOption(std::move(option), std::move(doc));
}

void OptionSet::Add(std::vector<std::string>* value, Doc doc) {
  AddOption(Bound(Kind::kStringList, value), std::move(doc));
}

void OptionSet::AddAddress(std::string* value, Doc doc, const AddressRules& rules) {
  Option option = Bound(Kind::kString, value);
  option.set = [this, value, rules, name = doc.name](const Value& given) -> absl::Status {
    const std::string& text = std::get<std::string>(given);
    https_addresses_.erase(name);
    if (text.find_first_not_of(' ') == text.npos) {
      value->clear();
      return absl::OkStatus();
    }
    ASSIGN_OR_RETURN(const Address address, ParseAddress(text, rules));
    if (address.wants_tls) https_addresses_[name] = text;
    *value = address.ToString();
    return absl::OkStatus();
  };
  AddOption(std::move(option), std::move(doc));
}

void OptionSet::AddAddresses(std::vector<std::string>* value, Doc doc, const AddressRules& rules) {
  Option option = Bound(Kind::kStringList, value);
  option.set = [this, value, rules, name = doc.name](const Value& given) -> absl::Status {
    std::string text;
    for (const std::string& part : std::get<std::vector<std::string>>(given)) text += part + ",";
    ASSIGN_OR_RETURN(const std::vector<Address> addresses, ParseAddresses(text, rules));
    https_addresses_.erase(name);
    value->clear();
    for (const Address& address : addresses) {
      value->push_back(address.ToString());
      if (address.wants_tls) https_addresses_[name] = "https://" + value->back();
    }
    return absl::OkStatus();
  };
  AddOption(std::move(option), std::move(doc));
}

void OptionSet::AddNumber(Kind kind, Doc doc, Range<int64_t> range,
                          std::function<absl::Status(int64_t)> set, std::function<int64_t()> get) {
  Option option;
  option.kind = kind;
  constexpr std::numeric_limits<int64_t> kAll;
  if (range.min != kAll.min()) option.min = Value(range.min);
  if (range.max != kAll.max()) option.max = Value(range.max);
  option.set = [set = std::move(set)](const Value& given) { return set(std::get<int64_t>(given)); };
  option.get = [get = std::move(get)] { return Value(get()); };
  AddOption(std::move(option), std::move(doc));
}

void OptionSet::Add(nanoseconds* value, Doc doc, Range<nanoseconds> range) {
  const Range<int64_t> limits = {range.min.count(), range.max.count()};
  AddNumber(
      Kind::kDuration, std::move(doc), limits,
      [value](int64_t nanos) {
        *value = nanoseconds(nanos);
        return absl::OkStatus();
      },
      [value] { return static_cast<int64_t>(value->count()); });
}

void OptionSet::Add(milliseconds* value, Doc doc, Range<milliseconds> range) {
  const Range<int64_t> limits = {nanoseconds(range.min).count(), nanoseconds(range.max).count()};
  AddNumber(
      Kind::kDuration, std::move(doc), limits,
      [value](int64_t nanos) {
        if (nanos % 1'000'000 != 0) {
          return absl::InvalidArgumentError(fmt::format("{} is not a whole number of milliseconds",
                                                        FormatDuration(nanoseconds(nanos))));
        }
        *value = milliseconds(nanos / 1'000'000);
        return absl::OkStatus();
      },
      [value] { return static_cast<int64_t>(nanoseconds(*value).count()); });
}

void OptionSet::AddSize(uint64_t* value, Doc doc, Range<uint64_t> range) {
  const Range<int64_t> limits = {static_cast<int64_t>(range.min), static_cast<int64_t>(range.max)};
  AddNumber(
      Kind::kSize, std::move(doc), limits,
      [value](int64_t bytes) {
        *value = static_cast<uint64_t>(bytes);
        return absl::OkStatus();
      },
      [value] { return static_cast<int64_t>(*value); });
}

void OptionSet::AddAlias(std::string_view name, Doc doc) {
  CHECK(Find(name) != nullptr) << name;
  Option alias = *Find(name);
  alias.alias_of = name;
  AddOption(std::move(alias), std::move(doc));
}

void OptionSet::AddCheck(std::function<absl::Status()> check) {
  checks_.push_back(std::move(check));
}

void OptionSet::AddNote(std::function<std::string()> note) { notes_.push_back(std::move(note)); }

std::vector<std::string> OptionSet::Notes() const { return AddTexts(notes_, {}); }

void OptionSet::AddWarning(std::function<std::string()> warning) {
  warnings_.push_back(std::move(warning));
}

std::vector<std::string> OptionSet::Warnings() const { return AddTexts(warnings_, overridden_); }

absl::Status OptionSet::Set(const Option& option, const Value& value,
                            std::map<std::string, Value>& given) {
  RETURN_IF_ERROR(option.CheckValue(value));
  const std::string& name = option.alias_of.empty() ? option.name : option.alias_of;
  if (const Value& earlier = given.emplace(name, value).first->second; earlier != value) {
    overridden_.push_back(fmt::format("{} {} overrides {}, given under the option's other name",
                                      option.name, FormatValue(option.kind, value),
                                      FormatValue(option.kind, earlier)));
  }
  return option.set(value);
}

absl::Status OptionSet::ParseToml(std::string_view text, std::string_view file_name) {
  std::string lines(text);
  // TOML has no lines that end as on old Macs.
  if (text.find('\n') == text.npos) std::replace(lines.begin(), lines.end(), '\r', '\n');
  ASSIGN_OR_RETURN(const std::vector<TomlEntry> entries, ReadToml(lines, file_name));
  std::map<std::string, Value> given;
  for (const TomlEntry& entry : entries) {
    const std::string where = fmt::format("{}:{}: {}", file_name, entry.line, entry.key);
    const Option* option = Find(entry.key);
    if (option == nullptr) {
      return absl::InvalidArgumentError(
          fmt::format("{}: unknown key; {} --help-all lists all", where, program_));
    }
    absl::StatusOr<Value> value = entry.As(option->kind);
    if (!value.ok()) return At(where, value.status());
    if (auto status = Set(*option, *value, given); !status.ok()) return At(where, status);
  }
  return absl::OkStatus();
}

absl::Status OptionSet::ApplyFlags(const std::vector<std::pair<std::string, std::string>>& flags) {
  std::map<std::string, Value> given;
  for (const auto& [name, text] : flags) {
    const Option* option = Find(name);
    CHECK(option != nullptr) << name;
    absl::StatusOr<Value> value = ParseValue(option->kind, text);
    if (!value.ok()) return At("--" + name, value.status());
    if (auto status = Set(*option, *value, given); !status.ok()) return At("--" + name, status);
  }
  return absl::OkStatus();
}

absl::Status OptionSet::Check() const {
  for (const auto& check : checks_) RETURN_IF_ERROR(check());
  return absl::OkStatus();
}

absl::StatusOr<Action> OptionSet::Parse(int argc, const char* const* argv) {
  ASSIGN_OR_RETURN(const CommandLine line, ReadCommandLine(options_, argc, argv));
  if (line.action == Action::kHelp || line.action == Action::kHelpAll ||
      line.action == Action::kVersion) {
    return line.action;
  }
  overridden_ = line.warnings;
  if (!line.config_file.empty()) {
    ASSIGN_OR_RETURN(const std::string text, ReadTextFile(line.config_file));
    RETURN_IF_ERROR(ParseToml(text, line.config_file));
  }
  RETURN_IF_ERROR(ApplyFlags(line.flags));
  RETURN_IF_ERROR(Check());
  return line.action;
}

absl::StatusOr<std::vector<std::string>> OptionSet::Reload(int argc, const char* const* argv) {
  std::vector<Value> before;
  for (const Option& option : options_) {
    before.push_back(option.get());
    // What the file does not name any more.
    RETURN_IF_ERROR(option.set(option.default_value));
  }
  const absl::StatusOr<Action> action = Parse(argc, argv);
  std::vector<std::string> changed;
  for (size_t i = 0; i < options_.size(); ++i) {
    if (!action.ok()) {
      RETURN_IF_ERROR(options_[i].set(before[i]));
    } else if (options_[i].get() != before[i]) {
      changed.push_back(options_[i].name);
    }
  }
  RETURN_IF_ERROR(action.status());
  return changed;
}

std::optional<int> OptionSet::HandleCommandLine(int argc, const char* const* argv,
                                                std::ostream& out, std::ostream& err) {
  const absl::StatusOr<Action> action = Parse(argc, argv);
  if (!action.ok()) {
    err << program_ << ": " << action.status().message() << "\n";
    return 2;  // As for a wrong command line of `flotilla`.
  }
  switch (*action) {
    case Action::kRun:
      return std::nullopt;
    case Action::kHelp:
      out << RenderHelp(program_, description_, options_, Visibility::kUser);
      return 0;
    case Action::kHelpAll:
      out << RenderHelp(program_, description_, options_, Visibility::kTunable);
      return 0;
    case Action::kVersion:
      out << program_ << " " << FLOTILLA_VERSION << "\n";
      return 0;
    case Action::kCheckConfig:
      for (const std::string& note : Notes()) err << program_ << ": " << note << "\n";
      for (const std::string& text : Warnings()) err << program_ << ": warning: " << text << "\n";
      out << "OK\n";
      return 0;
    case Action::kPrintConfig:
      for (const std::string& note : Notes()) out << "# " << note << "\n";
      out << ToToml();
      return 0;
  }
  return std::nullopt;
}

std::string OptionSet::ToToml() const { return RenderToml(options_); }

std::string OptionSet::ToJson() const { return RenderJson(options_); }

std::string_view ProductVersion() { return FLOTILLA_VERSION; }

}  // namespace flotilla::config
