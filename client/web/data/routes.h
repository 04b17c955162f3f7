// The HTTP API for keys and values: docs/using/http_api.md, and openapi.json in this folder.
#ifndef FLOTILLA_CLIENT_WEB_DATA_ROUTES_H_
#define FLOTILLA_CLIENT_WEB_DATA_ROUTES_H_

#include "client/web/call.h"
#include "client/web/router.h"

namespace flotilla::web {

void AddDataRoutes(Router& router, const Services& services);

}  // namespace flotilla::web

#endif  // FLOTILLA_CLIENT_WEB_DATA_ROUTES_H_
