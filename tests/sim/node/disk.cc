#include "tests/sim/node/disk.h"

#include <spdlog/fmt/fmt.h>

namespace flotilla::sim {
namespace {

std::string DamageData(engine::MemoryKvEngine& engine, env::Random& random) {
  const auto keys = engine.FlushedKeys();
  if (keys.empty()) return "";
  const auto& [cf, key] = keys[random.Uniform(keys.size())];
  engine.Damage(cf, key, random.Next());
  return fmt::format("a row of column family {}", static_cast<int>(cf));
}

}  // namespace

std::string Disk::Damage(env::Random& random) {
  return random.Chance(0.5) ? log.Damage(random) : DamageData(engine, random);
}

}  // namespace flotilla::sim
