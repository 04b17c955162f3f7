#include "client/web/backend.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sched.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/strings/ascii.h"
#include "client/sdk/optional_call.h"
#include "client/sdk/pd_call.h"
#include "common/base/bytes.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/jwt/jwt.h"
#include "flotilla/client/internal/wait.h"

namespace flotilla::web {
namespace {

// Between polls while PD is unavailable.
constexpr env::Duration kPdRetryInterval = std::chrono::milliseconds(250);
// Keyspaces that wait to be opened, and requests that wait for one.
constexpr size_t kMaxOpening = 256;
constexpr size_t kMaxWaiters = 4096;
constexpr size_t kMaxKeyspaceNameBytes = 255;

absl::Status ServerStops() { return absl::UnavailableError("the web server is stopping"); }

// For this thread and the client threads that it starts. A client thread that preempts the HTTP
// loop as soon as it is woken sends each request in a message of its own; this way it sends those
// of a whole round. With an idle core nothing changes. Failure only costs throughput.
void StopPreemptingOnWake() {
  const sched_param none{};
  sched_setscheduler(0, SCHED_BATCH, &none);
}

bool IsOutage(const absl::Status& status) {
  return absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status);
}

}  // namespace

Backend::Backend(client::SessionFactory open_session, client::ClientOptions options,
                 size_t max_keyspaces, env::Duration poll_interval, metrics::Registry* metrics)
    : open_session_(std::move(open_session)),
      options_(std::move(options)),
      limits_{max_keyspaces, poll_interval},
      gauges_{
          metrics->AddGauge("flotilla_web_keyspace_clients", "Keyspaces with an open client"),
          metrics->AddGauge("flotilla_web_pd_reachable", "1 if PD responded to the latest poll")},
      users_(&clock_, metrics, jwt::Read),
      admin_session_(open_session_(options_)),
      probe_(&admin_session_->probe()),
      readiness_(absl::UnavailableError(
          fmt::format("connecting to PD at {}", fmt::join(options_.pd_addresses, ", ")))),
      scheduler_(&clock_),
      waker_(scheduler_.Add(this)) {}

Backend::~Backend() { Stop(); }

void Backend::Start(std::function<void()> on_poll) {
  poll_.then = std::move(on_poll);
  scheduler_.Start();
}

void Backend::StopOpening() {
  Waiters waiters;
  {
    MutexLock lock(mutex_);
    stopped_ = true;
    waiters.swap(waiters_);
  }
  for (auto& [name, callbacks] : waiters) {
    for (OnOpened& callback : callbacks) std::move(callback)(ServerStops());
  }
  scheduler_.Stop();
}

void Backend::Stop() {
  StopOpening();
  std::map<Key, Entry> entries;
  {
    MutexLock lock(mutex_);
    admin_ = nullptr;
    readiness_ = ServerStops();
    entries.swap(entries_);
  }
  entries.clear();
  retired_.clear();
  admin_session_.reset();
}

absl::StatusOr<client::Admin*> Backend::admin() const {
  MutexLock lock(mutex_);
  if (admin_ == nullptr) return readiness_;
  return admin_;
}

absl::Status Backend::readiness() const {
  MutexLock lock(mutex_);
  return readiness_;
}

std::shared_ptr<const Keyspace> Backend::Find(const Key& key) {
  const auto found = entries_.find(key);
  if (found == entries_.end()) return nullptr;
  found->second.last_use = ++uses_;
  return found->second.keyspace;
}

void Backend::Open(std::string_view name, OnOpened callback, const std::string& user_token) {
  const Key key(name, user_token);
  std::optional<Opened> result;
  {
    MutexLock lock(mutex_);
    if (stopped_) {
      result = ServerStops();
    } else if (std::shared_ptr<const Keyspace> keyspace = Find(key)) {
      result = std::move(keyspace);
    } else if (waiters_.size() >= kMaxOpening || waiters_[key].size() >= kMaxWaiters) {
      result = absl::UnavailableError("too many requests wait for their keyspace: try again later");
    } else {
      waiters_[key].push_back(std::move(callback));
      waker_->Wake();
      return;
    }
  }
  std::move(callback)(*std::move(result));
}

Backend::Opened Backend::OpenAndWait(std::string_view name) {
  return client::internal::WaitFor<Opened>([&](auto done) { Open(name, std::move(done)); });
}

std::unique_ptr<client::Session> Backend::OpenPlainKeys() const {
  client::ClientOptions options = options_;
  options.api_version = client::ApiVersion::kV1;
  options.keyspace = client::ClientOptions().keyspace;
  return open_session_(options);
}

bool Backend::RunOnce() {
  Waiters waiters;
  {
    MutexLock lock(mutex_);
    waiters.swap(waiters_);
  }
  if (clock_.Now() >= poll_.next || (!waiters.empty() && !readiness().ok())) PollPd();
  std::erase_if(retired_, [](const Entry& entry) { return entry.keyspace.use_count() == 1; });
  for (auto& [key, callbacks] : waiters) {
    const Opened opened = Connect(key);
    for (OnOpened& callback : callbacks) std::move(callback)(opened);
  }
  MutexLock lock(mutex_);
  gauges_.open_keyspaces.Set(static_cast<double>(entries_.size() + retired_.size()));
  return false;
}

void Backend::PollPd() {
  absl::StatusOr<client::Admin*> pd = admin();
  if (!pd.ok()) pd = admin_session_->admin();
  if (pd.ok()) {
    MutexLock lock(mutex_);
    admin_ = *pd;
  }
  // Only a leader answers this call.
  absl::Status status = pd.ok() ? (*pd)->Stores().status() : pd.status();
  poll_.next = clock_.Now() + limits_.poll_interval;
  // First, so that a server that is ready knows the tokens.
  if (status.ok() && poll_.then != nullptr) status = FollowUsers(**pd);
  SetReadiness(status);
  if (status.ok()) RetireDeleted();
  // Tokens expire also while PD is away.
  if (poll_.then != nullptr) poll_.then();
}

absl::Status Backend::FollowUsers(client::Admin& admin) {
  const absl::Status allowed = client::CheckMayCall(admin.pd(), "flotilla.auth.v1.Auth/Get");
  if (!allowed.ok()) return IsOutage(allowed) ? allowed : absl::OkStatus();
  auth::v1::GetRequest request;
  request.set_known_version(users_.version());
  request.set_is_web_server(true);
  request.set_wants_keys(users_.TakeWantsKeys());
  auto response =
      client::CallPd<auth::v1::GetResponse>(&admin.pd(), "flotilla.auth.v1.Auth/Get", request);
  if (response.ok() && response->has_state()) {
    users_.Set(std::move(*response->mutable_state()));
    // The command that has made the change waits for the next report.
    if (users_.version() != request.known_version()) poll_.next = clock_.Now();
  }
  // Only an administrator's certificate may read them all.
  return IsOutage(response.status()) ? response.status() : absl::OkStatus();
}

void Backend::SetReadiness(const absl::Status& status) {
  const bool was_reachable = gauges_.pd_reachable.Value() > 0;
  gauges_.pd_reachable.Set(status.ok() ? 1 : 0);
  if (!status.ok()) poll_.next = std::min(poll_.next, clock_.Now() + kPdRetryInterval);
  const std::string message =
      fmt::format("the cluster is unavailable: {}", FromAbsl(status.message()));
  MutexLock lock(mutex_);
  if (status.ok() && !was_reachable) LOG_INFO("web: connected to PD");
  // Once per outage, which includes one at the start.
  if (!status.ok() && !std::exchange(poll_.has_logged_outage, true)) LOG_WARN("web: {}", message);
  if (status.ok()) poll_.has_logged_outage = false;
  readiness_ = status.ok() ? status : absl::UnavailableError(message);
}

void Backend::RetireDeleted() {
  std::vector<std::pair<Key, uint32_t>> open;
  {
    MutexLock lock(mutex_);
    for (const auto& [key, entry] : entries_) open.emplace_back(key, entry.id);
  }
  for (const auto& [key, id] : open) {
    const auto& [name, token] = key;
    // The client of a dead token would go on calling the cluster, and fill the audit log.
    if (token.empty() || users_.Authenticate(token).ok()) {
      const absl::StatusOr<uint32_t> current = IdOf(name);
      if (IsOutage(current.status())) return;
      if (current.ok() ? *current == id : !absl::IsNotFound(current.status())) continue;
      LOG_INFO("web: keyspace {} was deleted, closing its client", key.first);
    }
    MutexLock lock(mutex_);
    retired_.push_back(std::move(entries_.extract(key).mapped()));
  }
}

absl::StatusOr<uint32_t> Backend::IdOf(const std::string& name) {
  if (name.empty() || name.size() > kMaxKeyspaceNameBytes ||
      !std::all_of(name.begin(), name.end(), absl::ascii_isprint)) {
    return absl::InvalidArgumentError(
        fmt::format("the name of a keyspace must have 1 to {} printable ASCII characters",
                    kMaxKeyspaceNameBytes));
  }
  if (options_.api_version == client::ApiVersion::kV1) {
    if (name == options_.keyspace) return 0u;
    return absl::NotFoundError(fmt::format("there is no keyspace {} with API version 1", name));
  }
  ASSIGN_OR_RETURN(client::Admin* const pd, admin());
  const absl::StatusOr<keyspacepb::KeyspaceMeta> keyspace = pd->KeyspaceByName(name);
  if (keyspace.ok()) return keyspace->id();
  // The other waiting keyspaces then fail at once.
  if (IsOutage(keyspace.status())) SetReadiness(keyspace.status());
  return keyspace.status();
}

Backend::Opened Backend::Connect(const Key& key) {
  const std::string& name = key.first;
  {
    MutexLock lock(mutex_);
    if (stopped_) return ServerStops();
    if (std::shared_ptr<const Keyspace> keyspace = Find(key)) return keyspace;
    RETURN_IF_ERROR(readiness_);
  }
  // First, so that an unknown name costs no connection and evicts no client.
  ASSIGN_OR_RETURN(const uint32_t id, IdOf(name));
  if (!key.second.empty()) RETURN_IF_ERROR(CheckShareOf(key.second));
  RETURN_IF_ERROR(MakeRoom());
  client::ClientOptions options = options_;
  options.keyspace = name;
  if (!key.second.empty()) {
    // Without the server's certificate, so that nothing can happen with the server's rights.
    options.tls = {options.tls.ca, "", ""};
    options.token = key.second;
  }
  StopPreemptingOnWake();
  std::unique_ptr<client::Session> session = open_session_(options);
  ASSIGN_OR_RETURN(client::RawClient* const raw, session->raw());
  ASSIGN_OR_RETURN(client::DataSetClient* const data_sets, session->data_sets());
  ASSIGN_OR_RETURN(client::RegionAdmin* const regions, session->regions());
  auto keyspace = std::make_shared<const Keyspace>(Keyspace{
      name, key.second, raw, data_sets, regions, session->transactions(), session->txn_regions()});
  MutexLock lock(mutex_);
  entries_.emplace(key, Entry{std::move(session), keyspace, id, ++uses_});
  return keyspace;
}

absl::Status Backend::CheckShareOf(const std::string& token) {
  ASSIGN_OR_RETURN(const auth::CallerPtr user, users_.Authenticate(token));
  std::vector<std::string> in_use;
  {
    MutexLock lock(mutex_);
    for (const auto& [key, entry] : entries_) {
      if (!key.second.empty() && entry.keyspace.use_count() > 1) in_use.push_back(key.second);
    }
  }
  const size_t own = std::ranges::count_if(in_use, [&](const std::string& other) {
    const absl::StatusOr<auth::CallerPtr> holder = users_.Authenticate(other);
    return holder.ok() && (*holder)->name == user->name;
  });
  if (own < std::max<size_t>(limits_.keyspaces / 4, 1)) return absl::OkStatus();
  return absl::UnavailableError(fmt::format(
      "user {} has requests running with {} other tokens or keyspaces, which is the limit",
      user->name, own));
}

absl::Status Backend::MakeRoom() {
  // Closed after the lock is released.
  Entry evicted;
  MutexLock lock(mutex_);
  if (entries_.size() + retired_.size() < limits_.keyspaces) return absl::OkStatus();
  auto oldest = entries_.end();
  for (auto at = entries_.begin(); at != entries_.end(); ++at) {
    // New references are taken only under the lock.
    if (at->second.keyspace.use_count() > 1) continue;
    if (oldest == entries_.end() || at->second.last_use < oldest->second.last_use) oldest = at;
  }
  if (oldest == entries_.end()) {
    return absl::UnavailableError(fmt::format(
        "requests for {} other keyspaces are running, which is the limit: try again later",
        limits_.keyspaces));
  }
  evicted = std::move(entries_.extract(oldest).mapped());
  return absl::OkStatus();
}

}  // namespace flotilla::web
