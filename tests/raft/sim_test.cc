// Runs the simulation of the bare core over many seeds, in a process of its own, so that a failed
// CHECK is told by its seed like any other violation.
#include <sys/wait.h>

#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <string>

#include "gtest/gtest.h"
#include "tests/raft/sim/simulation.h"

namespace flotilla::raft::sim {
namespace {

struct Output {
  std::string text;
  int exit_code = -1;
};

Output RunSim(const std::string& arguments) {
  Output output;
  const std::string command = std::string(FLOTILLA_RAFT_SIM) + " " + arguments + " 2>&1";
  FILE* pipe = popen(command.c_str(), "r");
  if (pipe == nullptr) return output;
  char buffer[4096];
  size_t size = 0;
  while ((size = fread(buffer, 1, sizeof(buffer), pipe)) > 0) output.text.append(buffer, size);
  const int status = pclose(pipe);
  output.exit_code = WIFEXITED(status) ? WEXITSTATUS(status) : -1;
  return output;
}

// The end of the output names the seed and what went wrong.
std::string Tail(const std::string& text) {
  constexpr size_t kTail = 2000;
  return text.size() <= kTail ? text : text.substr(text.size() - kTail);
}

TEST(SimulationTest, InvariantsHoldOverManySeeds) {
  const char* const wanted = std::getenv("FLOTILLA_SEEDS");
  const std::string seeds = wanted != nullptr ? wanted : "2000";
  const Output output = RunSim("--seed 1 --seeds " + seeds);
  EXPECT_EQ(output.exit_code, 0) << Tail(output.text)
                                 << "\nreplay the last seed: raft-sim --seed N --trace";
  EXPECT_NE(output.text.find("seed " + seeds + " hash "), std::string::npos);
}

TEST(SimulationTest, TheSameSeedIsTheSameRun) {
  const Output first = RunSim("--seed 7 --seeds 30");
  const Output second = RunSim("--seed 7 --seeds 30");
  ASSERT_EQ(first.exit_code, 0) << Tail(first.text);
  EXPECT_EQ(first.text, second.text);
  // And watching does not change it.
  const RunResult silent = Simulation(11, {}).Run();
  uint64_t lines = 0;
  const RunResult traced = Simulation(11, [&lines](std::string_view) { ++lines; }).Run();
  EXPECT_EQ(silent.hash, traced.hash);
  EXPECT_GT(lines, 100u);
}

TEST(SimulationTest, DifferentSeedsAreDifferentRuns) {
  EXPECT_NE(Simulation(1, {}).Run().hash, Simulation(2, {}).Run().hash);
}

// Members that were exchanged as a whole, and some who were removed and do not know it: a candidate
// (4805) or a leader (4622) stayed in a term that was old for its voters, who did not say so. As
// the seeds were then: nobody rested or came back at once.
TEST(SimulationTest, NobodyStaysInAnOldTerm) {
  for (const uint64_t seed : {4622u, 4805u}) {
    Options options = DrawOptions(env::Random(seed).Fork("options"));
    options.rest = options.deafen = options.bounce = 0;
    options.config.vote_hold_off_ticks = 0;
    EXPECT_EQ(Simulation(seed, options, {}).Run().violation, "") << "seed " << seed;
  }
}

// A simulation in which nothing happens finds nothing.
TEST(SimulationTest, RunsAreEventful) {
  uint64_t committed = 0;
  uint64_t elections = 0;
  for (uint64_t seed = 1; seed <= 40; ++seed) {
    const RunResult result = Simulation(seed, {}).Run();
    EXPECT_EQ(result.violation, "");
    committed += result.committed;
    elections += result.elections;
  }
  EXPECT_GT(committed, 40u * 20);
  EXPECT_GT(elections, 40u * 2);
}

}  // namespace
}  // namespace flotilla::raft::sim
