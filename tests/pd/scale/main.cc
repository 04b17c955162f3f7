// flotilla-pd-sim: PD's own code against any number of simulated stores. See --help and
// docs/internals/pd.md.
#include <CLI/CLI.hpp>
#include <cstdlib>
#include <iostream>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "tests/pd/scale/simulation.h"
#include "tests/pd/scale/uneven_run.h"

namespace flotilla::pd {
namespace {

struct Arguments {
  Plan plan;
  uint64_t seeds = 0;
  uint64_t seconds = 3600;
  uint64_t mib_a_second = 100;
  std::vector<std::string> options;
  std::string log_level = "warning";
  bool json = false;
};

constexpr char kExamples[] =
    "Examples:\n"
    "  flotilla-pd-sim --seed 1 --seeds 100\n"
    "  flotilla-pd-sim --scenario join --stores 100 --regions 10000 --change 5\n"
    "  flotilla-pd-sim --scenario loss --stores 99 --zones 3 --set "
    "schedule.location-labels=zone --set schedule.max-store-down-time=5m\n"
    "  flotilla-pd-sim --scenario ring --stores 20 --regions 4096 --json\n";

void AddOptions(CLI::App& app, Arguments& arguments) {
  Plan& plan = arguments.plan;
  const std::map<std::string, Scenario> scenarios = {
      {"steady", Scenario::kSteady},  {"join", Scenario::kJoin}, {"loss", Scenario::kLoss},
      {"growth", Scenario::kGrowth},  {"ring", Scenario::kRing}, {"new-rings", Scenario::kNewRings},
      {"leaders", Scenario::kLeaders}};
  app.add_option(
         "--scenario", plan.scenario,
         "steady: nothing happens; join: stores join; loss: stores die for good; growth: "
         "regions split until there are twice as many; ring: stores join, and the regions "
         "are arcs of keyspaces partitioned by hash; new-rings: such keyspaces are created; "
         "leaders: elections have brought most leaders to a part of the stores")
      ->transform(CLI::CheckedTransformer(scenarios).description(""))
      ->option_text("steady|join|loss|growth|ring|new-rings|leaders [join]");
  app.add_option("--stores", plan.stores, "Stores at the beginning")->capture_default_str();
  app.add_option("--regions", plan.regions, "Regions, of three replicas and about 64 MiB")
      ->capture_default_str();
  app.add_option("--change", plan.changed_stores, "Stores that join or die")->capture_default_str();
  app.add_option("--rings", plan.rings, "With new-rings: keyspaces that are created")
      ->capture_default_str();
  app.add_option("--transfers", plan.speed.transfers_a_second,
                 "Leaders that a store can gain or lose in a second")
      ->capture_default_str();
  app.add_option("--seconds", arguments.seconds,
                 "Simulated time after which the run ends though PD still has something to do")
      ->capture_default_str();
  app.add_option("--seed", plan.seed, "Of all that is random")->capture_default_str();
  app.add_option("--zones", plan.zones, "Zones over which the stores are spread, by the label zone")
      ->capture_default_str();
  app.add_option("--weights", plan.weights, "Of the stores, in turn, such as 1,2,3")
      ->delimiter(',')
      ->capture_default_str();
  app.add_option("--bandwidth", arguments.mib_a_second,
                 "MiB a second that a store sends, and receives, when replicas are made")
      ->capture_default_str();
  app.add_option("--set", arguments.options, "An option of PD's configuration, schedule.NAME=VALUE")
      ->option_text("NAME=VALUE ...")
      ->take_all();
  app.add_option("--log", arguments.log_level,
                 "Level of PD's log; info tells of each operator why it began and how it ended")
      ->capture_default_str();
  app.add_flag("--json", arguments.json, "For programs");
  CLI::Option* const seeds =
      app.add_option("--seeds", arguments.seeds,
                     "Instead of a scenario, draw this many uneven clusters, and check every move")
          ->check(CLI::PositiveNumber);
  for (CLI::Option* const other : app.get_options()) {
    const std::string name = other->get_name();
    if (other != seeds && name != "--seed" && name != "--log" && name != "--help")
      seeds->excludes(other);
  }
  app.footer(kExamples);
}

absl::Status Prepare(Arguments& arguments) {
  Plan& plan = arguments.plan;
  OptionTexts texts;
  for (const std::string& option : arguments.options) {
    const size_t equals = option.find('=');
    if (equals == option.npos) {
      return absl::InvalidArgumentError(absl::StrCat("--set ", option, ": not NAME=VALUE"));
    }
    texts[option.substr(0, equals)] = option.substr(equals + 1);
  }
  ASSIGN_OR_RETURN(plan.schedule, WithOptions(plan.schedule, texts));
  RETURN_IF_ERROR(base::SetLogLevel(arguments.log_level));
  plan.longest = std::chrono::seconds(arguments.seconds);
  plan.speed.bytes_a_second = arguments.mib_a_second * kMiB;
  return plan.Check();
}

int RunSeeds(uint64_t first, uint64_t count) {
  uint64_t failed = 0;
  for (uint64_t seed = first; seed < first + count; ++seed) {
    const UnevenPlan plan = UnevenPlan::Draw(seed);
    std::cout << "seed " << seed << ": " << plan.Describe() << std::flush;
    UnevenRun run(plan);
    absl::Status status = run.RunToRest();
    status.Update(run.check().CheckCopies());
    std::cout << "; " << run.check().copies() << " copies, " << run.check().futile_copies()
              << " futile, in " << env::Seconds(run.moved_for()) << " s\n";
    if (status.ok()) continue;
    ++failed;
    std::cout << "VIOLATION: " << status.message() << "\n";
  }
  std::cout << count - failed << " passed, " << failed << " failed\n";
  return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}

int Run(int argc, char** argv) {
  Arguments arguments;
  CLI::App app(
      "Runs PD's own code against simulated stores in virtual time, until nothing is left to do, "
      "and says what came of it and what it took. Ends with 1 when the cluster did not become "
      "even and whole, or did not come to rest.");
  AddOptions(app, arguments);
  CLI11_PARSE(app, argc, argv);
  if (const absl::Status status = Prepare(arguments); !status.ok()) {
    std::cerr << "flotilla-pd-sim: " << status.message() << "\n";
    return 2;
  }
  if (arguments.seeds > 0) return RunSeeds(arguments.plan.seed, arguments.seeds);
  const Report report = Simulation(arguments.plan, [](std::string_view line) {
                          std::cerr << line << std::endl;
                        }).Run();
  std::cout << (arguments.json ? report.Json() : report.Text());
  return report.IsWell() ? EXIT_SUCCESS : EXIT_FAILURE;
}

}  // namespace
}  // namespace flotilla::pd

int main(int argc, char** argv) { return flotilla::pd::Run(argc, argv); }
