// POST /import/raw and POST /import/txn: JSON Lines of any size.
#include <spdlog/fmt/fmt.h>

#include <deque>
#include <istream>
#include <memory>
#include <optional>
#include <streambuf>
#include <string>
#include <utility>

#include "client/toolkit/record_reader.h"
#include "client/toolkit/table.h"
#include "client/web/data/batch_run.h"
#include "client/web/data/handlers.h"
#include "common/base/bytes.h"
#include "common/base/status_macros.h"
#include "common/http/compression.h"
#include "common/pdclient/waiter.h"

namespace flotilla::web::data {
namespace {

// As in `kv load`: so much is checked before anything is written, so that most invalid files have
// no effect.
constexpr size_t kCheckedHeadBytes = 8 << 20;
constexpr size_t kChunkBytes = 1 << 20;
constexpr size_t kChunkRecords = 4096;
// Parsing and writing a line takes several times its size. So only one import at a time may have a
// longer line than this, and the others wait with theirs.
constexpr size_t kLongLineBytes = 2 << 20;
constexpr size_t kInflatedPieceBytes = 64 << 10;

// The request's body as a stream, inflated if it is compressed. The socket is read only on demand,
// which is the back-pressure.
class BodyBuffer final : public std::streambuf {
 public:
  BodyBuffer(Call* call, MemoryBudget& lines) : call_(call), share_(lines) {
    if (http::CodingOf(call->request()) == http::BodyCoding::kCompressed) inflater_.emplace();
  }

  // Not OK: the stream ended because the body is incomplete or damaged.
  const absl::Status& status() const { return status_; }
  // Whether the stream begins like a file that gzip has compressed.
  bool is_gzip() const { return head_ == "\x1f\x8b"; }
  bool has_long_line() const { return share_.bytes() > 0; }
  // Called when the record that was read last no longer needs a share.
  void EndLine() {
    line_bytes_ = 0;
    share_.Clear();
  }

 private:
  int_type underflow() override {
    if (is_at_end_) return traits_type::eof();
    absl::StatusOr<std::string> piece = NextPiece();
    status_ = piece.status();
    is_at_end_ = !piece.ok() || piece->empty();
    if (is_at_end_) return traits_type::eof();
    piece_ = *std::move(piece);
    head_.append(piece_, 0, 2 - head_.size());
    line_bytes_ += piece_.size();
    setg(piece_.data(), piece_.data(), piece_.data() + piece_.size());
    return traits_type::to_int_type(piece_.front());
  }

  // Empty at the end.
  absl::StatusOr<std::string> NextPiece() {
    if (line_bytes_ > kLongLineBytes && !has_long_line()) {
      RETURN_IF_ERROR(share_.AwaitSize(kMaxImportLineBytes, [this] { return call_->is_closed(); }));
    }
    if (!inflater_) return call_->ReadBodyAndWait();
    while (true) {
      ASSIGN_OR_RETURN(std::string piece, inflater_->Read(kInflatedPieceBytes));
      if (!piece.empty()) return piece;
      ASSIGN_OR_RETURN(compressed_, call_->ReadBodyAndWait());
      if (compressed_.empty()) break;
      inflater_->Feed(compressed_);
    }
    RETURN_IF_ERROR(inflater_->CheckComplete());
    return std::string();
  }

  Call* const call_;
  MemoryBudget::Share share_;
  std::optional<http::Inflater> inflater_;
  std::string compressed_;
  std::string piece_;
  std::string head_;
  // Read since EndLine.
  size_t line_bytes_ = 0;
  bool is_at_end_ = false;
  absl::Status status_;
};

// Records that are written together.
struct Chunk {
  Batch batch;
  size_t bytes = 0;
  uint64_t first_line = 0;
  uint64_t last_line = 0;
};

// Parses the next chunk while one is being written. With only one in flight, records of one key
// keep their order, and what was written is a prefix of the input.
class Importer {
 public:
  explicit Importer(const Request* request)
      : request_(request),
        body_(request->call.get(), *request->lines),
        stream_(&body_),
        reader_(toolkit::OpenRecords({.format = toolkit::RecordFormat::kJsonl,
                                      .refuses_other_members = true,
                                      .offers_encodings = false},
                                     stream_)) {}

  void Run() {
    const absl::Status input = ReadAll();
    if (input.ok() || !is_in_head()) WriteChunks(/*keep=*/0);
    AwaitWrite();
    if (!write_status_.ok()) {
      return Fail(write_status_, sent_.first_line,
                  fmt::format("lines {} to {}: {}", sent_.first_line, sent_.last_line,
                              FromAbsl(write_status_.message())));
    }
    if (!input.ok()) return Fail(input, reader_->line_number(), WithAdvice(input));
    request_->call->RespondJson(fmt::format("{{\"written\":{}}}\n", written_));
  }

 private:
  struct Sent {
    size_t records = 0;
    uint64_t first_line = 0;
    uint64_t last_line = 0;
  };

  bool is_in_head() const { return reader_->bytes_read() < kCheckedHeadBytes; }

  // Until the end, an invalid line, or a failed write.
  absl::Status ReadAll() {
    while (write_status_.ok()) {
      absl::StatusOr<std::optional<client::TimedPair>> record = reader_->Next();
      RETURN_IF_ERROR(body_.status());
      RETURN_IF_ERROR(record.status());
      if (!record->has_value()) break;
      if (const absl::Status valid = request_->keys.CheckPair(**record); !valid.ok()) {
        return reader_->Error(FromAbsl(valid.message()));
      }
      Add(**std::move(record));
      if (!is_in_head()) WriteChunks(/*keep=*/body_.has_long_line() ? 0 : 1);
      if (body_.has_long_line()) AwaitWrite();
      if (write_status_.ok()) body_.EndLine();
    }
    return absl::OkStatus();
  }

  // A large record is a chunk of its own, so a store's refusal of it names its line.
  void Add(client::TimedPair pair) {
    const size_t bytes = pair.key.size() + pair.value.size();
    if (chunks_.empty() || chunks_.back().bytes + bytes > kChunkBytes ||
        chunks_.back().batch.operations.size() == kChunkRecords) {
      chunks_.emplace_back().first_line = reader_->line_number();
    }
    Chunk& chunk = chunks_.back();
    chunk.batch.operations.push_back({Operation::Kind::kPut, std::move(pair)});
    chunk.bytes += bytes;
    chunk.last_line = reader_->line_number();
  }

  void WriteChunks(size_t keep) {
    for (; chunks_.size() > keep; chunks_.pop_front()) {
      AwaitWrite();
      if (!write_status_.ok()) return;
      Chunk& chunk = chunks_.front();
      sent_ = {chunk.batch.operations.size(), chunk.first_line, chunk.last_line};
      RunBatch(request_->call->keyspace(), request_->keys.space, *request_->values,
               std::move(chunk.batch), in_flight_.emplace().callback());
    }
  }

  void AwaitWrite() {
    if (!in_flight_) return;
    write_status_ = in_flight_->Wait().status();
    in_flight_.reset();
    if (!write_status_.ok()) return;
    written_ += sent_.records;
    next_line_ = sent_.last_line + 1;
  }

  std::string WithAdvice(const absl::Status& input) const {
    const std::string message(FromAbsl(input.message()));
    const bool is_joined =
        reader_->line_number() == 1 && message.find("expected end of input") != std::string::npos;
    if (body_.is_gzip()) return message + ", or send it with Content-Encoding: gzip";
    return is_joined ? message + " (curl -d drops line breaks: use --data-binary)" : message;
  }

  void Fail(const absl::Status& status, uint64_t line, const std::string& message) const {
    ApiError error = ToApiError(status);
    error.message = message;
    if (written_ > 0) {
      error.message += fmt::format("; written before line {}: {}", next_line_,
                                   toolkit::Counted(written_, "record"));
    } else if (!client::IsUndetermined(status)) {
      error.message += "; nothing was written";
    }
    error.details = {{"line", std::to_string(line)},
                     {"written", std::to_string(written_)},
                     {"next_line", std::to_string(next_line_)}};
    request_->call->Fail(error);
  }

  const Request* const request_;
  BodyBuffer body_;
  std::istream stream_;
  const std::unique_ptr<toolkit::RecordReader> reader_;
  // Not sent yet; the last one is being filled.
  std::deque<Chunk> chunks_;
  // The chunk that was sent last.
  Sent sent_;
  std::optional<pdclient::Waiter<Outcome>> in_flight_;
  absl::Status write_status_;
  uint64_t written_ = 0;
  uint64_t next_line_ = 1;
};

}  // namespace

absl::Status ImportRecords(const Request& request) {
  RETURN_IF_ERROR(ParseArguments(request.call->query(), {}).status());
  Importer(&request).Run();
  return absl::OkStatus();
}

}  // namespace flotilla::web::data
