#include "common/encryption/keeper.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/auth/caller.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"

namespace flotilla::encryption {
namespace {

constexpr size_t kMaxWaitingCalls = 64;
constexpr env::Duration kMeasurementInterval = std::chrono::minutes(1);
// Measurements take at most one part in so many of the time.
constexpr int kMeasurementShare = 10;
constexpr env::Duration kFailedSourceInterval = std::chrono::seconds(10);
constexpr char kReloadFileTask[] = "reload the master key";

absl::Status KeeperStops() { return absl::UnavailableError("the server is stopping"); }

}  // namespace

Keeper::Keeper(KeyStore* keys, const Retirer::Parts& parts, metrics::Registry* metrics)
    : keys_(keys),
      log_(parts.log),
      clock_(parts.clock),
      retirer_(parts, keys->options().retire_bytes_per_second),
      next_tick_(clock_->Now()),
      metrics_(metrics, [this](metrics::Samples& samples) { AddMetrics(samples); }) {
  NoteSources(absl::OkStatus());
  Publish();
}

void Keeper::AddStages(env::Scheduler& scheduler) {
  if (keys_->keyring() == nullptr) return;
  waker_ = scheduler.Add(this);
  retirer_.SetWaker(scheduler.Add(&retirer_));
}

void Keeper::Bind(rpc::MethodBinder& binder) {
  binder.Bind({"flotilla.encryption.v1.Encryption/GetStatus", auth::kAllRoles | auth::kUsers},
              &Keeper::GetStatus, this);
  binder.Bind({"flotilla.encryption.v1.Encryption/Change", auth::kAdmins}, &Keeper::Change, this);
}

void Keeper::Stop() {
  retirer_.Stop();
  keys_->Stop();
  std::vector<Call> calls;
  {
    MutexLock lock(mutex_);
    stopped_ = true;
    calls.swap(calls_);
  }
  for (Call& call : calls) std::move(call.done)(KeeperStops());
}

void Keeper::GetStatus(const v1::GetStatusRequest& request, v1::Status* response,
                       rpc::Admitted call) {
  // A user's backup must know the state. The sizes are those of other users' keys too.
  const bool is_user = call.caller != nullptr && call.caller->sees_only_its_own();
  if (request.measures() && waker_ != nullptr && !is_user)
    return Enqueue({std::nullopt, response, std::move(call.done)});
  {
    MutexLock lock(mutex_);
    response->set_state(published_.state());
    if (!is_user) *response = published_;
  }
  std::move(call.done)(absl::OkStatus());
}

void Keeper::Change(const v1::ChangeRequest& request, v1::Status* response, rpc::Admitted call) {
  if (waker_ != nullptr) {
    audit::v1::Entry entry = KeyAudit::Begin(request.action(), call);
    return Enqueue({request.action(), response, std::move(call.done), {}, std::move(entry)});
  }
  // Without a master key, this touches nothing that a stage would use.
  std::move(call.done)(CarryOut(request.action()));
}

void Keeper::Enqueue(Call call) {
  absl::Status refusal = KeeperStops();
  {
    MutexLock lock(mutex_);
    if (!stopped_ && calls_.size() < kMaxWaitingCalls) {
      calls_.push_back(std::move(call));
      return waker_->Wake();
    }
    if (!stopped_) refusal = absl::UnavailableError("too many calls about encryption are waiting");
  }
  std::move(call.done)(std::move(refusal));
}

v1::Status::State Keeper::State() const {
  if (keys_->wants_encryption()) return v1::Status::ON;
  const bool has_keys = keys_->keyring() != nullptr && !keys_->keyring()->All().empty();
  return has_keys ? v1::Status::TURNING_OFF : v1::Status::OFF;
}

absl::Status Keeper::CarryOut(v1::ChangeRequest::Action action) {
  using Request = v1::ChangeRequest;
  if (action != Request::ROTATE && action != Request::RELOAD && action != Request::RETIRE) {
    return absl::InvalidArgumentError("the request has no action that this server knows");
  }
  if (action == Request::RETIRE) {
    if (State() != v1::Status::OFF) is_retiring_ = true;
    return absl::OkStatus();
  }
  if (!keys_->wants_encryption()) {
    return absl::FailedPreconditionError(
        "it does not encrypt: start it with --encryption.key-file");
  }
  if (action == Request::RELOAD) return Reload();
  return keys_->Rotate(clock_->WallMillis());
}

void Keeper::Note(const std::string& task, const absl::Status& outcome) {
  if (outcome.ok()) {
    problems_.erase(task);
    return;
  }
  const std::string text = absl::StrCat("could not ", task, ": ", outcome.message());
  if (std::exchange(problems_[task], text) != text) LOG_WARN("encryption: {}", text);
}

void Keeper::NoteSources(const absl::Status& outcome) {
  Note("get the master key, which its next start needs", outcome);
  const env::Duration interval = keys_->options().check_interval;
  const env::Instant now = clock_->Now();
  next_source_check_ = interval.count() == 0 ? env::Instant::max() : now + interval;
  if (!outcome.ok()) next_source_check_ = std::min(next_source_check_, now + kFailedSourceInterval);
}

absl::Status Keeper::Reload() {
  absl::Status outcome = keys_->Reload();
  if (keys_->options().SourceInUse() == "file") {
    Note(kReloadFileTask, outcome);
  } else {
    NoteSources(outcome);
  }
  return outcome;
}

void Keeper::WatchSources() {
  // Otherwise an operator could replace the file, destroy the old key, and lose the data at the
  // next start.
  if (keys_->options().SourceInUse() == "file") Note(kReloadFileTask, keys_->Reload());
  const bool renews = keys_->needs_vault() && keys_->options().check_interval.count() > 0;
  Note("renew Vault's token", renews ? keys_->vault().MaybeRenewToken(*clock_) : absl::OkStatus());
  // A broken key file is not reported twice.
  if (clock_->Now() >= next_source_check_ && !problems_.contains(kReloadFileTask)) {
    NoteSources(keys_->CheckSources());
  }
}

void Keeper::Tick() {
  Note("write KEYS again", keys_->MaybeRepair());
  WatchSources();
  if (!keys_->wants_encryption()) return;
  const crypt::DataKeyPtr current = keys_->keyring()->Current();
  const int64_t now_ms = clock_->WallMillis();
  // A key from the future was made by a clock that was wrong.
  if (std::abs(now_ms - current->created_ms) < keys_->options().data_key_age.count()) return;
  Note("make a data key", keys_->Rotate(now_ms));
  measurement_due_ = {};
}

absl::Status Keeper::Measure() {
  ASSIGN_OR_RETURN(std::vector<SurveyedFile> files, keys_->surveyor().Survey());
  bytes_ = log_->BytesByKey();
  for (const SurveyedFile& file : files) bytes_[file.key_id] += file.bytes;
  RETURN_IF_ERROR(MaybeDropKeys());
  if (!is_retiring_) return absl::OkStatus();
  const uint64_t current = crypt::IdOf(keys_->keyring()->Current());
  const auto is_current = [current](uint64_t id) { return id == current; };
  is_retiring_ = !std::ranges::all_of(bytes_, is_current, &crypt::BytesByKey::value_type::first) ||
                 !std::ranges::all_of(keys_->keyring()->All(), is_current, crypt::IdOf);
  std::erase_if(files, [current](const SurveyedFile& file) { return file.key_id == current; });
  if (is_retiring_) retirer_.Offer(std::move(files));
  return absl::OkStatus();
}

// A key that is dropped too early takes data with it. No file gets an unreferenced key any more,
// but a survey misses a file that moves meanwhile. A table moves twice at most, from a draft to a
// snapshot and from there to the database, so one of three surveys finds it.
absl::Status Keeper::MaybeDropKeys() {
  constexpr int kSurveys = 3;
  std::set<uint64_t> unused = keys_->keyring()->Unreferenced();
  std::erase_if(unused, [this](uint64_t id) { return bytes_.contains(id); });
  for (int i = 0; i < kSurveys && !unused.empty(); ++i) {
    ASSIGN_OR_RETURN(const std::vector<SurveyedFile> files,
                     keys_->surveyor().Survey(/*syncs=*/true));
    for (const SurveyedFile& file : files) unused.erase(file.key_id);
  }
  return unused.empty() ? absl::OkStatus() : keys_->Drop(unused);
}

bool Keeper::RunOnce() {
  std::vector<Call> calls;
  {
    MutexLock lock(mutex_);
    calls.swap(calls_);
  }
  if (clock_->Now() >= next_tick_) {
    Tick();
    next_tick_ = clock_->Now() + kTick;
  }
  if (audit_.has_value()) audit_->MaybeRecord();
  for (Call& call : calls) {
    if (!call.action.has_value()) continue;
    call.outcome = CarryOut(*call.action);
    if (call.outcome.ok() && audit_.has_value()) audit_->Record(std::move(call.entry));
  }
  const env::Instant begin = clock_->Now();
  if (begin >= measurement_allowed_ &&
      (begin >= measurement_due_ || is_retiring_ || !calls.empty())) {
    Note("measure the files", Measure());
    measurement_due_ = begin + kMeasurementInterval;
    measurement_allowed_ = begin + kMeasurementShare * (clock_->Now() - begin);
  }
  Note("rewrite a file", is_retiring_ ? retirer_.problem() : absl::OkStatus());
  Publish();
  for (Call& call : calls) {
    {
      MutexLock lock(mutex_);
      *call.response = published_;
    }
    std::move(call.done)(std::move(call.outcome));
  }
  return false;
}

void Keeper::Publish() {
  v1::Status status;
  status.set_state(State());
  if (status.state() != v1::Status::OFF) {
    const auto bytes_of = [this](uint64_t id) { return bytes_.contains(id) ? bytes_.at(id) : 0; };
    status.set_master_key(keys_->master_name());
    status.set_plain_bytes(bytes_of(crypt::kNoKey));
    status.set_is_retiring(is_retiring_);
    for (const crypt::DataKeyPtr& key : keys_->keyring()->All()) {
      v1::Status::DataKey& one = *status.add_data_keys();
      one.set_id(key->id);
      one.set_created_ms(key->created_ms);
      one.set_bytes(bytes_of(key->id));
      one.set_is_current(key == keys_->keyring()->Current());
    }
  }
  for (const auto& [task, text] : problems_) status.add_problems(text);
  MutexLock lock(mutex_);
  published_ = std::move(status);
}

void Keeper::AddMetrics(metrics::Samples& samples) const {
  MutexLock lock(mutex_);
  samples.AddGauge("flotilla_encryption_on", "1 if new files are encrypted",
                   published_.state() == v1::Status::ON ? 1 : 0);
  samples.AddGauge("flotilla_encryption_problems", "Tasks of key management that are failing",
                   published_.problems_size());
  samples.AddCounter("flotilla_encryption_vault_retries_total",
                     "Requests to Vault that were repeated",
                     static_cast<double>(keys_->vault().retries()));
  if (published_.state() == v1::Status::OFF) return;
  std::map<std::string, uint64_t> bytes = {
      {"none", published_.plain_bytes()}, {"current", 0}, {"old", 0}};
  for (const v1::Status::DataKey& key : published_.data_keys()) {
    bytes[key.is_current() ? "current" : "old"] += key.bytes();
  }
  for (const auto& [key, sum] : bytes) {
    samples.AddGauge("flotilla_encryption_bytes",
                     "Size of the files with users' data, by their data key",
                     static_cast<double>(sum), {{"key", key}});
  }
}

}  // namespace flotilla::encryption
