// A location of backups whose calls fail before or after they take effect, and whose files rot.
//
// Not thread-safe.
#ifndef FLOTILLA_TESTS_SIM_NODE_SIM_LOCATION_H_
#define FLOTILLA_TESTS_SIM_NODE_SIM_LOCATION_H_

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "client/backup/location.h"
#include "common/env/random.h"

namespace flotilla::sim {

class SimLocation {
 public:
  explicit SimLocation(const env::Random& random);

  // The location as one process sees it. `is_alive` is asked before each call, which has no effect
  // otherwise. This object must outlive the result.
  std::unique_ptr<backup::Location> Open(std::function<bool()> is_alive);

  // No call fails and no file rots from now on.
  void Heal() { failure_chance_ = rot_chance_ = 0; }
  // Puts good copies in the place of all rotten files.
  void Repair() { rotten_.clear(); }
  // How often a rotten file was read.
  uint64_t rotten_reads() const { return rotten_reads_; }

 private:
  class View;

  env::Random random_;
  double failure_chance_;
  double rot_chance_;
  std::map<std::string, std::string> files_;
  // The bit that is wrong in each rotten file.
  std::map<std::string, uint64_t> rotten_;
  uint64_t rotten_reads_ = 0;
};

}  // namespace flotilla::sim

#endif  // FLOTILLA_TESTS_SIM_NODE_SIM_LOCATION_H_
