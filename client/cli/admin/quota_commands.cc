// `flotilla quota`, `flotilla keyspace usage` and `flotilla keyspace audit`: what keyspaces use,
// and what they may.
#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cmath>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_replace.h"
#include "client/cli/command.h"
#include "client/cli/option_values.h"
#include "client/sdk/pd_call.h"
#include "client/toolkit/table.h"
#include "client/toolkit/usage_json.h"
#include "common/base/status_macros.h"
#include "common/config/value.h"

namespace flotilla::cli {
namespace {

using usage::v1::Quota;

constexpr uint64_t kMaxQuotaRate = 1'000'000'000;

std::string SizeQuotaText(const Quota& quota) {
  return quota.size_bytes() == 0 ? "none" : toolkit::HumanBytes(quota.size_bytes());
}

std::string RateQuotaText(const Quota& quota) {
  const uint64_t rate = quota.requests_per_second();
  return rate == 0 ? "none" : toolkit::WithCommas(rate) + "/s";
}

// Both readers accept the command's own output. They refuse 0, which PD would take for no limit
// although the operator wants to block the keyspace.
std::optional<uint64_t> ReadSizeQuota(const std::string& text) {
  if (text == "none") return 0;
  const int64_t bytes = config::ParseSize(absl::StrReplaceAll(text, {{" ", ""}})).value_or(0);
  return bytes > 0 ? std::optional<uint64_t>(bytes) : std::nullopt;
}

std::optional<uint64_t> ReadRateQuota(const std::string& text) {
  if (text == "none") return 0;
  std::string digits = absl::StrReplaceAll(text, {{",", ""}, {"_", ""}});
  if (digits.ends_with("/s")) digits.resize(digits.size() - 2);
  uint64_t rate = 0;
  if (absl::SimpleAtoi(digits, &rate) && rate > 0 && rate <= kMaxQuotaRate) return rate;
  return std::nullopt;
}

absl::StatusOr<Result> ChangeQuota(CommandContext& context, const Quota& change) {
  ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
  usage::v1::SetQuotaRequest request;
  *request.mutable_change() = change;
  ASSIGN_OR_RETURN(const auto response,
                   client::CallPd<usage::v1::SetQuotaResponse>(
                       &admin->pd(), "flotilla.usage.v1.Usage/SetQuota", request));
  const Quota& before = response.before();
  Quota after = before;
  after.MergeFrom(change);
  const auto audit = [](const Quota& quota) { return quota.audits_writes() ? "on" : "off"; };
  return DescribeChanges({{"keyspace", change.keyspace()}, {"quota", toolkit::QuotaToJson(after)}},
                         "keyspace " + change.keyspace(),
                         {{"size quota", SizeQuotaText(before), SizeQuotaText(after)},
                          {"request quota", RateQuotaText(before), RateQuotaText(after)},
                          {"audit of writes", audit(before), audit(after)}});
}

class QuotaSetCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    app.add_option("keyspace", keyspace_, "Its name")->required();
    app.add_option("--size", size_, "Bytes of its keys and values, such as 50GiB; or none")
        ->type_name("SIZE");
    app.add_option("--requests", rate_, "Requests to all stores together, such as 20000/s; or none")
        ->type_name("RATE");
    AddExamples(app, {"quota set orders --size 50GiB --requests 20000/s",
                      "quota set orders --requests none"});
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    if (!size_.has_value() && !rate_.has_value()) return Misuse("give --size or --requests");
    Quota change;
    change.set_keyspace(keyspace_);
    if (size_.has_value()) {
      const std::optional<uint64_t> size = ReadSizeQuota(*size_);
      if (!size.has_value()) return Misuse("--size takes a size above 0, such as 50GiB, or none");
      change.set_size_bytes(*size);
    }
    if (rate_.has_value()) {
      const std::optional<uint64_t> rate = ReadRateQuota(*rate_);
      if (!rate.has_value()) {
        return Misuse(fmt::format(
            "--requests takes a whole number a second from 1 to {}, such as 20000/s, or none",
            kMaxQuotaRate));
      }
      change.set_requests_per_second(*rate);
    }
    return ChangeQuota(context, change);
  }

  std::string keyspace_;
  std::optional<std::string> size_;
  std::optional<std::string> rate_;
};

class QuotaListCommand final : public ResultCommand {
  absl::StatusOr<Result> Execute(CommandContext& context) override {
    ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
    ASSIGN_OR_RETURN(const usage::v1::GetUsageResponse usage, admin->Usage());
    Json list = Json::array();
    toolkit::Table table({"KEYSPACE", ">SIZE", ">REQUESTS", "WRITES"});
    for (const usage::v1::KeyspaceUsage& row : usage.keyspaces()) {
      if (!row.has_quota()) continue;
      list.push_back({{"keyspace", row.name()}});
      list.back().update(toolkit::QuotaToJson(row.quota()));
      table.AddRow({row.name(), SizeQuotaText(row.quota()), RateQuotaText(row.quota()),
                    row.quota().audits_writes() ? "audited" : ""});
    }
    return Result{{{"quotas", std::move(list)}}, table.Take()};
  }
};

class KeyspaceAuditCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    app.add_option("name", keyspace_, "Its name")->required();
    app.add_option("state", state_, "on: `flotilla audit --writes` lists each key that is written")
        ->check(CLI::IsMember({"on", "off"}))
        ->required();
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    Quota change;
    change.set_keyspace(keyspace_);
    change.set_audits_writes(state_ == "on");
    return ChangeQuota(context, change);
  }

  std::string keyspace_;
  std::string state_;
};

std::vector<std::string> WithRates(std::vector<std::string> cells, const usage::v1::Rates& rates) {
  const auto count = [](double rate) {
    return rate > 0 && rate < 10 ? fmt::format("{:.1f}", rate)
                                 : toolkit::WithCommas(std::llround(rate));
  };
  const auto bytes = [](double rate) { return toolkit::HumanBytes(std::llround(rate)); };
  cells.insert(
      cells.end(),
      {count(rates.requests()), count(rates.errors()), count(rates.delayed()),
       bytes(rates.read_bytes()), bytes(rates.written_bytes()),
       fmt::format("{:.2f}", rates.cpu_cores()),
       rates.requests() == 0 ? "-" : fmt::format("{:.1f} ms", rates.p99_seconds() * 1000)});
  return cells;
}

toolkit::Table UsageTable(std::vector<std::string> titles) {
  titles.insert(titles.end(), {">REQUESTS/S", ">ERRORS/S", ">DELAYED/S", ">READ/S", ">WRITTEN/S",
                               ">CORES", ">P99"});
  return toolkit::Table(std::move(titles));
}

class KeyspaceUsageCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    app.add_option("name", name_, "Only this keyspace");
    AddExamples(app, {"keyspace usage", "keyspace usage orders --json"});
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
    ASSIGN_OR_RETURN(usage::v1::GetUsageResponse usage, admin->Usage());
    auto& rows = *usage.mutable_keyspaces();
    if (!name_.empty()) {
      const auto is_other = [this](const auto& row) { return row.name() != name_; };
      rows.erase(std::remove_if(rows.begin(), rows.end(), is_other), rows.end());
      if (rows.empty()) {
        return absl::NotFoundError(fmt::format("there is no keyspace {} that you may see", name_));
      }
    }
    toolkit::Table keyspaces = UsageTable({"KEYSPACE", ">SIZE", ">OF QUOTA", ">KEYS"});
    toolkit::Table users = UsageTable({"USER", "KEYSPACE"});
    bool has_users = false;
    for (const usage::v1::KeyspaceUsage& row : rows) {
      const uint64_t bytes = row.size().bytes();
      const uint64_t quota = row.quota().size_bytes();
      keyspaces.AddRow(WithRates({row.name(), toolkit::HumanBytes(bytes),
                                  quota == 0 ? "-" : fmt::format("{} %", 100 * bytes / quota),
                                  toolkit::WithCommas(row.size().keys())},
                                 row.rates()));
      for (const auto& user : row.users()) {
        has_users |= !user.name().empty();
        users.AddRow(WithRates({user.name(), row.name()}, user.rates()));
      }
    }
    Result result{toolkit::UsageToJson(usage), keyspaces.Take()};
    if (has_users) result.text += "\n" + users.Take();
    if (!usage.silent_stores().empty()) {
      result.complaint =
          fmt::format("the figures lack the stores that have not reported lately: {}",
                      fmt::join(usage.silent_stores(), ", "));
    }
    return result;
  }

  std::string name_;
};

}  // namespace

void DeclareQuotaCommands(CommandTree& tree, CLI::App& keyspace) {
  tree.Add<KeyspaceUsageCommand>(
      keyspace, "usage",
      "Show the sizes, and the requests of the last ten seconds by keyspace and user");
  tree.Add<KeyspaceAuditCommand>(keyspace, "audit", "Turn the audit of all its writes on or off");
  CLI::App& quota = tree.AddGroup(tree.root(), "quota", "Limits on a keyspace's size and requests");
  tree.Add<QuotaListCommand>(quota, "list", "List the quotas");
  tree.Add<QuotaSetCommand>(quota, "set",
                            "Set or lift a keyspace's limits; what is not given stays");
}

}  // namespace flotilla::cli
