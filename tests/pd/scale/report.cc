#include "tests/pd/scale/report.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <cmath>

#include "common/base/check.h"
#include "common/base/json_writer.h"

namespace flotilla::pd {
namespace {

constexpr double kTolerance = 0.1;

bool IsClose(const Spread& spread) {
  return spread.min >= 1 - kTolerance && spread.max <= 1 + kTolerance;
}

uint64_t Millis(env::Duration duration) {
  return static_cast<uint64_t>(
      std::chrono::duration_cast<std::chrono::milliseconds>(duration).count());
}
uint64_t PerMille(double share) { return static_cast<uint64_t>(std::lround(share * 1000)); }
double MiB(uint64_t bytes) { return static_cast<double>(bytes) / static_cast<double>(kMiB); }

std::string Line(std::string_view name, const std::string& value) {
  return fmt::format("{:<34}{}\n", name, value);
}
std::string Line(std::string_view name, const Spread& spread) {
  return Line(name, fmt::format("{:.3f} to {:.3f} of what is due", spread.min, spread.max));
}

std::string TextOf(const std::optional<env::Duration>& time) {
  return time.has_value() ? fmt::format("{:.1f} s", env::Seconds(*time)) : "never";
}

std::string OutcomeText(const Outcome& outcome) {
  std::string text = Line("even (within 10 %) after", TextOf(outcome.even_after));
  text += Line("leaders even after", TextOf(outcome.leaders_even_after));
  text += Line("last operator ended after",
               fmt::format("{:.0f} s{}", env::Seconds(outcome.worked_for),
                           outcome.came_to_rest ? "" : ", and more were under way at the end"));
  if (outcome.came_to_rest) {
    text += Line("operators in 5 min afterwards", fmt::format("{}", outcome.operators_at_rest));
  }
  text += Line("leaders a store", outcome.balance.leaders);
  text += Line("replicas a store", outcome.balance.replicas);
  text += Line("bytes a store", outcome.balance.bytes);
  text += Line("replicas made", fmt::format("{}, of them on stores that were there before: {}",
                                            outcome.replicas_made, outcome.made_on_old_stores));
  text += Line("regions not complete", fmt::format("{}", outcome.health.incomplete));
  text += Line("regions with two in one zone", fmt::format("{}", outcome.health.together));
  for (const auto& [name, tally] : outcome.operators) {
    text +=
        Line("operator " + name, fmt::format("{} done, {} given up", tally.done, tally.given_up));
  }
  return text;
}

std::string CostText(const Cost& cost) {
  std::string text = "\nprocessor time of PD\n";
  text += Line("  new leader until it answers", fmt::format("{:.1f} s", env::Seconds(cost.begin)));
  text += Line("  then until it knows all leaders",
               fmt::format("{:.1f} s", env::Seconds(cost.first_reports)));
  text += Line("  region heartbeats",
               fmt::format("{:.1f} % of a core, {:.0f} a second", cost.region_reports * 100,
                           cost.region_reports_a_second));
  text += Line("  store heartbeats", fmt::format("{:.1f} % of a core", cost.store_reports * 100));
  text += Line("  scheduling", fmt::format("{:.1f} % of a core", cost.scheduling * 100));
  text += Line(
      "  snapshot of the metadata",
      fmt::format("{:.1f} s, {:.1f} MiB", env::Seconds(cost.snapshot), MiB(cost.snapshot_bytes)));
  text += Line("memory of the cluster's view", fmt::format("{:.0f} MiB", MiB(cost.view_bytes)));
  return text;
}

void Put(JsonWriter& json, std::string_view name, const Spread& spread) {
  json.Key(name).BeginObject();
  json.Key("least_permille").Number(PerMille(spread.min));
  json.Key("most_permille").Number(PerMille(spread.max)).EndObject();
}

void Put(JsonWriter& json, const Outcome& outcome) {
  json.Key("came_to_rest").Bool(outcome.came_to_rest);
  // Left out when it was not.
  if (outcome.even_after.has_value()) {
    json.Key("even_after_ms").Number(Millis(*outcome.even_after));
  }
  if (outcome.leaders_even_after.has_value()) {
    json.Key("leaders_even_after_ms").Number(Millis(*outcome.leaders_even_after));
  }
  json.Key("worked_for_ms").Number(Millis(outcome.worked_for));
  json.Key("operators_at_rest").Number(outcome.operators_at_rest);
  Put(json, "leaders", outcome.balance.leaders);
  Put(json, "replicas", outcome.balance.replicas);
  Put(json, "bytes", outcome.balance.bytes);
  json.Key("replicas_made").Number(outcome.replicas_made);
  json.Key("made_on_old_stores").Number(outcome.made_on_old_stores);
  json.Key("regions_incomplete").Number(outcome.health.incomplete);
  json.Key("regions_together").Number(outcome.health.together);
  json.Key("operators").BeginObject();
  for (const auto& [name, tally] : outcome.operators) {
    json.Key(name).BeginObject().Key("done").Number(tally.done);
    json.Key("given_up").Number(tally.given_up).EndObject();
  }
  json.EndObject();
}

void Put(JsonWriter& json, const Cost& cost) {
  json.Key("cpu").BeginObject();
  json.Key("begin_ms").Number(Millis(cost.begin));
  json.Key("first_heartbeats_ms").Number(Millis(cost.first_reports));
  json.Key("region_heartbeats_permille").Number(PerMille(cost.region_reports));
  json.Key("store_heartbeats_permille").Number(PerMille(cost.store_reports));
  json.Key("scheduling_permille").Number(PerMille(cost.scheduling));
  json.Key("snapshot_ms").Number(Millis(cost.snapshot)).EndObject();
  json.Key("view_bytes").Number(cost.view_bytes);
  json.Key("snapshot_bytes").Number(cost.snapshot_bytes);
}

}  // namespace

bool Balance::HasEvenLeaders() const { return IsClose(leaders); }
bool Balance::IsEven() const { return HasEvenLeaders() && IsClose(replicas) && IsClose(bytes); }

bool Report::IsWell() const {
  return outcome.came_to_rest && outcome.operators_at_rest == 0 && outcome.balance.IsEven() &&
         outcome.health.incomplete == 0 && outcome.health.together == 0;
}

std::string Report::Text() const {
  return fmt::format("scenario {}, seed {}: {} stores, {} regions, {:.0f} s simulated\n\n",
                     ScenarioName(plan.scenario), plan.seed, plan.all_stores(), regions,
                     env::Seconds(simulated)) +
         OutcomeText(outcome) + CostText(cost);
}

std::string Report::Json() const {
  JsonWriter json;
  json.BeginObject().Key("scenario").String(ScenarioName(plan.scenario));
  json.Key("seed").Number(plan.seed).Key("stores").Number(plan.all_stores());
  json.Key("regions").Number(regions).Key("simulated_ms").Number(Millis(simulated));
  json.Key("is_well").Bool(IsWell());
  Put(json, outcome);
  Put(json, cost);
  json.EndObject();
  return json.text() + "\n";
}

std::string_view ScenarioName(Scenario scenario) {
  switch (scenario) {
    case Scenario::kSteady:
      return "steady";
    case Scenario::kJoin:
      return "join";
    case Scenario::kLoss:
      return "loss";
    case Scenario::kGrowth:
      return "growth";
    case Scenario::kRing:
      return "ring";
    case Scenario::kNewRings:
      return "new-rings";
    case Scenario::kLeaders:
      return "leaders";
  }
  return "";
}

}  // namespace flotilla::pd
