#include "pd/founding/enrolment.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "common/base/log.h"
#include "common/rpc/event_loop.h"
#include "pd/meta/member_commands.h"

namespace flotilla::pd {
namespace {

constexpr char kEnrolMethod[] = "flotilla.membership.v1.Membership/Join";
constexpr env::Duration kEnrolTimeout = std::chrono::seconds(5);
constexpr int kAttemptsPerLogLine = 10;

// Is the error permanent?
bool IsRefusal(const absl::Status& status) {
  return absl::IsAlreadyExists(status) || absl::IsOutOfRange(status) ||
         absl::IsInvalidArgument(status) || absl::IsUnimplemented(status);
}

}  // namespace

void Enrolment::Begin(OnStanding on_standing) {
  on_standing_ = std::move(on_standing);
  if (is_new_) LOG_INFO("PD member: joining via {}", absl::StrJoin(parts_.addresses, ", "));
  parts_.loop->Post([self = shared_from_this()] { self->Look(); });
}

void Enrolment::TakePart() {
  if (std::exchange(takes_part_, true) || !on_standing_) return;
  on_standing_(absl::OkStatus());
}

void Enrolment::Look() {
  if (!on_standing_ || parts_.loop->stopping()) return;
  if (!is_new_ && !takes_part_) {
    const env::Instant now = parts_.loop->clock().Now();
    if (!began_.has_value()) {
      began_ = now;
      AskAll();
    }
    if (asked_.empty() || now - *began_ >= kCheckLimit) TakePart();
  } else if (Wonders()) {
    AskAll();
    LogWait();
  }
  parts_.loop->RunAfter(kInterval, [self = shared_from_this()] { self->Look(); });
}

bool Enrolment::Wonders() {
  if (is_new_) return true;
  const env::Instant now = parts_.loop->clock().Now();
  // A learner never times out on its leader, so check whether the leader responds.
  const PeerId leader = parts_.leader();
  if (leader != PeerId() && parts_.members->IsAnswering(leader, now)) {
    leaderless_.reset();
    rounds_ = 0;
    return false;
  }
  if (!leaderless_.has_value()) leaderless_ = now;
  return now - *leaderless_ >= kLeaderlessLimit;
}

void Enrolment::AskAll() {
  std::set<std::string> addresses = told_;
  addresses.insert(parts_.addresses.begin(), parts_.addresses.end());
  for (const Member& member : parts_.members->All()) addresses.insert(member.address);
  for (const Member& member : parts_.members->configured().all()) addresses.insert(member.address);
  addresses.erase(parts_.members->self().address);
  membership::v1::JoinRequest request;
  *request.mutable_member() = ToProto(parts_.members->self());
  request.set_is_new(is_new_);
  request.set_replaces(parts_.replaces);
  request.set_cluster_id(parts_.cluster_id());
  rpc::CallOptions options;
  options.timeout = kEnrolTimeout;
  for (const std::string& address : addresses) {
    if (!asked_.insert(address).second) continue;
    rpc::CallUnary<membership::v1::JoinResponse>(
        parts_.loop, parts_.pool->Get(address), kEnrolMethod, request, options,
        [self = shared_from_this(), address](const Answer& answer) {
          self->OnAnswer(address, answer);
        });
  }
}

void Enrolment::OnAnswer(const std::string& address, const Answer& answer) {
  asked_.erase(address);
  if (!on_standing_) return;
  Take(address, answer);
  if (!is_new_ && asked_.empty()) TakePart();
}

void Enrolment::Take(const std::string& address, const Answer& answer) {
  if (!answer.ok()) {
    if (is_new_ && IsRefusal(answer.status())) {
      return Stop(absl::Status(answer.status().code(),
                               absl::StrCat("member ", parts_.members->self().name,
                                            " cannot join PD: ", answer.status().message())));
    }
    unheard_[address] = answer.status().ToString();
    return;
  }
  unheard_.erase(address);
  // The leader may be a member that this one does not know yet.
  for (const membership::v1::Member& member : answer->members()) {
    told_.insert(member.address());
    if (member.id() != parts_.members->self().id.value()) parts_.members->Learn(FromProto(member));
  }
  if (answer->standing() == membership::v1::JoinResponse::REMOVED) {
    const Member& self = parts_.members->self();
    return Stop(answer->recovered_at_ms() == 0 ? RemovedStatus(self)
                                               : SupersededStatus(self, answer->recovered_at_ms()));
  }
  if (answer->standing() == membership::v1::JoinResponse::MEMBER && std::exchange(is_new_, false)) {
    LOG_INFO("PD member: joined cluster {}, receiving its state from the leader",
             answer->cluster_id());
    TakePart();
  }
}

void Enrolment::Stop(absl::Status why) { std::exchange(on_standing_, nullptr)(std::move(why)); }

void Enrolment::LogWait() {
  if (++rounds_ % kAttemptsPerLogLine != 0) return;
  std::vector<std::string> waits;
  for (const auto& [address, why] : unheard_) waits.push_back(absl::StrCat(address, ": ", why));
  if (waits.empty()) waits.emplace_back("the members that respond have no leader");
  LOG_WARN(
      "{}: {}. Start the members that are down; `flotilla pd recover` is only for a majority that "
      "has lost its data",
      is_new_ ? "PD member: waiting to join" : "PD member: no PD leader",
      absl::StrJoin(waits, "; "));
}

}  // namespace flotilla::pd
