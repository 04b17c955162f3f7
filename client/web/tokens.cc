#include "client/web/tokens.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <functional>
#include <set>
#include <system_error>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/time/time.h"
#include "client/web/api_error.h"
#include "common/base/bytes.h"
#include "common/base/file_descriptor.h"
#include "common/base/status_macros.h"
#include "common/base/text_input.h"
#include "common/env/file_system.h"
#include "common/tls/secret.h"

namespace flotilla::web {
namespace {

constexpr size_t kSecretBytes = 32;
constexpr size_t kDigestDigits = 64;
constexpr size_t kMaxNameBytes = 64;
// Lets scanners for leaked secrets recognize a token.
constexpr char kTokenPrefix[] = "flt_";
constexpr std::string_view kHashPrefix = "sha256:";
constexpr std::string_view kExpiryPrefix = "expires:";
constexpr char kTokenFileHead[] = "# Tokens of `flotilla web`: NAME ROLE sha256:HASH\n";

absl::Status CheckTokenName(std::string_view name) {
  const bool is_plain = std::all_of(name.begin(), name.end(), [](char c) {
    const auto byte = static_cast<unsigned char>(c);
    return absl::ascii_isalnum(byte) || byte >= 0x80 ||
           std::string_view("._-@+").find(c) != std::string_view::npos;
  });
  const bool is_utf8 = QuoteJson(name) == fmt::format("\"{}\"", name);
  const bool has_space = name.find("\u00a0") != name.npos;
  if (is_plain && is_utf8 && !has_space && !name.empty() && name.size() <= kMaxNameBytes) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(fmt::format(
      "the name of a token must have 1 to {} bytes of letters, digits and . _ - @ +, in UTF-8",
      kMaxNameBytes));
}

// Each with its line break, which is LF, CRLF or CR.
std::vector<std::string_view> LinesOf(std::string_view text) {
  std::vector<std::string_view> lines;
  while (!text.empty()) {
    const size_t end = std::min(text.find_first_of("\r\n"), text.size());
    lines.push_back(text.substr(0, end + (text.substr(end).starts_with("\r\n") ? 2 : 1)));
    text.remove_prefix(lines.back().size());
  }
  return lines;
}

std::vector<std::string> FieldsOf(std::string_view line) {
  // Text that is pasted from a web page has no-break spaces.
  const std::string text =
      absl::StrReplaceAll(ToAbsl(line.substr(0, line.find('#'))), {{"\u00a0", " "}});
  return absl::StrSplit(text, absl::ByAnyChar(" \t\r\n"), absl::SkipEmpty());
}

// The errors quote nothing: the line may hold a token that was pasted by mistake.
absl::StatusOr<Token> ParseTokenLine(std::vector<std::string> fields) {
  absl::Time expiry = absl::UnixEpoch();
  if (fields.size() > 3 && fields.back().starts_with(kExpiryPrefix)) {
    const std::string time = fields.back().substr(kExpiryPrefix.size());
    if (!absl::ParseTime(absl::RFC3339_sec, time, &expiry, nullptr) ||
        absl::ToUnixSeconds(expiry) <= 0 ||
        absl::ToCivilYear(expiry, absl::UTCTimeZone()).year() > 9999) {
      return absl::InvalidArgumentError("an expiry must be like expires:2030-01-31T12:00:00Z");
    }
    fields.pop_back();
  }
  // sha256sum appends the name of its input: "-", or "*-" in binary mode.
  const bool has_input_name = fields.size() == 4 && (fields[3] == "-" || fields[3] == "*-");
  if (fields.size() != 3 && !has_input_name) {
    return absl::InvalidArgumentError("expected NAME ROLE sha256:HASH");
  }
  RETURN_IF_ERROR(CheckTokenName(fields[0]));
  const std::optional<Role> role = ParseTokenRole(fields[1]);
  if (!role.has_value()) {
    return absl::InvalidArgumentError("the role must be metrics, read, write or admin");
  }
  const bool has_prefix = absl::StartsWithIgnoreCase(fields[2], ToAbsl(kHashPrefix));
  const std::string digits = has_prefix ? fields[2].substr(kHashPrefix.size()) : "";
  if (digits.size() != kDigestDigits ||
      !std::all_of(digits.begin(), digits.end(), absl::ascii_isxdigit)) {
    return absl::InvalidArgumentError(
        fmt::format("the third field must be the token's hash, sha256: and {} hexadecimal digits; "
                    "`flotilla web token create` writes such a line",
                    kDigestDigits));
  }
  return Token{fields[0], *role, absl::HexStringToBytes(digits), absl::ToUnixSeconds(expiry)};
}

absl::StatusOr<Tokens> ParseTokenFile(const std::string& path, std::string_view text) {
  absl::StatusOr<Tokens> tokens = ParseTokens(text);
  if (tokens.ok()) return tokens;
  return absl::InvalidArgumentError(
      fmt::format("{}: {}", path, FromAbsl(tokens.status().message())));
}

absl::Status CannotWrite(const std::string& path) {
  return absl::FailedPreconditionError(
      fmt::format("cannot write {}: {}", path, std::generic_category().message(errno)));
}

// The server may run as another user than this command, so owner and mode are kept.
absl::Status ReplaceFile(const std::string& path, std::string_view text) {
  std::string temporary = path + ".XXXXXX";
  const FileDescriptor file(mkostemp(temporary.data(), O_CLOEXEC));
  if (!file.valid()) return CannotWrite(path);
  struct stat old = {};
  const bool keeps_access =
      stat(path.c_str(), &old) != 0 || (fchown(file.get(), old.st_uid, old.st_gid) == 0 &&
                                        fchmod(file.get(), old.st_mode & 0777) == 0);
  // A short write sets no error.
  if (keeps_access) errno = ENOSPC;
  if (keeps_access &&
      write(file.get(), text.data(), text.size()) == static_cast<ssize_t>(text.size()) &&
      fsync(file.get()) == 0 && rename(temporary.c_str(), path.c_str()) == 0) {
    return absl::OkStatus();
  }
  const absl::Status failure = CannotWrite(path);
  unlink(temporary.c_str());
  return failure;
}

using TokenEdit = std::function<absl::Status(std::string& text)>;

absl::Status EditTokenFile(const std::string& given_path, bool creates, const TokenEdit& edit) {
  std::error_code error;
  // A symbolic link stays one.
  std::string path = std::filesystem::weakly_canonical(given_path, error);
  if (error) path = given_path;
  // The file is replaced, so it cannot hold the lock.
  const FileDescriptor directory(
      open(env::ParentDir(path).c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!directory.valid() || flock(directory.get(), LOCK_EX) != 0) return CannotWrite(given_path);
  std::string text = kTokenFileHead;
  if (!creates || std::filesystem::exists(path, error)) {
    ASSIGN_OR_RETURN(text, ReadTextFile(given_path, kMaxTokenFileBytes));
  }
  RETURN_IF_ERROR(edit(text));
  if (text.size() > kMaxTokenFileBytes) {
    return absl::FailedPreconditionError(fmt::format(
        "{} would have more than {} bytes: revoke unused tokens", given_path, kMaxTokenFileBytes));
  }
  RETURN_IF_ERROR(ReplaceFile(path, text));
  return fsync(directory.get()) == 0 ? absl::OkStatus() : CannotWrite(given_path);
}

}  // namespace

std::string_view NameOfTokenRole(Role role) {
  return role == kMetricsRole ? "metrics" : auth::NameOf(role);
}

std::optional<Role> ParseTokenRole(std::string_view text) {
  if (absl::EqualsIgnoreCase(ToAbsl(text), "metrics")) return kMetricsRole;
  return auth::ParseRole(text);
}

absl::StatusOr<Tokens> ParseTokens(std::string_view text) {
  Tokens tokens;
  std::set<std::string> names;
  std::set<std::string> digests;
  size_t number = 0;
  for (const std::string_view line : LinesOf(text)) {
    ++number;
    const std::vector<std::string> fields = FieldsOf(line);
    if (fields.empty()) continue;
    absl::StatusOr<Token> token = ParseTokenLine(fields);
    if (token.ok() && !(names.insert(token->name).second && digests.insert(token->digest).second)) {
      token = absl::InvalidArgumentError("an earlier line has the same name or hash");
    }
    if (!token.ok()) {
      return absl::InvalidArgumentError(
          fmt::format("line {}: {}", number, FromAbsl(token.status().message())));
    }
    tokens.push_back(*std::move(token));
  }
  return tokens;
}

absl::StatusOr<Tokens> ReadTokens(const std::string& path) {
  ASSIGN_OR_RETURN(const std::string text, ReadTextFile(path, kMaxTokenFileBytes));
  return ParseTokenFile(path, text);
}

const Token* FindToken(const Tokens& tokens, std::string_view digest) {
  const Token* found = nullptr;
  for (const Token& token : tokens) {
    if (tls::EqualInConstantTime(token.digest, digest)) found = &token;
  }
  return found;
}

absl::StatusOr<std::string> CreateToken(const std::string& path, std::string_view name, Role role,
                                        int64_t expires_at) {
  RETURN_IF_ERROR(CheckTokenName(name));
  // Hexadecimal, so that a double click selects all of it.
  const std::string token = kTokenPrefix + absl::BytesToHexString(tls::RandomSecret(kSecretBytes));
  const TokenEdit add = [&](std::string& text) -> absl::Status {
    ASSIGN_OR_RETURN(const Tokens tokens, ParseTokenFile(path, text));
    if (std::ranges::find(tokens, name, &Token::name) != tokens.end()) {
      return absl::AlreadyExistsError(fmt::format(
          "{} already has a token named {}: revoke it, or use another name", path, name));
    }
    if (!text.empty() && !text.ends_with('\n')) text += '\n';
    text += fmt::format("{} {} {}{}", name, NameOfTokenRole(role), kHashPrefix,
                        absl::BytesToHexString(tls::Sha256(token)));
    if (expires_at != 0) {
      text += fmt::format(" {}{}", kExpiryPrefix,
                          absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", absl::FromUnixSeconds(expires_at),
                                           absl::UTCTimeZone()));
    }
    text += '\n';
    return absl::OkStatus();
  };
  RETURN_IF_ERROR(EditTokenFile(path, /*creates=*/true, add));
  return token;
}

absl::Status RevokeToken(const std::string& path, std::string_view name) {
  // An invalid line must not prevent a revocation. Such a file may also list a token twice.
  return EditTokenFile(path, /*creates=*/false, [&](std::string& text) {
    std::set<std::string> digests;
    for (const std::string_view line : LinesOf(text)) {
      const absl::StatusOr<Token> token = ParseTokenLine(FieldsOf(line));
      if (token.ok() && token->name == name) digests.insert(token->digest);
    }
    std::string kept;
    for (const std::string_view line : LinesOf(text)) {
      const std::vector<std::string> fields = FieldsOf(line);
      const absl::StatusOr<Token> token = ParseTokenLine(fields);
      const bool is_revoked =
          token.ok() ? digests.contains(token->digest) : !fields.empty() && fields.front() == name;
      if (!is_revoked) kept += line;
    }
    if (kept.size() == text.size()) {
      return absl::NotFoundError(fmt::format("{} has no token named {}", path, name));
    }
    text = std::move(kept);
    return absl::OkStatus();
  });
}

}  // namespace flotilla::web
