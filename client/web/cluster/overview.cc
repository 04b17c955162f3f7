#include "client/web/cluster/overview.h"

#include <algorithm>
#include <cmath>
#include <nlohmann/json.hpp>

#include "absl/strings/str_cat.h"
#include "client/web/cluster/advice.h"
#include "common/base/bytes.h"
#include "common/base/json_writer.h"

namespace flotilla::web {
namespace {

toolkit::Json MembersToJson(const toolkit::ClusterState& state) {
  toolkit::Json list = toolkit::Json::array();
  for (const toolkit::MemberState& member : state.members) {
    list.push_back({{"name", member.member.name()},
                    {"address", member.address},
                    {"leader", member.is_leader},
                    {"healthy", member.health.ok()},
                    {"release", member.release}});
  }
  return list;
}

toolkit::Json SchedulingToJson(const PdReport& report) {
  toolkit::Json ended = toolkit::Json::array();
  for (const auto& op : report.operators.ended()) ended.push_back(toolkit::OperatorToJson(op));
  toolkit::Json schedulers = toolkit::Json::array();
  for (const steering::v1::Scheduler& scheduler : report.schedulers) {
    schedulers.emplace_back(toolkit::SchedulerToJson(scheduler))["state"] =
        toolkit::PauseText(scheduler);
  }
  return {{"running", RunningOperatorsToJson(report)},
          {"planned", PlannedWorkToJson(report)},
          {"plan_note", PlanNote(report)},
          {"ended", std::move(ended)},
          {"schedulers", std::move(schedulers)}};
}

}  // namespace

void Overview::OnReport(absl::StatusOr<PdReport> report) {
  has_changed_ = true;
  pd_status_ = report.status();
  if (!report.ok()) return;
  report_ = *std::move(report);
  has_new_rows_ = true;
  heat_.OnRegions(report_.state.regions);
  ApplyHealth();
  const auto is_gone = [this](const auto& entry) {
    return std::none_of(
        report_.state.stores.begin(), report_.state.stores.end(),
        [&](const toolkit::StoreState& one) { return one.store.id() == entry.first; });
  };
  std::erase_if(meters_, is_gone);
  std::erase_if(store_samples_, is_gone);
  // A page may ask for a store before its first sample.
  for (const toolkit::StoreState& one : report_.state.stores) store_samples_[one.store.id()];
}

bool Overview::awaits_pd() const {
  return std::any_of(
      report_.state.stores.begin(), report_.state.stores.end(),
      [](const toolkit::StoreState& one) { return one.SeemsDown() && !one.IsDown(); });
}

void Overview::JudgeAvailability(env::Instant now) {
  toolkit::ClusterState& state = report_.state;
  // A leader that has lost its majority still passes its check, and lets calls run into timeouts.
  const auto failed = std::ranges::count_if(
      state.members, [](const toolkit::MemberState& one) { return !one.health.ok(); });
  const bool is_silent = now - report_.asked_at >= std::chrono::seconds(2);
  const bool has_lost_pd =
      !pd_status_.ok() || (is_silent && 2 * failed >= std::ssize(state.members)) ||
      std::any_of(state.members.begin(), state.members.end(), [](const toolkit::MemberState& one) {
        return one.is_leader && !one.health.ok();
      });
  if (has_lost_pd) {
    // Its last report no longer proves that a store runs.
    for (toolkit::StoreState& store : state.stores) {
      if (store.SeemsDown()) store.detail.clear_ping_age_ms();
    }
  }
  outages_.Observe(state, report_.asked_at, now);
}

void Overview::OnHealth(const std::string& address, absl::Status health) {
  const auto known = failures_.find(address);
  if (health == (known == failures_.end() ? absl::OkStatus() : known->second)) return;
  failures_[address] = std::move(health);
  has_changed_ = true;
  ApplyHealth();
}

// Also forgets the addresses that are no longer in use.
void Overview::ApplyHealth() {
  std::map<std::string, absl::Status> failures;
  const auto apply = [&](const std::string& address, absl::Status& health) {
    const auto known = failures_.find(address);
    health = known == failures_.end() ? absl::OkStatus() : known->second;
    if (!health.ok()) failures[address] = health;
  };
  for (toolkit::MemberState& member : report_.state.members) apply(member.address, member.health);
  for (toolkit::StoreState& store : report_.state.stores)
    apply(store.store.address(), store.health);
  failures_ = std::move(failures);
  toolkit::NoteTakenAddresses(report_.state);
}

void Overview::OnLoad(uint64_t store, absl::StatusOr<inspection::v1::GetLoadResponse> load) {
  outages_.OnLoad(store, load);
  meters_[store].OnReport(std::move(load));
}

void Overview::AddSample(env::Instant now, int64_t wall_ms) {
  const auto add = [&](Samples& samples, const Load& load) {
    samples.emplace_back(now, toolkit::DumpJson(SampleToJson(wall_ms, load)));
    while (now - samples.front().first > kHistory) samples.pop_front();
  };
  Load all;
  for (const toolkit::StoreState& store : report_.state.stores) {
    const Load& load = meters_[store.store.id()].load();
    add(store_samples_[store.store.id()], load);
    all.Add(load);
  }
  add(samples_, all);
  heat_.Add(wall_ms, RatesOfRegions(meters_));
  new_samples_ = std::min(new_samples_ + 1, samples_.size());
  has_changed_ = true;
}

absl::StatusOr<std::string> Overview::SamplesOf(uint64_t store) const {
  const auto found = store_samples_.find(store);
  if (found == store_samples_.end()) {
    return absl::NotFoundError(absl::StrCat("there is no store ", store));
  }
  JsonWriter json;
  json.BeginArray();
  for (const auto& [at, sample] : found->second) json.Json(sample);
  return json.EndArray().text();
}

std::string Overview::HeatMapJson() const {
  return toolkit::DumpJson(heat_.ToJson(report_.state.regions, report_.spaces));
}

toolkit::Json Overview::StatusToJson() const {
  const toolkit::ClusterState& state = report_.state;
  toolkit::Json problems = toolkit::Json::array();
  // Before PD's first report, its absence is the only problem.
  if (!state.members.empty()) {
    for (const toolkit::Problem& problem : toolkit::Diagnose(state)) {
      if (problem.kind == toolkit::Problem::Kind::kGap && !report_.is_complete) continue;
      problems.push_back(ProblemToJson(problem, state, deployment_));
    }
  }
  // As a string: JavaScript's numbers have 53 bits.
  toolkit::Json json{{"cluster_id", std::to_string(state.cluster_id)},
                     {"version", state.version},
                     {"complete", report_.is_complete},
                     {"error", FromAbsl(pd_status_.message())},
                     {"problems", std::move(problems)},
                     {"notes", toolkit::FindNotes(state)},
                     {"audit_id", report_.audit_id},
                     {"pd_now_ms", report_.operators.now_ms()}};
  if (const auto& all = state.summary) {
    json["totals"] = {{"regions", all->regions}, {"bytes", all->bytes}, {"keys", all->keys}};
    json["notes"].push_back(
        "the cluster has too many regions to draw, so the pages show only the unavailable ones and "
        "examples of the others: `flotilla region list` has all");
  }
  return json;
}

toolkit::Json Overview::StoresToJson() const {
  toolkit::Json list = toolkit::StoresToJson(report_.state);
  for (size_t i = 0; i < list.size(); ++i) {
    const toolkit::StoreState& store = report_.state.stores[i];
    const auto meter = meters_.find(store.store.id());
    Load load = meter == meters_.end() ? Load() : meter->second.load();
    list[i]["reads"] = std::round(load.reads.total);
    list[i]["writes"] = std::round(load.writes.total);
    load.reads.Add(load.writes);
    list[i]["p99_ms"] = QuantileToJson(load.reads, 0.99);
    list[i]["used_bytes"] = store.stats.used_size();
    list[i]["down"] = store.SeemsDown();
    list[i]["started_at_ms"] = int64_t{store.stats.start_time()} * 1000;
    list[i]["slow_score"] = store.stats.slow_score();
    list[i]["errors"] = std::round(load.read_errors + load.write_errors);
    list[i]["error_kinds"] = toolkit::Json::object();
    list[i]["reports_load"] = meter == meters_.end() || !meter->second.has_failed();
    if (meter != meters_.end()) {
      for (const auto& [kind, rate] : meter->second.errors()) {
        list[i]["error_kinds"][kind] = std::round(rate * 10) / 10;
      }
    }
    list[i].erase("heartbeat_age_ms");
  }
  return list;
}

std::map<std::string, toolkit::Json> Overview::MakeSections() const {
  toolkit::Json options = toolkit::Json::array();
  for (const auto& option : report_.options) options.push_back(toolkit::OptionToJson(option));
  std::map<std::string, toolkit::Json> sections;
  sections["status"] = StatusToJson();
  sections["members"] = MembersToJson(report_.state);
  sections["stores"] = StoresToJson();
  sections["spaces"] = report_.spaces.ToJson();
  sections["busy"] = BusyRegionsToJson(report_.state, meters_, report_.spaces);
  sections["outage"] = toolkit::OutageToJson(toolkit::FindOutage(report_.state, report_.spaces));
  sections["scheduling"] = SchedulingToJson(report_);
  sections["options"] = std::move(options);
  return sections;
}

std::string Overview::TakeUpdate(env::Instant now) {
  if (!std::exchange(has_changed_, false)) return "";
  JudgeAvailability(now);
  JsonWriter update;
  update.BeginObject();
  for (auto& [name, json] : MakeSections()) {
    std::string text = toolkit::DumpJson(std::move(json));
    if (text == sections_[name]) continue;
    update.Key(name).Json(text);
    sections_[name] = std::move(text);
  }
  if (std::exchange(has_new_rows_, false)) {
    const std::string regions = DiffRegionRows(rows_, report_.rows);
    if (!regions.empty()) update.Key("regions").Json(regions);
    rows_ = std::move(report_.rows);
  }
  if (new_samples_ > 0) {
    update.Key("samples").BeginArray();
    for (; new_samples_ > 0; --new_samples_) {
      update.Json(samples_[samples_.size() - new_samples_].second);
    }
    update.EndArray();
  }
  return update.EndObject().text() == "{}" ? "" : update.text();
}

std::string Overview::Snapshot() const {
  JsonWriter json;
  json.BeginObject();
  for (const auto& [name, text] : sections_) json.Key(name).Json(text);
  if (!rows_.empty()) json.Key("regions").Json(DiffRegionRows({}, rows_));
  json.Key("samples").BeginArray();
  for (const auto& [at, sample] : samples_) json.Json(sample);
  return json.EndArray().EndObject().text();
}

}  // namespace flotilla::web
