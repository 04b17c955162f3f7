// The files of the page, which the build embeds in the program (CMakeLists.txt).
#ifndef FLOTILLA_CLIENT_WEB_ASSETS_H_
#define FLOTILLA_CLIENT_WEB_ASSETS_H_

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/mutex.h"

namespace flotilla::http {
struct Message;
struct Response;
}  // namespace flotilla::http

namespace flotilla::web {

struct EmbeddedFile {
  // Relative to client/web/assets.
  std::string_view path;
  std::string_view content;
};

// Generated.
std::vector<EmbeddedFile> EmbeddedFiles();

// Thread-safe.
class Assets {
 public:
  // The contents must outlive it.
  explicit Assets(const std::vector<EmbeddedFile>& files);

  // The response to a GET of the request's path; nothing: there is no such file. A folder stands
  // for its index.html.
  std::optional<http::Response> Get(const http::Message& request);

 private:
  // Tag and compressed form are computed when they are first needed.
  struct File {
    std::string_view content;
    std::string etag = {};
    std::string gzipped = {};
  };

  Mutex mutex_;
  std::map<std::string, File, std::less<>> files_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::web

#endif  // FLOTILLA_CLIENT_WEB_ASSETS_H_
