#include "store/directory/pd_address_book.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "common/base/log.h"
#include "common/pdclient/leader_finder.h"

namespace flotilla::store {
namespace {

constexpr uint64_t kMaxBookBytes = 64 << 10;

std::string BookIn(const std::string& dir) { return dir + "/PD"; }

}  // namespace

std::vector<std::string> PdAddressBook::Read(const env::FileSystem& files, const std::string& dir) {
  if (!files.Exists(BookIn(dir))) return {};
  const absl::StatusOr<std::string> text = env::ReadFile(files, BookIn(dir), kMaxBookBytes);
  if (text.ok()) return absl::StrSplit(*text, '\n', absl::SkipEmpty());
  LOG_WARN("could not read the addresses of PD in {}: {}", BookIn(dir), text.status().ToString());
  return {};
}

void PdAddressBook::Poll() {
  pd_->GetMembers(OnAnswer([this](const absl::StatusOr<pdpb::GetMembersResponse>& members) {
    if (members.ok()) OnMembers(*members);
  }));
}

void PdAddressBook::OnMembers(const pdpb::GetMembersResponse& members) {
  // A member without a leader may have been removed, and know only former members.
  if (members.leader().client_urls_size() == 0) return;
  std::vector<std::string> addresses;
  for (const pdpb::Member& member : members.members()) {
    if (member.client_urls_size() == 0) continue;
    addresses.push_back(pdclient::StripScheme(member.client_urls(0)));
  }
  std::sort(addresses.begin(), addresses.end());
  if (addresses == written_) return;
  writer_->Write(BookIn(dir_), absl::StrCat(absl::StrJoin(addresses, "\n"), "\n"));
  written_ = std::move(addresses);
}

}  // namespace flotilla::store
