// ClientOptions from the environment, and from a URI:
//
//   flotilla:[//HOST[:PORT][,HOST[:PORT]...]][/KEYSPACE][?NAME=VALUE[&NAME=VALUE...]]
//
// Hosts and keyspace may be left out, but not be empty: an unset variable must not select others.
// The names are those of ClientOptions' members, with tls_ca, tls_cert and tls_key for the files.
// Times have a unit: ms, s, m or h. `api_version` is 1 or 2, and `transport` batch or unary. %XX
// stands for a byte. A token is refused, because URIs get into logs: name its token_file.
#ifndef FLOTILLA_CLIENT_URI_H_
#define FLOTILLA_CLIENT_URI_H_

#include <algorithm>
#include <charconv>
#include <chrono>
#include <cstdlib>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "flotilla/client/options.h"

namespace flotilla::client {
namespace internal {

// Returns what precedes `separator`, and leaves what follows it in `text`.
inline std::string_view TakeUntil(std::string_view& text, char separator) {
  const std::string_view part = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(text.size(), part.size() + 1));
  return part;
}

inline std::vector<std::string> SplitAddresses(std::string_view text) {
  std::vector<std::string> addresses;
  while (!text.empty()) addresses.emplace_back(TakeUntil(text, ','));
  std::erase(addresses, "");
  return addresses;
}

inline std::optional<std::string> DecodePercents(std::string_view text) {
  std::string decoded;
  while (text.find('%') != text.npos) {
    decoded += TakeUntil(text, '%');
    unsigned char byte = 0;
    if (text.size() < 2 ||
        std::from_chars(text.data(), text.data() + 2, byte, 16).ptr != text.data() + 2) {
      return std::nullopt;
    }
    decoded += static_cast<char>(byte);
    text.remove_prefix(2);
  }
  return decoded.append(text);
}

// Each returns what `text` should have been, or nothing if it has set the option.
inline std::string SetOption(std::string& option, std::string_view text) {
  option = text;
  return "";
}
template <typename Number>
requires std::is_unsigned_v<Number> std::string SetOption(Number& option, std::string_view text) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), option);
  if (error == std::errc() && end == text.data() + text.size()) return "";
  return "a number from 0 to " + std::to_string(std::numeric_limits<Number>::max());
}
inline std::string SetOption(std::chrono::milliseconds& option, std::string_view text) {
  constexpr std::pair<std::string_view, int64_t> kUnits[] = {
      {"ms", 1}, {"s", 1000}, {"m", 60'000}, {"h", 3'600'000}};
  for (const auto& [unit, millis] : kUnits) {
    uint32_t count = 0;
    if (!text.ends_with(unit) ||
        !SetOption(count, text.substr(0, text.size() - unit.size())).empty()) {
      continue;
    }
    option = std::chrono::milliseconds(count * millis);
    return "";
  }
  return "a whole number with a unit, such as 500ms, 5s, 2m or 1h";
}
template <typename T>
std::string SetChoice(T& option, std::string_view text, const std::string& first, T if_first,
                      const std::string& second, T if_second) {
  option = text == first ? if_first : if_second;
  return text == first || text == second ? "" : first + " or " + second;
}

// nullopt: there is no such option.
inline std::optional<std::string> SetOption(ClientOptions& options, std::string_view name,
                                            std::string_view text) {
  if (name == "tls_ca") return SetOption(options.tls.ca, text);
  if (name == "tls_cert") return SetOption(options.tls.cert, text);
  if (name == "tls_key") return SetOption(options.tls.key, text);
  if (name == "token_file") return SetOption(options.token_file, text);
  if (name == "zone") return SetOption(options.zone, text);
  if (name == "timeout") return SetOption(options.timeout, text);
  if (name == "request_timeout") return SetOption(options.request_timeout, text);
  if (name == "retry_budget") return SetOption(options.retry_budget, text);
  if (name == "connect_timeout") return SetOption(options.connect_timeout, text);
  if (name == "max_in_flight") return SetOption(options.max_in_flight, text);
  if (name == "batch_keys") return SetOption(options.batch_keys, text);
  if (name == "batch_bytes") return SetOption(options.batch_bytes, text);
  if (name == "batch_parallel") return SetOption(options.batch_parallel, text);
  if (name == "scan_page_rows") return SetOption(options.scan_page_rows, text);
  if (name == "threads") return SetOption(options.threads, text);
  if (name == "forwarding")
    return SetChoice(options.forwarding, text, "true", true, "false", false);
  if (name == "api_version") {
    return SetChoice(options.api_version, text, "1", ApiVersion::kV1, "2", ApiVersion::kV2);
  }
  if (name != "transport") return std::nullopt;
  return SetChoice(options.transport, text, "batch", Transport::kBatch, "unary", Transport::kUnary);
}

inline absl::Status BadUri(std::string_view part, const std::string& problem) {
  return absl::InvalidArgumentError("the URI's " + std::string(part) + " " + problem);
}

// `path` is what lies between the scheme and the options.
inline absl::Status SetHostsAndKeyspace(ClientOptions& options, std::string_view path) {
  if (path.starts_with("//")) {
    const std::string_view hosts = path.substr(2, path.find('/', 2) - 2);
    path.remove_prefix(2 + hosts.size());
    if (hosts.find('@') != hosts.npos) {
      return BadUri("user", "is not supported: give token_file, or tls_cert and tls_key");
    }
    options.pd_addresses = SplitAddresses(hosts);
    if (options.pd_addresses.empty()) return BadUri("host", "is empty: name one, or omit the //");
  }
  if (path.empty()) return absl::OkStatus();
  if (!path.starts_with('/')) return BadUri("scheme", "must be flotilla://");
  path.remove_prefix(1);
  if (path.ends_with('/')) path.remove_suffix(1);
  const std::optional<std::string> keyspace = DecodePercents(path);
  if (!keyspace) return BadUri("keyspace", "has a % without two hexadecimal digits");
  if (keyspace->empty()) return BadUri("keyspace", "is empty: name one, or omit the /");
  options.keyspace = *keyspace;
  return absl::OkStatus();
}

}  // namespace internal

// Reads FLOTILLA_PD, FLOTILLA_CA, FLOTILLA_CERT, FLOTILLA_KEY, FLOTILLA_TOKEN, FLOTILLA_TOKEN_FILE
// and FLOTILLA_ZONE with `variable`, which returns nothing for one that is not set. A token goes
// before a certificate.
inline ClientOptions OptionsFromEnvironment(absl::FunctionRef<std::string(const char*)> variable) {
  ClientOptions options;
  if (const std::string pd = variable("FLOTILLA_PD"); !pd.empty()) {
    options.pd_addresses = internal::SplitAddresses(pd);
  }
  options.token = variable("FLOTILLA_TOKEN");
  options.token_file = variable("FLOTILLA_TOKEN_FILE");
  options.tls.ca = variable("FLOTILLA_CA");
  if (options.token.empty() && options.token_file.empty()) {
    options.tls.cert = variable("FLOTILLA_CERT");
    options.tls.key = variable("FLOTILLA_KEY");
  }
  options.zone = variable("FLOTILLA_ZONE");
  return options;
}
// With an empty FLOTILLA_PD there is no address, so that connecting fails.
inline ClientOptions OptionsFromEnvironment() {
  ClientOptions options = OptionsFromEnvironment([](const char* name) {
    const char* const value = std::getenv(name);
    return std::string(value == nullptr ? "" : value);
  });
  const char* const pd = std::getenv("FLOTILLA_PD");
  if (pd != nullptr && *pd == '\0') options.pd_addresses.clear();
  return options;
}

// Returns `options` with what `uri` says; "flotilla:" says nothing. A credential in it replaces
// one of the other kind. InvalidArgument names the part that is wrong.
inline absl::StatusOr<ClientOptions> ParseUri(std::string_view uri, ClientOptions options = {}) {
  constexpr std::string_view kScheme = "flotilla:";
  if (!uri.starts_with(kScheme)) return internal::BadUri("scheme", "must be flotilla://");
  uri.remove_prefix(kScheme.size());
  absl::Status status = internal::SetHostsAndKeyspace(options, internal::TakeUntil(uri, '?'));
  if (!status.ok()) return status;
  bool has_token = false;
  bool has_certificate = false;
  while (!uri.empty()) {
    std::string_view text = internal::TakeUntil(uri, '&');
    if (text.empty()) continue;
    const std::string_view name = internal::TakeUntil(text, '=');
    const std::string part = "option '" + std::string(name.substr(0, 100)) + "'";
    if (name == "token") return internal::BadUri(part, "is not supported: give token_file");
    const std::optional<std::string> value = internal::DecodePercents(text);
    if (!value) return internal::BadUri(part, "has a % without two hexadecimal digits");
    const std::optional<std::string> wanted = internal::SetOption(options, name, *value);
    if (!wanted)
      return internal::BadUri(part, "does not exist; flotilla/client/uri.h has the names");
    if (!wanted->empty()) return internal::BadUri(part, "must be " + *wanted);
    has_token |= name == "token_file";
    has_certificate |= name == "tls_cert" || name == "tls_key";
  }
  if (has_token || has_certificate) options.token.clear();
  if (has_certificate && !has_token) options.token_file.clear();
  if (has_token && !has_certificate) options.tls.cert = options.tls.key = "";
  return options;
}

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_URI_H_
