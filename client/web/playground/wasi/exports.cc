// The functions of the WebAssembly module. Text crosses the boundary as C strings from malloc,
// which JavaScript frees.
#include <cstdio>
#include <cstdlib>
#include <cstring>

#include "client/web/playground/session.h"
#include "common/base/check.h"

// Replaces common/base/check.cc, which needs the logger and its threads.
void flotilla::base::FailCheck(const char* file, int line, std::string_view condition,
                               const std::string& message) {
  std::fprintf(stderr, "%s:%d: CHECK failed: %s %s\n", file, line, std::string(condition).c_str(),
               message.c_str());
  std::abort();
}

extern "C" flotilla::playground::Session* session_create() {
  return new flotilla::playground::Session();
}

extern "C" char* session_execute(flotilla::playground::Session* session, const char* command) {
  return strdup(session->Execute(command).c_str());
}
