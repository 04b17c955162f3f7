// The name by which operators find the process that holds a lock or a GC barrier.
#ifndef FLOTILLA_CLIENT_SDK_PROCESS_LABEL_H_
#define FLOTILLA_CLIENT_SDK_PROCESS_LABEL_H_

#include <spdlog/fmt/fmt.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <string>

#include "absl/strings/ascii.h"

namespace flotilla::client {

// "myapp-pid4711@host", as one word that needs no quoting in a shell.
inline std::string ProcessLabel() {
  char host[HOST_NAME_MAX + 1] = {};
  const bool has_host = gethostname(host, HOST_NAME_MAX) == 0;
  std::string label = fmt::format("{:.64}-pid{}@{}", program_invocation_short_name, getpid(),
                                  has_host ? host : "unknown");
  const auto is_special = [](char c) {
    return !absl::ascii_isalnum(static_cast<unsigned char>(c)) && c != '.' && c != '-' && c != '@';
  };
  std::replace_if(label.begin(), label.end(), is_special, '_');
  return label;
}

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_PROCESS_LABEL_H_
