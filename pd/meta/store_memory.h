// Whether a store that starts still has the data that it stopped with: a data directory that is an
// older copy of itself has forgotten votes and entries that it acknowledged.
//
// PD records two values per store. The *generation* counts its starts: a store that lacks the last
// one is an older copy. The *position* is its last reported durable log position: a store that has
// not reached it is also an older copy, of the same generation.
//
// A start and what may interrupt it:
//  1. The store is of generation g, and so PD remembers it. It draws a nonce and makes it durable.
//     A crash here: the next start finds the nonce and resumes at step 2.
//  2. It sends PD (g, nonce). PD makes it g + 1 and remembers the nonce, if it is g itself. A crash
//     here, or an answer that is lost: the next attempt sends the same, and PD detects it by the
//     nonce.
//  3. It makes g + 1 durable, without a nonce. A crash before: as in 2, and then a start of its own
//     is begun at 1, as g + 1. So whatever was copied before the last start is refused: it says g
//     or less, PD remembers g + 2, and the nonce cannot be drawn again.
// A start that is refused changes nothing, here or there: the next attempt says the same and is
// refused again, however often it comes.
//
// A recovered PD may have outdated records. These have no nonce, and the store's next report
// replaces them unless it is older.
#ifndef FLOTILLA_PD_META_STORE_MEMORY_H_
#define FLOTILLA_PD_META_STORE_MEMORY_H_

#include <optional>

#include "flotilla/pd_meta.pb.h"

namespace flotilla::pd {

// PD's record after the start; nullopt: it is refused. `was_recovered`: PD was once recovered.
std::optional<registry::v1::StoreMemory> AfterStart(const registry::v1::StoreMemory& memory,
                                                    const meta::v1::RegisterStore& start,
                                                    bool was_recovered = false);

// PD's record after a running store reports a position.
registry::v1::StoreMemory AfterReport(const registry::v1::StoreMemory& memory,
                                      const meta::v1::SaveStorePosition& report,
                                      bool was_recovered = false);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_META_STORE_MEMORY_H_
