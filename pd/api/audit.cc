#include "pd/api/audit.h"

#include <algorithm>
#include <functional>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/strip.h"
#include "common/base/bytes.h"
#include "common/base/log.h"
#include "pd/meta/meta_commands.h"

namespace flotilla::pd {
namespace {

// So that the log stays small: names, addresses and values are a few dozen bytes.
constexpr size_t kMaxAuditText = 1000;
constexpr int kMaxAuditChanges = 64;

std::string Cut(std::string_view text) {
  if (text.size() <= kMaxAuditText) return std::string(text);
  size_t end = kMaxAuditText;
  // Not within a character of UTF-8: messages take only whole ones.
  while (end > 0 && (static_cast<unsigned char>(text[end]) & 0xc0) == 0x80) --end;
  return absl::StrCat(ToAbsl(text.substr(0, end)), "...");
}

// A store does not know a keyspace's name yet when it serves the first request for it.
void NameKeyspace(const MetaReader& reader, audit::v1::Entry& entry) {
  absl::string_view subject = entry.subject();
  uint32_t id = 0;
  if (!absl::ConsumePrefix(&subject, "keyspace with id ") || !absl::SimpleAtoi(subject, &id))
    return;
  if (const auto keyspace = MustRead(reader.Keyspace(id))) {
    entry.set_subject("keyspace " + keyspace->name());
  }
}

}  // namespace

AuditNote::AuditNote(const pdpb::RequestHeader& caller, std::string_view action,
                     std::string_view subject) {
  entry_.set_who(Cut(caller.caller_id()));
  entry_.set_address(Cut(caller.caller_component()));
  entry_.set_action(std::string(action));
  entry_.set_subject(Cut(subject));
}

AuditNote& AuditNote::Add(std::string_view name, std::string_view before, std::string_view after) {
  if (before == after || entry_.changes_size() >= kMaxAuditChanges) return *this;
  audit::v1::Change* const change = entry_.add_changes();
  change->set_name(Cut(name));
  change->set_before(Cut(before));
  change->set_after(Cut(after));
  return *this;
}

std::string AuditText(const audit::v1::Entry& entry) {
  std::string text = absl::StrCat(entry.who(), entry.who().empty() ? "" : " at ",
                                  entry.address().empty() ? "unknown" : entry.address(), ": ",
                                  entry.action(), " ", entry.subject());
  // Changes have keys in many forms. The audit log itself has them all.
  if (base::RedactsLogs()) return text;
  const auto or_nothing = [](const std::string& value) {
    return value.empty() ? "nothing" : value;
  };
  for (int i = 0; i < entry.changes_size(); ++i) {
    const audit::v1::Change& change = entry.changes(i);
    absl::StrAppend(&text, i == 0 ? ": " : "; ", change.name());
    if (entry.trail() == audit::v1::CHANGES) {
      absl::StrAppend(&text, " was ", or_nothing(change.before()), ", is");
    }
    absl::StrAppend(&text, " ", or_nothing(change.after()));
  }
  return text;
}

std::string AuditTextOf(const steering::v1::PlacementRule& rule) {
  using Constraint = steering::v1::LabelConstraint;
  std::string text = absl::StrCat(
      rule.count(), " ", absl::AsciiStrToLower(steering::v1::PlacementRule::Role_Name(rule.role())),
      rule.count() == 1 ? "" : "s");
  const char* word = " on ";
  for (const Constraint& one : rule.constraints()) {
    absl::StrAppend(&text, std::exchange(word, " and "),
                    one.op() == Constraint::NOT_EXISTS ? "!" : "", one.key());
    if (one.op() != Constraint::IN && one.op() != Constraint::NOT_IN) continue;
    absl::StrAppend(&text,
                    one.op() == Constraint::IN ? "=" : "!=", absl::StrJoin(one.values(), ","));
  }
  const auto add = [&text](const char* words, const std::string& value) {
    if (!value.empty()) absl::StrAppend(&text, ", ", words, " ", value);
  };
  add("spread over", absl::StrJoin(rule.location_labels(), ", "));
  add("never two in a", rule.isolation_level());
  add("from the key", absl::BytesToHexString(rule.start_key()));
  add("up to the key", absl::BytesToHexString(rule.end_key()));
  if (rule.index() != 0) add("with index", absl::StrCat(rule.index()));
  return rule.override() ? text + ", overriding" : text;
}

void ProposeAudited(MetaStore* store, Term term, meta::v1::Command command,
                    MetaStore::Callback callback) {
  if (command.audit().changes().empty()) command.clear_audit();
  const std::string audited = command.has_audit() ? AuditText(command.audit()) : "";
  store->Propose(
      term, std::move(command),
      [audited, callback = std::move(callback)](absl::StatusOr<meta::v1::Result> result) mutable {
        if (result.ok() && !audited.empty()) LOG_INFO("audit: {}", audited);
        std::move(callback)(std::move(result));
      });
}

void RecordAudit(MetaStore* store, const LeaderState& state, audit::v1::Entry entry,
                 absl::AnyInvocable<void() &&> then) {
  if (entry.changes().empty()) return std::move(then)();
  LOG_INFO("audit: {}", AuditText(entry));
  meta::v1::Command command;
  command.mutable_record_audit();
  *command.mutable_audit() = std::move(entry);
  store->Propose(state.term, std::move(command),
                 [then = std::move(then)](absl::StatusOr<meta::v1::Result> result) mutable {
                   if (!result.ok())
                     LOG_WARN("audit: entry not replicated: {}", result.status().ToString());
                   std::move(then)();
                 });
}

void RecordActivity(MetaStore* store, const LeaderState& state, meta::v1::RecordActivity activity,
                    rpc::Done done) {
  for (audit::v1::Entry& entry : *activity.mutable_entries()) {
    NameKeyspace(store->reader(), entry);
    if (entry.trail() == audit::v1::EVENTS) LOG_INFO("audit: {}", Cut(AuditText(entry)));
  }
  if (activity.entries().empty()) return std::move(done)(absl::OkStatus());
  meta::v1::Command command;
  *command.mutable_record_activity() = std::move(activity);
  store->Propose(state.term, std::move(command),
                 [done = std::move(done)](const absl::StatusOr<meta::v1::Result>& result) mutable {
                   std::move(done)(result.status());
                 });
}

void AuditApi::Append(const audit::v1::AppendRequest& request, audit::v1::AppendResponse* response,
                      rpc::Done done) {
  const auto state = guard_->Enter(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  meta::v1::RecordActivity activity;
  *activity.mutable_entries() = request.entries();
  RecordActivity(store_, *state, std::move(activity), std::move(done));
}

void AuditApi::GetEntries(const audit::v1::GetEntriesRequest& request,
                          audit::v1::GetEntriesResponse* response, rpc::Done done) {
  if (guard_->Enter(request.header(), response->mutable_header(), done) == nullptr) return;
  const MetaReader reader = store_->reader().Frozen();
  const auto head = reader.AuditHead();
  if (!head.ok()) return std::move(done)(head.status());
  response->set_last_id(head->last_id());
  uint64_t last = head->last_id();
  if (request.before_id() > 0) last = std::min(last, request.before_id() - 1);
  const size_t limit = request.limit() == 0 ? kMaxAuditEntriesPerPage
                                            : std::min(request.limit(), kMaxAuditEntriesPerPage);
  std::vector<audit::v1::Entry> entries;
  for (const audit::v1::Trail trail : {audit::v1::CHANGES, audit::v1::EVENTS, audit::v1::WRITES}) {
    if (trail == audit::v1::WRITES && !request.with_writes()) continue;
    const uint64_t dropped = DroppedAuditId(*head, trail);
    response->set_dropped_id(std::max(response->dropped_id(), dropped));
    const uint64_t after = std::max(request.after_id(), dropped);
    if (last <= after) continue;
    size_t left = limit;
    const absl::Status status = reader.VisitAudit(trail, last, after + 1, [&](auto& entry) {
      entries.push_back(std::move(entry));
      return --left > 0;
    });
    if (!status.ok()) return std::move(done)(status);
  }
  std::ranges::sort(entries, std::greater(), &audit::v1::Entry::id);
  entries.resize(std::min(entries.size(), limit));
  for (audit::v1::Entry& entry : entries) *response->add_entries() = std::move(entry);
  std::move(done)(absl::OkStatus());
}

}  // namespace flotilla::pd
