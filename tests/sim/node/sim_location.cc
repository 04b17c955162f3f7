#include "tests/sim/node/sim_location.h"

#include <utility>
#include <vector>

#include "common/base/status_macros.h"

namespace flotilla::sim {

class SimLocation::View final : public backup::Location {
 public:
  View(SimLocation* all, std::function<bool()> is_alive)
      : all_(*all), is_alive_(std::move(is_alive)) {}

  absl::Status Put(const std::string& path, std::string_view data, IfExists if_exists) override {
    RETURN_IF_ERROR(MaybeFail());
    const auto present = all_.files_.find(path);
    // As in S3, a repeated request for the same bytes succeeds.
    if (if_exists == IfExists::kFail && present != all_.files_.end() && present->second != data) {
      return absl::AlreadyExistsError(path);
    }
    all_.files_[path] = data;
    all_.rotten_.erase(path);
    if (all_.random_.Chance(all_.rot_chance_)) all_.rotten_[path] = all_.random_.Next();
    return MaybeFail();
  }

  absl::StatusOr<std::string> Get(const std::string& path, uint64_t /*max_bytes*/) override {
    RETURN_IF_ERROR(MaybeFail());
    if (!all_.files_.contains(path)) return absl::NotFoundError(path);
    std::string data = all_.files_.at(path);
    if (const auto rot = all_.rotten_.find(path); rot != all_.rotten_.end() && !data.empty()) {
      char& byte = data[rot->second / 8 % data.size()];
      byte = static_cast<char>(byte ^ (1 << rot->second % 8));
      ++all_.rotten_reads_;
    }
    return data;
  }

  absl::Status Delete(const std::string& path) override {
    RETURN_IF_ERROR(MaybeFail());
    all_.files_.erase(path);
    return MaybeFail();
  }

  absl::StatusOr<std::vector<std::string>> Folders() override {
    RETURN_IF_ERROR(MaybeFail());
    std::vector<std::string> folders;
    for (const auto& [path, data] : all_.files_) {
      const std::string folder = path.substr(0, path.find('/'));
      if (folders.empty() || folders.back() != folder) folders.push_back(folder);
    }
    return folders;
  }

  absl::StatusOr<Sizes> FilesIn(const std::string& folder) override {
    RETURN_IF_ERROR(MaybeFail());
    Sizes sizes;
    for (const auto& [path, data] : all_.files_) {
      if (path.starts_with(folder + '/')) sizes[path.substr(folder.size() + 1)] = data.size();
    }
    return sizes;
  }

 private:
  absl::Status MaybeFail() {
    if (is_alive_() && !all_.random_.Chance(all_.failure_chance_)) return absl::OkStatus();
    return absl::UnavailableError("the location does not answer");
  }

  SimLocation& all_;
  const std::function<bool()> is_alive_;
};

SimLocation::SimLocation(const env::Random& random)
    : random_(random),
      failure_chance_(random_.Chance(0.5) ? 0.02 : 0),
      rot_chance_(random_.Chance(0.3) ? 0.1 : 0) {}

std::unique_ptr<backup::Location> SimLocation::Open(std::function<bool()> is_alive) {
  return std::make_unique<View>(this, std::move(is_alive));
}

}  // namespace flotilla::sim
