// One query in the client. The rows of all pieces go into the table `mapped` of a temporary SQLite
// database, which spills to disk, and the reduce statement runs over it.
//
// Not thread-safe.
#ifndef FLOTILLA_CLIENT_QUERY_EXECUTION_H_
#define FLOTILLA_CLIENT_QUERY_EXECUTION_H_

#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "absl/status/statusor.h"
#include "client/query/plan.h"
#include "client/sdk/range/range_stream.h"
#include "common/sqlite/select_connection.h"
#include "flotilla/client/query.h"
#include "flotilla/query.pb.h"

namespace flotilla::query {

inline constexpr client::StoreMethod<v1::MapRequest, v1::MapResponse> kMapMethod(
    "flotilla.query.v1.Queries/Map");

using MapStream = client::RangeStream<&kMapMethod>;

class Execution {
 public:
  struct Options {
    // Called after each piece and during a long reduce. Its error ends the query.
    std::function<absl::Status(const client::QuerySummary&)> check = nullptr;
    // SQLite's VFS for the temporary files; null: the default.
    const char* vfs = nullptr;
    // 0: as many as a store allows.
    uint32_t piece_keys = 0;
  };

  // Checks both statements, with errors as in MakePlan. It sends no request yet.
  static absl::StatusOr<std::unique_ptr<Execution>> Open(const client::Query& query,
                                                         Options options);
  // Stops the map phase.
  ~Execution();

  // The map phase. It blocks.
  absl::Status Map(const client::RangeSource& source);
  // The same for callers that must not block: they pass what the stream returns to Add, until that
  // returns false. Both fail if the order of text would be applied to numbers.
  MapStream& BeginMap(const client::RangeSource& source);
  absl::StatusOr<bool> Add(const absl::StatusOr<MapStream::Item>& piece);

  // The reduce phase. True: row() has the next row.
  absl::StatusOr<bool> Next();
  sqlite3_stmt* row() const { return reduce_.get(); }

  const Plan& plan() const { return plan_; }
  const client::QuerySummary& summary() const { return summary_; }

 private:
  Execution() = default;

  absl::Status Prepare();
  absl::Status Insert(const v1::MapResponse& piece);
  absl::Status LookForNumbersAsText(const v1::MapResponse& piece);

  Options options_;
  Plan plan_;
  KeyRange range_;
  client::StreamOptions stream_options_;
  std::shared_ptr<MapStream> stream_;
  std::unique_ptr<sql::SelectConnection> connection_;
  sql::Statement insert_;
  sql::Statement reduce_;
  uint64_t mapped_rows_ = 0;
  // By the number of an ordered column: how many more of its texts look like numbers than not.
  std::map<size_t, int64_t> lead_of_numbers_;
  client::QuerySummary summary_;
};

}  // namespace flotilla::query

#endif  // FLOTILLA_CLIENT_QUERY_EXECUTION_H_
