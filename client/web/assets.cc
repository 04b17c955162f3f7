#include "client/web/assets.h"

#include <utility>

#include "absl/strings/escaping.h"
#include "common/http/compression.h"
#include "common/tls/secret.h"

namespace flotilla::web {
namespace {

constexpr size_t kEtagBytes = 12;

const char* ContentTypeOf(std::string_view path) {
  constexpr std::pair<std::string_view, const char*> kTypes[] = {
      {".html", "text/html; charset=utf-8"},
      {".css", "text/css; charset=utf-8"},
      {".js", "text/javascript; charset=utf-8"},
      {".mjs", "text/javascript; charset=utf-8"},
      {".json", "application/json"},
      {".svg", "image/svg+xml"},
      {".png", "image/png"},
      {".ico", "image/x-icon"},
      {".txt", "text/plain; charset=utf-8"},
      {".wasm", "application/wasm"}};
  for (const auto& [suffix, type] : kTypes) {
    if (path.ends_with(suffix)) return type;
  }
  return "application/octet-stream";
}

}  // namespace

Assets::Assets(const std::vector<EmbeddedFile>& files) {
  for (const EmbeddedFile& file : files) {
    files_.emplace("/" + std::string(file.path), File{file.content});
  }
}

std::optional<http::Response> Assets::Get(const http::Message& request) {
  std::string path(request.RawPath());
  MutexLock lock(mutex_);
  if (files_.contains(path + "/index.html")) {
    // Relative, because a proxy may have removed a prefix.
    const std::string location = path.substr(path.rfind('/') + 1) + "/";
    return http::Response{308, "", "", {{"Location", location}}};
  }
  if (path.ends_with('/')) path += "index.html";
  const auto found = files_.find(path);
  if (found == files_.end()) return std::nullopt;
  File& file = found->second;
  if (file.etag.empty()) {
    file.etag = '"' + absl::BytesToHexString(tls::Sha256(file.content).substr(0, kEtagBytes)) + '"';
  }
  // Weak, because the compressed form has the same tag.
  http::Response response{
      200, "", ContentTypeOf(path), {{"ETag", "W/" + file.etag}, {"Vary", "Accept-Encoding"}}};
  if (request.Header("if-none-match").value_or("").find(file.etag) != std::string_view::npos) {
    response.status = 304;
    return response;
  }
  const bool takes_gzip = http::TakesGzip(request);
  if (takes_gzip && file.gzipped.empty()) {
    file.gzipped = http::Deflater(http::Deflater::Goal::kSize).Finish(file.content);
  }
  if (takes_gzip && file.gzipped.size() < file.content.size()) {
    response.headers.emplace_back("Content-Encoding", "gzip");
    response.body = file.gzipped;
  } else {
    response.body = file.content;
  }
  return response;
}

}  // namespace flotilla::web
