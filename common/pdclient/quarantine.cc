#include "common/pdclient/quarantine.h"

#include <google/protobuf/unknown_field_set.h>

#include <algorithm>

namespace flotilla {
namespace {

// The number is stored.
constexpr int kQuarantineField = 10'001;

}  // namespace

bool IsQuarantined(const metapb::Peer& peer) {
  const auto& fields = metapb::Peer::GetReflection()->GetUnknownFields(peer);
  for (int i = 0; i < fields.field_count(); ++i) {
    if (fields.field(i).number() == kQuarantineField) return true;
  }
  return false;
}

void SetQuarantined(metapb::Peer& peer, bool is_quarantined) {
  auto* const fields = metapb::Peer::GetReflection()->MutableUnknownFields(&peer);
  fields->DeleteByNumber(kQuarantineField);
  if (is_quarantined) fields->AddVarint(kQuarantineField, 1);
}

bool HasQuarantined(const metapb::Region& region) {
  return std::ranges::any_of(region.peers(), IsQuarantined);
}

bool HasTrustedVoter(const metapb::Region& region) {
  return std::ranges::any_of(region.peers(), [](const metapb::Peer& peer) {
    return peer.role() != metapb::Learner && !IsQuarantined(peer);
  });
}

}  // namespace flotilla
