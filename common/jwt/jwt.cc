#include "common/jwt/jwt.h"

extern "C" {
#include <jose/jws.h>
#include <jose/openssl.h>
}

#include <algorithm>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "common/base/bytes.h"

namespace flotilla::jwt {
namespace {

// "none" and HMACs are excluded, because the public keys would suffice to forge a token.
constexpr std::string_view kAlgorithms[] = {"RS256", "RS384", "RS512", "PS256", "PS384",
                                            "PS512", "ES256", "ES384", "ES512"};
constexpr int kMinRsaBits = 2048;

struct Release {
  void operator()(json_t* json) const { json_decref(json); }
  void operator()(jose_cfg_t* config) const { jose_cfg_decref(config); }
  void operator()(EVP_PKEY* key) const { EVP_PKEY_free(key); }
};
using JsonPtr = std::unique_ptr<json_t, Release>;
using ConfigPtr = std::unique_ptr<jose_cfg_t, Release>;

// By default the library writes its errors to stderr.
ConfigPtr SilentConfig() {
  ConfigPtr config(jose_cfg());
  jose_cfg_set_err_func(
      config.get(), [](void*, const char*, int, uint64_t, const char*, va_list) {}, nullptr);
  return config;
}

// Null: it is no JSON. Jansson's accessors take null, and values of other types.
JsonPtr Parse(std::string_view text) {
  return JsonPtr(json_loadb(text.data(), text.size(), JSON_REJECT_DUPLICATES, nullptr));
}

JsonPtr Decode(const std::string& part) {
  std::string text;
  return absl::WebSafeBase64Unescape(part, &text) ? Parse(text) : nullptr;
}

std::string TextOf(const json_t* value) {
  return json_is_string(value) ? json_string_value(value) : "";
}

std::string TextIn(const json_t* object, const std::string& name) {
  return TextOf(json_object_get(object, name.c_str()));
}

// Dots in `path` lead into objects. Names may have dots too, as "kubernetes.io" and URLs do.
const json_t* ClaimAt(const json_t* object, const std::string& path) {
  if (!json_is_object(object)) return nullptr;
  const json_t* found = json_object_get(object, path.c_str());
  for (size_t dot = path.find('.'); found == nullptr && dot != path.npos;
       dot = path.find('.', dot + 1)) {
    found = ClaimAt(json_object_get(object, path.substr(0, dot).c_str()), path.substr(dot + 1));
  }
  return found;
}

// Many providers omit the mark, and some send it as a text.
bool IsMarkedUnverified(const json_t* claims, const std::string& path) {
  const json_t* const mark = ClaimAt(claims, path + "_verified");
  return mark != nullptr && !json_is_true(mark) && TextOf(mark) != "true";
}

// Another claim may repeat the address. Only `sub` is always the provider's own choice.
bool IsUnverified(const json_t* claims, const std::string& path) {
  const bool is_address = path != "sub" && absl::EqualsIgnoreCase(TextOf(ClaimAt(claims, path)),
                                                                  TextIn(claims, "email"));
  return IsMarkedUnverified(claims, path) || (is_address && IsMarkedUnverified(claims, "email"));
}

// The claim is one text, or a list of them.
std::vector<std::string> TextsIn(const json_t* claims, const std::string& path) {
  const json_t* const value = ClaimAt(claims, path);
  if (json_is_string(value)) return {TextOf(value)};
  std::vector<std::string> texts(json_array_size(value));
  for (size_t i = 0; i < texts.size(); ++i) texts[i] = TextOf(json_array_get(value, i));
  return texts;
}

int64_t TimeIn(const json_t* claims, const char* name) {
  return static_cast<int64_t>(
      std::clamp(json_number_value(json_object_get(claims, name)), 0.0, 1e15));
}

bool CanVerify(json_t* key) {
  const std::string type = TextIn(key, "kty");
  if ((type != "RSA" && type != "EC") || TextIn(key, "use") == "enc") return false;
  const std::unique_ptr<EVP_PKEY, Release> parsed(
      jose_openssl_jwk_to_EVP_PKEY(SilentConfig().get(), key));
  return parsed != nullptr && (type == "EC" || EVP_PKEY_bits(parsed.get()) >= kMinRsaBits);
}

// The keys of a set, or the one key. They belong to `given`.
std::vector<json_t*> KeysOf(json_t* given) {
  const json_t* const list = json_object_get(given, "keys");
  if (list == nullptr) return {given};
  std::vector<json_t*> keys(json_array_size(list));
  for (size_t i = 0; i < keys.size(); ++i) keys[i] = json_array_get(list, i);
  return keys;
}

bool IsSecret(const json_t* key) {
  return json_object_get(key, "d") != nullptr || json_object_get(key, "k") != nullptr;
}

// Certificate chains are most of a provider's set, and are not used, so this removes them.
std::string CompactKey(json_t* key) {
  constexpr size_t kForm = JSON_COMPACT | JSON_SORT_KEYS;
  json_object_del(key, "x5c");
  std::string compact(json_dumpb(key, nullptr, 0, kForm), ' ');
  json_dumpb(key, compact.data(), compact.size(), kForm);
  return compact;
}

// The keys are sorted, because some providers list them in another order each time.
std::string SetOfKeys(const std::set<std::string>& keys) {
  return absl::StrCat(R"({"keys":[)", absl::StrJoin(keys, ","), "]}");
}

bool IsSignedBy(const std::vector<std::string>& parts, const json_t* header,
                const auth::v1::Issuer& issuer) {
  const JsonPtr signed_text(json_pack("{s:s,s:s,s:s}", "protected", parts[0].c_str(), "payload",
                                      parts[1].c_str(), "signature", parts[2].c_str()));
  const JsonPtr set = Parse(issuer.keys());
  const json_t* const keys = json_object_get(set.get(), "keys");
  const std::string id = TextIn(header, "kid");
  for (size_t i = 0; signed_text != nullptr && i < json_array_size(keys); ++i) {
    const json_t* const key = json_array_get(keys, i);
    if (!id.empty() && !TextIn(key, "kid").empty() && id != TextIn(key, "kid")) continue;
    if (jose_jws_ver(SilentConfig().get(), signed_text.get(), nullptr, key, false)) return true;
  }
  return false;
}

absl::Status Invalid(const auto&... parts) {
  return absl::PermissionDeniedError(absl::StrCat("the JWT ", parts...));
}

std::string Shown(const std::string& text) { return absl::CHexEscape(text.substr(0, 200)); }

}  // namespace

absl::StatusOr<std::string> SigningKeysIn(std::string_view text) {
  const JsonPtr given = Parse(text);
  if (!json_is_object(given.get())) {
    return absl::InvalidArgumentError(R"(the keys are no JWK set, which is {"keys":[...]})");
  }
  std::set<std::string> usable;
  for (json_t* const key : KeysOf(given.get())) {
    if (IsSecret(key)) {
      return absl::InvalidArgumentError("the set holds a secret key: give only public ones");
    }
    if (CanVerify(key)) usable.insert(CompactKey(key));
  }
  if (usable.empty()) {
    return absl::InvalidArgumentError(
        absl::StrCat("the set has no key for signatures with ECDSA, or with RSA of at least ",
                     kMinRsaBits, " bits"));
  }
  return SetOfKeys(usable);
}

std::string WithoutWithdrawnKeys(const std::string& known, std::string_view text) {
  const JsonPtr given = Parse(text);
  // A provider's error page withdraws nothing.
  if (json_object_get(given.get(), "keys") == nullptr && TextIn(given.get(), "kty").empty()) {
    return known;
  }
  std::set<std::string> listed;
  for (json_t* const key : KeysOf(given.get())) listed.insert(CompactKey(key));
  const JsonPtr before = Parse(known);
  std::set<std::string> kept;
  for (json_t* const key : KeysOf(before.get())) {
    if (std::string compact = CompactKey(key); listed.contains(compact))
      kept.insert(std::move(compact));
  }
  return SetOfKeys(kept);
}

absl::StatusOr<std::string> JwksUriIn(std::string_view configuration, const std::string& issuer) {
  const JsonPtr json = Parse(configuration);
  std::string uri = TextIn(json.get(), "jwks_uri");
  if (uri.empty()) return absl::InvalidArgumentError("its OpenID configuration has no jwks_uri");
  const std::string named = TextIn(json.get(), "issuer");
  if (named == issuer) return uri;
  return absl::InvalidArgumentError(
      absl::StrCat("its OpenID configuration is that of the issuer \"", Shown(named),
                   "\", which --url must equal"));
}

absl::StatusOr<auth::Claims> Read(std::string_view token, const auth::v1::Head& head) {
  const std::vector<std::string> parts = absl::StrSplit(ToAbsl(token), '.');
  const bool is_text = std::ranges::all_of(token, [](char c) { return c > ' ' && c <= '~'; });
  if (parts.size() != 3 || !is_text) return Invalid("is malformed");
  const JsonPtr header = Decode(parts[0]);
  const JsonPtr payload = Decode(parts[1]);
  if (!json_is_object(header.get()) || !json_is_object(payload.get())) {
    return Invalid("is malformed");
  }
  const std::string algorithm = TextIn(header.get(), "alg");
  if (std::ranges::count(kAlgorithms, algorithm) == 0) {
    return Invalid("has the algorithm \"", Shown(algorithm), "\", which is not RSA or ECDSA");
  }
  if (json_object_get(header.get(), "crit") != nullptr) {
    return Invalid("has critical extensions, which are not supported");
  }
  const std::string url = TextIn(payload.get(), "iss");
  const auto issuer = std::ranges::find(head.issuers(), url, &auth::v1::Issuer::url);
  if (issuer == head.issuers().end()) {
    return Invalid("is from \"", Shown(url), "\", which is not in `flotilla issuer list`");
  }
  if (!IsSignedBy(parts, header.get(), *issuer)) {
    if (issuer->has_source()) {
      return absl::UnavailableError(
          absl::StrCat("the JWT with the key id \"", Shown(TextIn(header.get(), "kid")),
                       "\" is not signed with a known key of the issuer ", issuer->name()));
    }
    return Invalid(
        "is not signed with a known key of its issuer; after a change of keys, "
        "repeat `flotilla issuer set ",
        issuer->name(), "`");
  }
  if (std::ranges::count(TextsIn(payload.get(), "aud"), issuer->audience()) == 0) {
    return Invalid("is not for the audience ", issuer->audience());
  }
  const std::string user = TextOf(ClaimAt(payload.get(), issuer->user_claim()));
  auth::Claims claims{.user = absl::StrCat(issuer->name(), ":", user),
                      .not_before = TimeIn(payload.get(), "nbf"),
                      .expires_at = TimeIn(payload.get(), "exp")};
  if (user.empty()) return Invalid("lacks the claim ", issuer->user_claim());
  if (IsUnverified(payload.get(), issuer->user_claim())) {
    return Invalid("names no user, because its issuer has not verified the claim ",
                   issuer->user_claim());
  }
  if (claims.expires_at == 0) return Invalid("lacks the claim exp");
  if (issuer->groups_claim().empty()) return claims;
  for (const std::string& group : TextsIn(payload.get(), issuer->groups_claim())) {
    claims.groups.push_back(absl::StrCat(issuer->name(), ":", group));
  }
  return claims;
}

int64_t ExpiryOf(std::string_view token) {
  const std::vector<std::string> parts = absl::StrSplit(ToAbsl(token), '.');
  return parts.size() == 3 ? TimeIn(Decode(parts[1]).get(), "exp") : 0;
}

}  // namespace flotilla::jwt
