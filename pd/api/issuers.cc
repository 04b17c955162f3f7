#include "pd/api/issuers.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "common/base/bytes.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/config/address.h"
#include "common/jwt/jwt.h"
#include "common/tls/guard.h"
#include "pd/api/audit.h"
#include "pd/meta/rights_editor.h"

namespace flotilla::pd {
namespace {

absl::StatusOr<std::string> UsableKeysIn(std::string_view text) {
  constexpr size_t kMaxKeys = 32 << 10;
  ASSIGN_OR_RETURN(std::string keys, jwt::SigningKeysIn(text));
  if (keys.size() <= kMaxKeys) return keys;
  return absl::InvalidArgumentError(
      absl::StrCat("the keys of an issuer can have at most ", kMaxKeys, " bytes"));
}

// Empty: PD does not fetch its keys.
std::string FirstUrlOf(const auth::v1::Issuer& issuer) {
  if (!issuer.has_source() || !issuer.source().jwks_uri().empty())
    return issuer.source().jwks_uri();
  return absl::StrCat(absl::StripSuffix(issuer.url(), "/"), "/.well-known/openid-configuration");
}

// A machine on the way could replace keys that come without TLS, and then sign any token.
absl::Status CheckKeysUrl(const std::string& url, bool allows_loopback) {
  constexpr size_t kMaxUrl = 2000;
  absl::string_view rest = url;
  const bool has_tls = absl::ConsumePrefix(&rest, "https://");
  const bool is_plain = !has_tls && allows_loopback && absl::ConsumePrefix(&rest, "http://");
  const std::string_view host = FromAbsl(rest.substr(0, rest.find('/')));
  const auto address = config::ParseAddress(host, {.default_port = 443});
  if (url.size() <= kMaxUrl && std::ranges::all_of(url, absl::ascii_isgraph) &&
      host.find_first_of("@?#\\") == host.npos && address.ok() &&
      (has_tls || (is_plain && address->IsLoopback()))) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(
      absl::StrCat("PD fetches no keys from \"", absl::CHexEscape(url.substr(0, 200)),
                   "\": the URL needs https://, no user name, and at most ", kMaxUrl,
                   " characters. Give another one with --jwks-uri, or the keys with --keys"));
}

absl::Status CheckKeySource(const auth::v1::Issuer& issuer) {
  constexpr size_t kMaxCa = 16 << 10;
  const std::string& ca = issuer.source().ca();
  if (!ca.empty() && (ca.size() > kMaxCa || ca.find("PRIVATE KEY") != ca.npos ||
                      tls::PeerCertificate::Read(ca) == nullptr)) {
    return absl::InvalidArgumentError(
        absl::StrCat("the authorities of an issuer are certificates in PEM format, without a "
                     "private key, of at most ",
                     kMaxCa, " bytes"));
  }
  return CheckKeysUrl(FirstUrlOf(issuer), /*allows_loopback=*/ca.empty());
}

}  // namespace

absl::Status PrepareIssuer(auth::v1::Issuer& issuer) {
  constexpr size_t kMaxName = 32;
  constexpr size_t kMaxText = 1000;
  const auto is_plain = [](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) || c == '-';
  };
  if (issuer.name().empty() || issuer.name().size() > kMaxName || issuer.name().front() == '-' ||
      !std::ranges::all_of(issuer.name(), is_plain)) {
    return absl::InvalidArgumentError(absl::StrCat("the name of an issuer has 1 to ", kMaxName,
                                                   " letters, digits and inner hyphens"));
  }
  if (issuer.keys().empty()) return absl::OkStatus();
  for (const std::string* text : {&issuer.url(), &issuer.audience(), &issuer.user_claim()}) {
    if (!text->empty() && std::max(text->size(), issuer.groups_claim().size()) <= kMaxText)
      continue;
    return absl::InvalidArgumentError(absl::StrCat(
        "an issuer's URL, audience and claims have 1 to ", kMaxText, " characters each"));
  }
  if (issuer.has_source()) {
    RETURN_IF_ERROR(CheckKeySource(issuer));
    if (issuer.keys() == auth::kNoKeysYet) return absl::OkStatus();
  }
  ASSIGN_OR_RETURN(*issuer.mutable_keys(), UsableKeysIn(issuer.keys()));
  return absl::OkStatus();
}

audit::v1::Entry DescribeIssuerChange(const auth::v1::Head& head, const pdpb::RequestHeader& caller,
                                      const auth::v1::Issuer& after) {
  const auto known = std::ranges::find(head.issuers(), after.name(), &auth::v1::Issuer::name);
  const auth::v1::Issuer before = known == head.issuers().end() ? auth::v1::Issuer() : *known;
  const auto hash = [](const std::string& text) {
    return text.empty() ? "" : auth::DigestOf(text).substr(0, auth::kTokenIdDigits);
  };
  return AuditNote(caller, after.keys().empty() ? "delete" : "change", "issuer " + after.name())
      .Add("URL", before.url(), after.url())
      .Add("audience", before.audience(), after.audience())
      .Add("user claim", before.user_claim(), after.user_claim())
      .Add("groups claim", before.groups_claim(), after.groups_claim())
      .Add("source of the keys", FirstUrlOf(before), FirstUrlOf(after))
      .Add("hash of the authorities", hash(before.source().ca()), hash(after.source().ca()))
      .Add("hash of the keys", hash(before.keys()), hash(after.keys()))
      .Take();
}

std::vector<auth::v1::GetStatusResponse::Fetch> IssuerKeys::Outcomes(
    const auth::v1::Head& head) const {
  std::vector<auth::v1::GetStatusResponse::Fetch> outcomes;
  MutexLock lock(mutex_);
  for (const auth::v1::Issuer& issuer : head.issuers()) {
    const auto found = attempts_.find(issuer.name());
    if (found == attempts_.end() || !HasSameSource(issuer, found->second.issuer)) continue;
    const Attempt& last = found->second;
    if (last.status.ok() && last.issuer.keys() != issuer.keys()) continue;
    outcomes.emplace_back().set_issuer(issuer.name());
    outcomes.back().set_error(std::string(last.status.message()));
  }
  return outcomes;
}

void IssuerKeys::Forget(const std::string& issuer) {
  MutexLock lock(mutex_);
  attempts_.erase(issuer);
}

const auth::v1::Issuer* IssuerKeys::ChooseDue(const auth::v1::Head& head) {
  const bool is_wanted = directory_->TakeWantsKeys();
  MutexLock lock(mutex_);
  std::erase_if(attempts_, [&head](const auto& one) {
    return std::ranges::none_of(head.issuers(),
                                std::bind_front(HasSameSource, std::cref(one.second.issuer)));
  });
  for (auto& [name, last] : attempts_) last.is_wanted = last.is_wanted || is_wanted;
  const auth::v1::Issuer* chosen = nullptr;
  env::Instant earliest = clock_->Now();
  for (const auth::v1::Issuer& issuer : head.issuers()) {
    if (!issuer.has_source()) continue;
    const auto found = attempts_.find(issuer.name());
    if (found == attempts_.end()) return &issuer;
    const Attempt& last = found->second;
    // The keys differ if their proposal has failed, or a command has written older ones back.
    const env::Duration pause =
        last.is_wanted || last.issuer.keys() != issuer.keys() ? kMinInterval : kInterval;
    const env::Instant due = last.ended + (last.status.ok() ? pause : kAfterFailure);
    if (due > earliest) continue;
    earliest = due;
    chosen = &issuer;
  }
  return chosen;
}

absl::StatusOr<std::string> IssuerKeys::FetchSet(const auth::v1::Issuer& issuer) const {
  ASSIGN_OR_RETURN(std::string page, fetch_(FirstUrlOf(issuer), issuer.source().ca()));
  if (issuer.source().jwks_uri().empty()) {
    ASSIGN_OR_RETURN(const std::string uri, jwt::JwksUriIn(page, issuer.url()));
    RETURN_IF_ERROR(CheckKeysUrl(uri, /*allows_loopback=*/issuer.url().starts_with("http://")));
    ASSIGN_OR_RETURN(page, fetch_(uri, issuer.source().ca()));
  }
  return page;
}

bool IssuerKeys::RunOnce() {
  next_look_ = clock_->Now() + std::chrono::milliseconds(100);
  Term term;
  if (const auto leader = leadership_->Current()) term = leader->term;
  if (term == Term()) return false;
  const std::shared_ptr<const auth::v1::State> state = directory_->state();
  const auth::v1::Issuer* const issuer = ChooseDue(state->head());
  if (issuer == nullptr) return false;
  const absl::StatusOr<std::string> set = FetchSet(*issuer);
  const absl::StatusOr<std::string> keys = set.ok() ? UsableKeysIn(*set) : set;
  auth::v1::Issuer fetched = *issuer;
  if (set.ok())
    fetched.set_keys(keys.ok() ? *keys : jwt::WithoutWithdrawnKeys(issuer->keys(), *set));
  {
    MutexLock lock(mutex_);
    Attempt& last = attempts_[issuer->name()];
    if (!keys.ok() && last.status != keys.status()) {
      LOG_WARN("issuer {}: could not fetch its keys: {}", issuer->name(),
               FromAbsl(keys.status().message()));
    }
    last = {fetched, keys.status(), clock_->Now()};
  }
  if (fetched.keys() == issuer->keys()) return true;
  pdpb::RequestHeader self;
  self.set_caller_id("PD");
  meta::v1::Command command;
  *command.mutable_audit() = DescribeIssuerChange(state->head(), self, fetched);
  *command.mutable_change_rights()->mutable_fetched_keys() = std::move(fetched);
  ProposeAudited(store_, term, std::move(command), [](const absl::StatusOr<meta::v1::Result>&) {});
  return true;
}

}  // namespace flotilla::pd
