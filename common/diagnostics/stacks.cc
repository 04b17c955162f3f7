#include "common/diagnostics/stacks.h"

#include <dlfcn.h>
#include <execinfo.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/time.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <filesystem>
#include <map>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "absl/debugging/symbolize.h"
#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "common/allocator/heap_samples.h"
#include "common/base/text_input.h"
#include "flotilla/debug.pb.h"

namespace flotilla::diagnostics {
namespace {

constexpr env::Duration kProfilePeriod = std::chrono::milliseconds(10);
constexpr env::Duration kCollectInterval = std::chrono::milliseconds(20);
constexpr int kStackLooks = 50;
// The handler, and the kernel's frame for the return from it.
constexpr int kHandlerFrames = 2;

using Frames = std::vector<void*>;

struct Recorded {
  enum State { kFree, kBusy, kFull };
  std::atomic<State> state{kFree};
  int signal = 0;
  pid_t thread = 0;
  char name[16] = {};
  int depth = 0;
  std::array<void*, 64> frames{};
};

// A signal handler can reach nothing but globals. These outlive every collection, because a thread
// may take its signal much later.
constinit std::array<Recorded, 1024> recorded_stacks{};
constinit std::atomic<size_t> next_recorded{0};
constinit std::atomic_flag is_profiling;

// backtrace takes no lock and allocates nothing after its first call (glibc 2.35 and GCC 12).
void RecordStack(int signal) {
  const int saved_errno = errno;
  Recorded& slot = recorded_stacks[next_recorded++ % recorded_stacks.size()];
  if (auto free = Recorded::kFree; slot.state.compare_exchange_strong(free, Recorded::kBusy)) {
    slot.signal = signal;
    slot.thread = gettid();
    prctl(PR_GET_NAME, slot.name);
    slot.depth = backtrace(slot.frames.data(), static_cast<int>(slot.frames.size()));
    slot.state = Recorded::kFull;
  }
  errno = saved_errno;
}

// The handler stays, since the default action of a late signal would end the process.
void HandleSignal(int signal) {
  void* frame = nullptr;
  backtrace(&frame, 1);
  struct sigaction action = {};
  action.sa_handler = RecordStack;
  action.sa_flags = SA_RESTART;
  sigfillset(&action.sa_mask);
  sigaction(signal, &action, nullptr);
}

template <typename Take>
void TakeRecorded(int signal, const Take& take) {
  for (Recorded& slot : recorded_stacks) {
    auto full = Recorded::kFull;
    if (!slot.state.compare_exchange_strong(full, Recorded::kBusy)) continue;
    const bool is_wanted = slot.signal == signal;
    if (is_wanted) {
      void** const frames = slot.frames.data();
      take(slot.thread, slot.name,
           Frames(frames + std::min(slot.depth, kHandlerFrames), frames + slot.depth));
    }
    slot.state = is_wanted ? Recorded::kFree : Recorded::kFull;
  }
}

class FunctionNames {
 public:
  // A return address may already belong to the next function.
  const std::string& Of(void* frame, bool is_return_address) {
    const char* const address = static_cast<const char*>(frame) - (is_return_address ? 1 : 0);
    const auto [known, is_new] = names_.try_emplace(address);
    if (is_new) known->second = Find(address);
    return known->second;
  }

 private:
  static std::string Find(const void* address) {
    if (char name[512]; absl::Symbolize(address, name, sizeof name)) return name;
    Dl_info library{};
    if (dladdr(address, &library) == 0 || library.dli_fname == nullptr) return "[unknown]";
    return fmt::format("[{}]", std::filesystem::path(library.dli_fname).filename().string());
  }

  std::map<const void*, std::string> names_;
};

class ProfileWriter {
 public:
  ProfileWriter(const char* type, const char* unit) {
    Intern("");
    debug::v1::Profile::Unit& value = *profile_.add_units();
    value.set_type(Intern(type));
    value.set_unit(Intern(unit));
    debug::v1::Profile::Mapping& mapping = *profile_.add_mappings();
    mapping.set_id(1);
    mapping.set_file(Intern(program_invocation_short_name));
    mapping.set_has_functions(true);
  }

  // With a `thread`, the first frame is the instruction at which it was interrupted.
  void Add(std::span<void* const> frames, int64_t value, const std::string& thread = "") {
    debug::v1::Profile::Sample& sample = *profile_.add_samples();
    sample.add_values(value);
    for (size_t i = 0; i < frames.size(); ++i) {
      sample.add_location_ids(LocationOf(names_.Of(frames[i], i > 0 || thread.empty())));
    }
    if (thread.empty()) return;
    debug::v1::Profile::Label& label = *sample.add_labels();
    label.set_key(Intern("thread"));
    label.set_text(Intern(thread));
  }

  std::string Finish(env::Duration length = {}) {
    profile_.set_duration_nanos(length.count());
    return profile_.SerializeAsString();
  }

 private:
  int64_t Intern(const std::string& text) {
    const auto [known, is_new] = strings_.try_emplace(text, profile_.strings_size());
    if (is_new) profile_.add_strings(text);
    return known->second;
  }

  // Each function has one location, with the same id.
  uint64_t LocationOf(const std::string& name) {
    const auto [known, is_new] = locations_.try_emplace(name, locations_.size() + 1);
    const uint64_t id = known->second;
    if (!is_new) return id;
    debug::v1::Profile::Function& function = *profile_.add_functions();
    function.set_id(id);
    function.set_name(Intern(name));
    debug::v1::Profile::Location& location = *profile_.add_locations();
    location.set_id(id);
    location.set_mapping_id(1);
    location.add_lines()->set_function_id(id);
    return id;
  }

  debug::v1::Profile profile_;
  FunctionNames names_;
  std::map<std::string, int64_t> strings_;
  std::map<std::string, uint64_t> locations_;
};

std::set<pid_t> ListThreads() {
  std::set<pid_t> threads;
  std::error_code error;
  for (std::filesystem::directory_iterator task("/proc/self/task", error), end;
       !error && task != end; task.increment(error)) {
    if (pid_t id = 0; absl::SimpleAtoi(task->path().filename().string(), &id)) threads.insert(id);
  }
  return threads;
}

std::string FactOfThread(pid_t thread, const char* file) {
  std::string text = ReadTextFile(fmt::format("/proc/self/task/{}/{}", thread, file)).value_or("");
  absl::StripAsciiWhitespace(&text);
  return text;
}

// "keys-12" is one of the threads "keys".
std::string PoolOf(std::string_view name) {
  return std::string(name.substr(0, name.find_last_not_of("-0123456789") + 1));
}

void SetProfileTimer(env::Duration period) {
  const timeval interval{0, static_cast<suseconds_t>(period / std::chrono::microseconds(1))};
  const itimerval timer{interval, interval};
  setitimer(ITIMER_PROF, &timer, nullptr);
}

}  // namespace

std::string ThreadStacks(const Pause& pause) {
  // By default this one is ignored, so it does no harm to a process that has restarted itself.
  constexpr int kSignal = SIGURG;
  HandleSignal(kSignal);
  std::set<pid_t> missing = ListThreads();
  std::map<std::pair<std::string, Frames>, std::vector<pid_t>> stacks;
  const auto take = [&](pid_t thread, const char* name, Frames frames) {
    if (missing.erase(thread) > 0) stacks[{PoolOf(name), std::move(frames)}].push_back(thread);
  };
  TakeRecorded(kSignal, [](pid_t, const char*, const Frames&) {});
  for (int look = 0; look < kStackLooks && !missing.empty(); ++look) {
    // The signal is repeated, because another caller may have taken a thread's answer.
    std::erase_if(missing, [](pid_t thread) { return tgkill(getpid(), thread, kSignal) != 0; });
    if (!pause(kCollectInterval)) break;
    TakeRecorded(kSignal, take);
  }
  std::string text;
  for (const pid_t thread : missing) {
    text += fmt::format("{} ({}) does not answer; in the kernel: {}\n\n",
                        FactOfThread(thread, "comm"), thread, FactOfThread(thread, "wchan"));
  }
  FunctionNames names;
  for (const auto& [stack, threads] : stacks) {
    const auto& [name, frames] = stack;
    text += fmt::format("{} ({})\n", name, fmt::join(threads, ", "));
    for (size_t i = 0; i < frames.size(); ++i) text += "  " + names.Of(frames[i], i > 0) + "\n";
    text += "\n";
  }
  return text;
}

absl::StatusOr<std::string> CpuProfile(env::Duration length, const Pause& pause) {
  constexpr size_t kMaxStacks = 50'000;
  if (is_profiling.test_and_set()) {
    return absl::FailedPreconditionError("another CPU profile is being taken; wait for its end");
  }
  HandleSignal(SIGPROF);
  TakeRecorded(SIGPROF, [](pid_t, const char*, const Frames&) {});
  std::map<std::pair<std::string, Frames>, int64_t> counts;
  const auto take = [&counts](pid_t, const char* name, Frames frames) {
    if (counts.size() >= kMaxStacks) frames.resize(std::min<size_t>(frames.size(), 1));
    ++counts[{PoolOf(name), std::move(frames)}];
  };
  SetProfileTimer(kProfilePeriod);
  env::Duration passed{};
  for (; passed < length && pause(kCollectInterval); passed += kCollectInterval)
    TakeRecorded(SIGPROF, take);
  SetProfileTimer({});
  TakeRecorded(SIGPROF, take);
  is_profiling.clear();
  if (passed < length) return absl::UnavailableError("the server is stopping");
  ProfileWriter profile("cpu", "nanoseconds");
  for (const auto& [stack, count] : counts)
    profile.Add(stack.second, count * kProfilePeriod.count(), stack.first);
  return profile.Finish(length);
}

absl::StatusOr<std::string> HeapProfile() {
  if (LiveHeapSamples == nullptr) {
    return absl::UnimplementedError("a build with a sanitizer has no heap profile");
  }
  std::map<Frames, uint64_t> bytes;
  for (const HeapSample& sample : LiveHeapSamples()) {
    // The first two frames are the sampler and operator new.
    const auto* const frames = sample.frames.data();
    bytes[Frames(frames + std::min(sample.depth, 2), frames + sample.depth)] += sample.bytes;
  }
  ProfileWriter profile("inuse_space", "bytes");
  for (const auto& [frames, sum] : bytes) profile.Add(frames, static_cast<int64_t>(sum));
  return profile.Finish();
}

}  // namespace flotilla::diagnostics
