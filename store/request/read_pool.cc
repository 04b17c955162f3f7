#include "store/request/read_pool.h"

#include <string>
#include <utility>

namespace flotilla::store {
namespace {

ReadLane::Options OptionsOf(std::string name, const ReadPoolSize& size,
                            ReadPoolSize::Lane ReadPoolSize::*lane,
                            env::BatchGates* gates = nullptr) {
  return {.name = std::move(name),
          .cores = (size.*lane).cores,
          .threads = (size.*lane).threads,
          .large_waits = size.large_waits,
          .has_only_keys = lane == &ReadPoolSize::keys,
          .gates = gates};
}

}  // namespace

ReadPool::ReadPool(const ReadPoolSize& size, const env::Clock* clock,
                   const rpc::InFlight* in_flight, metrics::Registry* metrics,
                   Pacer::AreClientsWell are_clients_well, env::BatchGates* gates)
    : keys_(clock, in_flight, OptionsOf("keys", size, &ReadPoolSize::keys, gates)),
      scans_(clock, in_flight, OptionsOf("read", size, &ReadPoolSize::scans)),
      plans_(clock, in_flight, OptionsOf("plans", size, &ReadPoolSize::plans)),
      pieces_(clock, in_flight,
              {.name = "pieces",
               .cores = size.piece_threads,
               .threads = size.piece_threads,
               .large_waits = size.piece_threads,
               .in_background = true,
               .are_clients_well = std::move(are_clients_well)}),
      figures_(metrics, [this](metrics::Samples& samples) { Describe(samples); }) {}

void ReadPool::AddStages(env::Scheduler& scheduler) {
  for (ReadLane* lane : {&keys_, &scans_, &plans_, &pieces_}) lane->AddStages(scheduler);
}

void ReadPool::Stop() {
  for (ReadLane* lane : {&keys_, &scans_, &plans_, &pieces_}) lane->Stop();
}

// Turns of the other lanes may need no disk, or take long without it.
multiraft::StageState ReadPool::progress() const {
  const ReadLane::Load keys = keys_.load();
  multiraft::StageState state{keys.waiting > 0, keys.turns};
  for (const ReadLane::Load& load : {keys, scans_.load(), plans_.load()}) {
    state.has_work |= load.on_disk > 0;
    state.steps += load.disk_reads;
  }
  return state;
}

void ReadPool::Describe(metrics::Samples& samples) const {
  const auto add = [&samples](const char* name, const char* help, size_t value) {
    samples.AddGauge(name, help, static_cast<double>(value));
  };
  add("flotilla_store_reads_waiting", "Queued long reads", scans_.load().waiting);
  add("flotilla_store_key_reads_waiting", "Queued reads of keys that are not in memory",
      keys_.load().waiting);
  add("flotilla_store_plans", "Long plans of TiDB that wait or run", plans_.load().unfinished);
  add("flotilla_store_pieces_waiting", "Queued pieces of queries and backups",
      pieces_.load().waiting);
  size_t on_disk = 0;
  for (const ReadLane* lane : {&keys_, &scans_, &plans_, &pieces_}) on_disk += lane->load().on_disk;
  add("flotilla_store_disk_reads_in_flight", "Requests that wait for a read of the disk", on_disk);
  samples.AddHistogram("flotilla_store_read_wait_seconds", "Queueing time of long reads",
                       scans_.wait_seconds());
  samples.AddHistogram("flotilla_store_key_read_wait_seconds",
                       "Queueing time of reads of keys that are not in memory",
                       keys_.wait_seconds());
}

}  // namespace flotilla::store
