// GET /db/backup and POST /db/load: whole databases, as files or as SQL. Both block.
#ifndef FLOTILLA_CLIENT_WEB_SQL_TRANSFER_H_
#define FLOTILLA_CLIENT_WEB_SQL_TRANSFER_H_

#include "client/web/sql/service.h"

namespace flotilla::web::rqlite {

// After OK the call has its response, or will get it from the service.
absl::Status Backup(Service& service, const CallPtr& call, const std::string& database);
absl::Status Load(Service& service, const CallPtr& call, const std::string& database);

}  // namespace flotilla::web::rqlite

#endif  // FLOTILLA_CLIENT_WEB_SQL_TRANSFER_H_
