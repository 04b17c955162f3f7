#include "pd/meta/store_memory.h"

#include <algorithm>

namespace flotilla::pd {
namespace {

// Every start that PD accepted left its nonce.
bool MayBeBehind(const registry::v1::StoreMemory& memory, uint64_t generation, bool was_recovered) {
  return was_recovered && memory.nonce() == 0 && generation >= memory.generation();
}

}  // namespace

registry::v1::StoreMemory AfterReport(const registry::v1::StoreMemory& memory,
                                      const meta::v1::SaveStorePosition& report,
                                      bool was_recovered) {
  registry::v1::StoreMemory after = memory;
  if (memory.generation() == report.generation() ||
      MayBeBehind(memory, report.generation(), was_recovered)) {
    after.set_generation(report.generation());
    after.set_position(std::max(memory.position(), report.position()));
  }
  return after;
}

std::optional<registry::v1::StoreMemory> AfterStart(const registry::v1::StoreMemory& memory,
                                                    const meta::v1::RegisterStore& start,
                                                    bool was_recovered) {
  if (start.position() < memory.position()) return std::nullopt;
  registry::v1::StoreMemory after = memory;
  after.set_position(start.position());
  if (start.generation() == memory.generation() ||
      MayBeBehind(memory, start.generation(), was_recovered)) {
    after.set_generation(start.generation() + 1);
    after.set_nonce(start.nonce());
    return after;
  }
  const bool repeated =
      start.generation() + 1 == memory.generation() && start.nonce() == memory.nonce();
  if (repeated) return after;
  return std::nullopt;
}

}  // namespace flotilla::pd
