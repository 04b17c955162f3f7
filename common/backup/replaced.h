// The fence of a cluster whose standby was promoted. It is that of a standby of its successor, but
// has no writer. So every mirror can take it over, and it takes no mirror's fence over.
#ifndef FLOTILLA_COMMON_BACKUP_REPLACED_H_
#define FLOTILLA_COMMON_BACKUP_REPLACED_H_

#include "flotilla/backup.pb.h"

namespace flotilla::backup {

inline bool IsReplaced(const v1::Fence& fence) {
  return fence.phase() == v1::Fence::STANDBY && fence.writer() == 0;
}

inline constexpr char kRemedyOfReplaced[] =
    "use that cluster, and come back with `flotilla mirror --replace` from there; or open the keys "
    "as they are with `flotilla mirror --forget`";

}  // namespace flotilla::backup

#endif  // FLOTILLA_COMMON_BACKUP_REPLACED_H_
