#include "common/encryption/key_audit.h"

#include <fmt/format.h>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "common/auth/caller.h"

namespace flotilla::encryption {

KeyAudit::KeyAudit(std::string server, KeyStore* keys, const env::Clock* clock, Sink sink)
    : server_(std::move(server)),
      keys_(keys),
      clock_(clock),
      sink_(std::move(sink)),
      recorded_(InUse()) {}

KeyAudit::Names KeyAudit::InUse() const {
  if (keys_->keyring() == nullptr) return {};
  const crypt::DataKeyPtr current = keys_->keyring()->Current();
  return {keys_->master_name(), current == nullptr ? "none" : fmt::format("{:016x}", current->id)};
}

audit::v1::Entry KeyAudit::Begin(v1::ChangeRequest::Action action, const rpc::Admitted& call) {
  audit::v1::Entry entry;
  entry.set_action(absl::AsciiStrToLower(v1::ChangeRequest::Action_Name(action)));
  if (call.caller != nullptr) entry.set_who(absl::CHexEscape(call.caller->name));
  if (call.origin != nullptr) entry.set_address(call.origin->address());
  return entry;
}

void KeyAudit::Record(audit::v1::Entry entry) {
  const Names before = std::exchange(recorded_, InUse());
  entry.set_trail(audit::v1::EVENTS);
  entry.set_at_ms(clock_->WallMillis());
  entry.set_subject("encryption keys of " + server_);
  const auto add = [&entry](const char* name, const std::string& old, const std::string& now) {
    audit::v1::Change& change = *entry.add_changes();
    change.set_name(name);
    change.set_after(old == now || old.empty() ? now : absl::StrCat(now, " instead of ", old));
  };
  add("master key", before.first, recorded_.first);
  add("data key", before.second, recorded_.second);
  sink_(std::move(entry));
}

void KeyAudit::MaybeRecord() {
  if (InUse() == recorded_) return;
  audit::v1::Entry entry;
  entry.set_who(server_);
  entry.set_action("change");
  Record(std::move(entry));
}

}  // namespace flotilla::encryption
