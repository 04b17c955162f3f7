#include "common/diagnostics/diagnostics.h"

#include <fmt/format.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <initializer_list>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "common/base/text_input.h"
#include "common/env/process.h"
#include "common/metrics/process.h"
#include "tikv/diagnosticspb.pb.h"

namespace flotilla::diagnostics {
namespace {

using diagnosticspb::ServerInfoRequest;
using diagnosticspb::ServerInfoResponse;

// The kernel's parameters that matter to a server.
constexpr const char* kSysctls[] = {
    "fs.file-max",        "kernel.osrelease",        "kernel.pid_max",
    "net.core.somaxconn", "net.ipv4.tcp_syncookies", "vm.dirty_background_ratio",
    "vm.dirty_ratio",     "vm.max_map_count",        "vm.overcommit_memory",
    "vm.swappiness"};

void Add(ServerInfoResponse& response, const char* device, const std::string& name,
         std::initializer_list<std::pair<const char*, std::string>> pairs) {
  diagnosticspb::ServerInfoItem& item = *response.add_items();
  item.set_tp(device);
  item.set_name(name);
  for (const auto& [key, value] : pairs) {
    diagnosticspb::ServerInfoPair& pair = *item.add_pairs();
    pair.set_key(key);
    pair.set_value(value);
  }
}

std::string ShareOf(uint64_t part, uint64_t whole) {
  return fmt::format("{:.2f}",
                     static_cast<double>(part) / static_cast<double>(std::max<uint64_t>(whole, 1)));
}

// The names are those that TiDB uses for itself, so that its inspection rules find them.
class ServerInfo {
 public:
  ServerInfo(std::string data_dir, const disk::DiskReserve* disk)
      : data_dir_(std::move(data_dir)), disk_(disk) {}

  void Get(const ServerInfoRequest& request, ServerInfoResponse* response, rpc::Done done) {
    if (!diagnosticspb::ServerInfoType_IsValid(request.tp())) {
      return std::move(done)(absl::InvalidArgumentError("unknown type of server information"));
    }
    const bool all = request.tp() == diagnosticspb::All;
    if (all || request.tp() == diagnosticspb::HardwareInfo) AddHardware(*response);
    if (all || request.tp() == diagnosticspb::SystemInfo) AddSystem(*response);
    if (all || request.tp() == diagnosticspb::LoadInfo) AddLoad(*response);
    std::move(done)(absl::OkStatus());
  }

 private:
  // The disk's figures are those of its last check, because asking a hung disk would block.
  void AddHardware(ServerInfoResponse& response) const {
    utsname system{};
    uname(&system);
    Add(response, "cpu", "cpu",
        {{"cpu-logical-cores", absl::StrCat(env::UsableCores())}, {"cpu-arch", system.machine}});
    Add(response, "memory", "memory", {{"capacity", absl::StrCat(env::MemoryLimitBytes())}});
    const uint64_t total = disk_->capacity();
    const uint64_t free = std::min(disk_->available(), total);
    Add(response, "disk", data_dir_,
        {{"path", data_dir_},
         {"total", absl::StrCat(total)},
         {"free", absl::StrCat(free)},
         {"used", absl::StrCat(total - free)},
         {"free-percent", ShareOf(free, total)},
         {"used-percent", ShareOf(total - free, total)}});
  }

  static void AddSystem(ServerInfoResponse& response) {
    for (const char* const name : kSysctls) {
      std::string path = absl::StrCat("/proc/sys/", name);
      std::ranges::replace(path, '.', '/');
      const absl::StatusOr<std::string> value = ReadTextFile(path);
      if (!value.ok()) continue;
      Add(response, "system", "sysctl", {{name, std::string(absl::StripAsciiWhitespace(*value))}});
    }
  }

  static void AddLoad(ServerInfoResponse& response) {
    if (double load[3]; getloadavg(load, 3) == 3) {
      const auto text = [&load](int i) { return fmt::format("{:.2f}", load[i]); };
      Add(response, "cpu", "cpu", {{"load1", text(0)}, {"load5", text(1)}, {"load15", text(2)}});
    }
    const uint64_t limit = env::MemoryLimitBytes();
    const uint64_t used = metrics::ResidentBytes();
    Add(response, "memory", "process",
        {{"total", absl::StrCat(limit)},
         {"used", absl::StrCat(used)},
         {"used-percent", ShareOf(used, limit)}});
  }

  const std::string data_dir_;
  const disk::DiskReserve* const disk_;
};

}  // namespace

void BindDiagnostics(rpc::MethodBinder& binder, std::string data_dir,
                     const disk::DiskReserve* disk) {
  // The acceptor of the stream lives as long as the server, and so keeps this alive.
  const auto info = std::make_shared<ServerInfo>(std::move(data_dir), disk);
  binder.Bind({"diagnosticspb.Diagnostics/server_info", auth::kAdmins}, &ServerInfo::Get,
              info.get());
  binder.AddStream({"diagnosticspb.Diagnostics/search_log", auth::kAdmins}, [info](auto control) {
    const base::RecentLog* const log = base::RecentLog::Find();
    return NewLogSearch(log == nullptr ? base::RecentLog::Lines() : log->Get(), std::move(control));
  });
}

}  // namespace flotilla::diagnostics
