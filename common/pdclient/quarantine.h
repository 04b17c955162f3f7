// A replica that is known to differ is quarantined (store/operation/quarantine.h). The mark is a
// field of its peer that the public protocol does not have, so the children of a split inherit it,
// and it ends with the peer. Pure functions.
#ifndef FLOTILLA_COMMON_PDCLIENT_QUARANTINE_H_
#define FLOTILLA_COMMON_PDCLIENT_QUARANTINE_H_

#include "tikv/metapb.pb.h"

namespace flotilla {

bool IsQuarantined(const metapb::Peer& peer);
void SetQuarantined(metapb::Peer& peer, bool is_quarantined);

bool HasQuarantined(const metapb::Region& region);
// False if all voters are quarantined, because it is unknown which of them is right.
bool HasTrustedVoter(const metapb::Region& region);

}  // namespace flotilla

#endif  // FLOTILLA_COMMON_PDCLIENT_QUARANTINE_H_
