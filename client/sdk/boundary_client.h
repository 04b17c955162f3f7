// What the compiled sides of flotilla/client/internal/*boundary.h share.
#ifndef FLOTILLA_CLIENT_SDK_BOUNDARY_CLIENT_H_
#define FLOTILLA_CLIENT_SDK_BOUNDARY_CLIENT_H_

#include <memory>
#include <span>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "client/sdk/call_guard.h"
#include "client/sdk/cluster_connection.h"
#include "flotilla/client/internal/connection_boundary.h"
#include "flotilla/client/raw_client.h"

namespace flotilla::client::boundary {

// What an application's handle of the client points to.
struct Client {
  // It is null if another handle owns the connection, and in tests, which have none.
  std::shared_ptr<CallGuard> guard;
  // It is null for a connection without a keyspace.
  RawClient* raw;
};

// The answer refers to the status's message.
Answer AnswerOf(const absl::Status& status);
// Calls the application back.
void Report(const absl::Status& status, Done done, void* context);

// A call of AdminClient, while it is served.
class AdminCall {
 public:
  // Checks the call, and reports what `serve` returns.
  static void Run(Client* client, const AdminRequest* request, void* context,
                  absl::FunctionRef<absl::Status(const AdminCall&)> serve);

  std::string text(size_t i) const { return internal::Copy(request.fields.texts[i]); }
  std::span<const uint64_t> numbers() const {
    return {request.fields.numbers, request.fields.number_count};
  }
  void AddRow(const std::vector<std::string>& texts, const std::vector<uint64_t>& numbers) const;

  ClusterConnection& connection;
  const AdminRequest& request;
  void* context;
};

}  // namespace flotilla::client::boundary

#endif  // FLOTILLA_CLIENT_SDK_BOUNDARY_CLIENT_H_
