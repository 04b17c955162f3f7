// What the page shows of a simulation. client/web/assets/playground/engine.js has the same fields
// as JSDoc types.
#ifndef FLOTILLA_CLIENT_WEB_PLAYGROUND_STATE_JSON_H_
#define FLOTILLA_CLIENT_WEB_PLAYGROUND_STATE_JSON_H_

#include <string>

#include "client/web/playground/simulation.h"

namespace flotilla::playground {

// Contains only the end of a long log, so that its size is bounded.
std::string StateJson(const Simulation& simulation);

}  // namespace flotilla::playground

#endif  // FLOTILLA_CLIENT_WEB_PLAYGROUND_STATE_JSON_H_
