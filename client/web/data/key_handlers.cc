// GET, PUT and DELETE of one key.
#include <spdlog/fmt/fmt.h>

#include <chrono>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <utility>

#include "client/sdk/txn/revisions.h"
#include "client/toolkit/record_reader.h"
#include "client/web/data/batch_run.h"
#include "client/web/data/etag.h"
#include "client/web/data/handlers.h"
#include "common/base/status_macros.h"
#include "common/errors/errors.h"
#include "flotilla/client/txn_client.h"

namespace flotilla::web::data {
namespace {

using Value = client::RawClient::Value;

// Each failed attempt means that another write of the key succeeded.
constexpr int kMaxSwapAttempts = 100;

struct KeyRequest {
  Arguments arguments;
  std::string key;
  Preconditions preconditions;
  // Of the value that was found, if the key is transactional.
  uint64_t revision = 0;
};

absl::StatusOr<KeyRequest> ParseKeyRequest(const Request& request,
                                           std::initializer_list<std::string_view> known) {
  const Call& call = *request.call;
  if (call.Parameter("key").empty()) {
    return absl::InvalidArgumentError("the key is empty; to scan, omit the path's last slash");
  }
  const http::Message& message = call.request();
  const bool writes = message.method == "PUT" || message.method == "DELETE";
  // The ? may be the end of a key that was not encoded, so the path would name another key.
  if (writes && call.query().empty() && message.target.find('?') != std::string::npos) {
    return absl::InvalidArgumentError(
        "the URL has a ? without parameters: remove it, or write it as %3F if it is part of the "
        "key");
  }
  KeyRequest parsed;
  ASSIGN_OR_RETURN(parsed.arguments, ParseArguments(call.query(), known));
  absl::StatusOr<std::string> key =
      toolkit::FromField(call.Parameter("key"), parsed.arguments.form);
  if (!key.ok()) return InvalidAt("the key", key.status());
  parsed.key = *std::move(key);
  RETURN_IF_ERROR(request.keys.CheckKey(parsed.key));
  ASSIGN_OR_RETURN(parsed.preconditions, PreconditionsOf(call.request()));
  return parsed;
}

void AddETag(http::Response& response, std::string_view value) {
  response.headers.emplace_back("ETag", '"' + ETagOf(value) + '"');
}

void AddRevision(http::Response& response, uint64_t revision) {
  if (revision != 0) response.headers.emplace_back("Flotilla-Revision", std::to_string(revision));
}

// REQUIRES: the preconditions do not hold for `value`, which is null if the key does not exist.
void FailPreconditions(Call& call, const Preconditions& preconditions, const std::string* value) {
  const bool is_if_match = preconditions.Evaluate(value) == Preconditions::Result::kIfMatchFails;
  std::string message =
      fmt::format("{} does not hold: the key {}", is_if_match ? "If-Match" : "If-None-Match",
                  value == nullptr ? "does not exist" : "exists, with the ETag " + ETagOf(*value));
  if (is_if_match && value != nullptr && preconditions.if_match->HasWeakTag()) {
    message += "; weak tags never match: if a proxy has added W/, remove it";
  }
  http::Response response = ToApiError(412, message).ToResponse();
  if (value != nullptr) AddETag(response, *value);
  call.Respond(response);
}

void FailMissing(Call& call, const KeyRequest& get) {
  ApiError error = ToApiError(absl::NotFoundError("the key does not exist"));
  toolkit::Json key = toolkit::Json::object();
  toolkit::AddBytes(key, "key", get.key, get.arguments.form);
  error.details.emplace_back(key.begin().key(), toolkit::DumpJson(key.front()));
  call.Fail(error);
}

void RespondRecord(const Request& request, client::TimedPair pair, toolkit::ByteForm form,
                   uint64_t revision) {
  const size_t bytes = pair.value.size();
  auto respond = [call = request.call, pair = std::move(pair), form, revision] {
    toolkit::Json json = toolkit::RecordToJson(pair, form);
    json["etag"] = ETagOf(pair.value);
    if (revision != 0) json["revision"] = std::to_string(revision);
    http::Response response{.body = toolkit::DumpJson(std::move(json)) + '\n'};
    AddETag(response, pair.value);
    AddRevision(response, revision);
    call->Respond(response);
  };
  const absl::Status status = request.json_thread->TryRun(bytes, std::move(respond));
  if (!status.ok()) request.call->Fail(status);
}

void RespondValue(const Request& request, const KeyRequest& get, std::string value,
                  uint64_t ttl_seconds = 0) {
  const Preconditions::Result result = get.preconditions.Evaluate(&value);
  if (result == Preconditions::Result::kIfMatchFails) {
    return FailPreconditions(*request.call, get.preconditions, &value);
  }
  const bool is_modified = result == Preconditions::Result::kHold;
  if (is_modified && get.arguments.as_json) {
    return RespondRecord(request, {get.key, std::move(value), ttl_seconds}, get.arguments.form,
                         get.revision);
  }
  http::Response response{
      .status = is_modified ? 200 : 304, .body = "", .content_type = "application/octet-stream"};
  AddETag(response, value);
  AddRevision(response, get.revision);
  if (is_modified) response.body = std::move(value);
  request.call->Respond(response);
}

// Only a scan returns a value together with its TTL.
void GetRawRecord(const Request& request, KeyRequest get) {
  client::Range range{get.key, get.key + '\0'};
  auto done = [request, get = std::move(get)](absl::StatusOr<client::TimedPairs> rows) {
    if (!rows.ok()) return request.call->Fail(rows.status());
    if (rows->empty()) return FailMissing(*request.call, get);
    RespondValue(request, get, std::move(rows->front().value), rows->front().ttl_seconds);
  };
  request.call->keyspace().data_sets->ScanTimedAsync(std::move(range), {.limit = 1},
                                                     std::move(done));
}

void GetTxnKey(const Request& request, KeyRequest get) {
  const std::vector<std::string> keys = {get.key};
  auto done = [request,
               get = std::move(get)](absl::StatusOr<client::txn::RevisedPairs> read) mutable {
    if (!read.ok()) return request.call->Fail(read.status());
    if (read->pairs.empty()) return FailMissing(*request.call, get);
    get.revision = read->revisions[get.key];
    RespondValue(request, get, std::move(read->pairs.front().value));
  };
  client::txn::ReadRevised(**request.call->keyspace().transactions, client::txn::kMaxTimestamp,
                           keys, std::move(done));
}

// The response to `write` if it succeeds.
http::Response WrittenResponse(const Operation& write) {
  http::Response response{.status = 204, .body = ""};
  if (write.kind == Operation::Kind::kPut) AddETag(response, write.pair.value);
  return response;
}

client::WriteOptions OptionsOf(const Operation& write) {
  return {.ttl = std::chrono::seconds(write.pair.ttl_seconds)};
}

void WriteRawKey(const CallPtr& call, Operation write) {
  auto done = [call, response = WrittenResponse(write)](const absl::Status& status) {
    if (!status.ok()) return call->Fail(status);
    call->Respond(response);
  };
  client::RawClient& raw = *call->keyspace().raw;
  if (write.kind == Operation::Kind::kDelete) {
    return raw.DeleteAsync(std::move(write.pair.key), {}, std::move(done));
  }
  const client::WriteOptions options = OptionsOf(write);
  raw.PutAsync(std::move(write.pair.key), std::move(write.pair.value), options, std::move(done));
}

// A conditional write of a raw key. Stores compare values, not tags: it evaluates the preconditions
// on the current value, and swaps only if the key still has that value.
class ConditionalWrite : public std::enable_shared_from_this<ConditionalWrite> {
 public:
  ConditionalWrite(CallPtr call, Preconditions preconditions, Operation write)
      : call_(std::move(call)),
        preconditions_(std::move(preconditions)),
        write_(std::move(write)) {}

  void Start() {
    // A key that is to be created needs no read: a swap that fails returns the value.
    if (is_put() && preconditions_.Evaluate(nullptr) == Preconditions::Result::kHold) {
      return Attempt(std::nullopt);
    }
    call_->keyspace().raw->GetAsync(write_.pair.key, {},
                                    [self = shared_from_this()](absl::StatusOr<Value> value) {
                                      if (!value.ok()) return self->call_->Fail(value.status());
                                      self->Attempt(*std::move(value));
                                    });
  }

 private:
  bool is_put() const { return write_.kind == Operation::Kind::kPut; }

  void FailSwap(const absl::Status& status) {
    ApiError error = ToApiError(status);
    if (errors::Is(status, errors::kRaftEntryTooLarge)) {
      error.message += "; a conditional put of a raw key counts the old and the new value together";
    }
    call_->Fail(error);
  }

  void Attempt(Value current) {
    const std::string* const value = current ? &*current : nullptr;
    if (preconditions_.Evaluate(value) != Preconditions::Result::kHold) {
      return FailPreconditions(*call_, preconditions_, value);
    }
    if (!is_put() && !current) return call_->Respond(WrittenResponse(write_));
    if (++attempts_ > kMaxSwapAttempts) {
      return call_->Fail(absl::AbortedError(fmt::format(
          "other clients changed the key during each of {} attempts; nothing was written",
          kMaxSwapAttempts)));
    }
    auto done = [self = shared_from_this()](absl::StatusOr<client::CasResult> result) {
      if (!result.ok()) return self->FailSwap(result.status());
      if (!result->swapped) return self->Attempt(std::move(result->previous));
      self->call_->Respond(WrittenResponse(self->write_));
    };
    const Keyspace& keyspace = call_->keyspace();
    if (is_put()) {
      keyspace.raw->CompareAndSwapAsync(write_.pair.key, std::move(current), write_.pair.value,
                                        OptionsOf(write_), std::move(done));
    } else {
      keyspace.raw->CompareAndDeleteAsync(write_.pair.key, *std::move(current), {},
                                          std::move(done));
    }
  }

  const CallPtr call_;
  const Preconditions preconditions_;
  const Operation write_;
  int attempts_ = 0;
};

void WriteTxnKey(const Request& request, Preconditions preconditions, Operation write) {
  Batch batch;
  if (!preconditions.empty())
    batch.conditions.push_back({write.pair.key, std::move(preconditions)});
  batch.operations.push_back(std::move(write));
  auto done = [call = request.call](absl::StatusOr<Outcome> run) {
    if (!run.ok()) return call->Fail(run.status());
    if (run->is_applied) {
      http::Response response = WrittenResponse(run->batch.operations.front());
      AddRevision(response, run->timestamp);
      return call->Respond(response);
    }
    const Condition& condition = run->batch.conditions.front();
    FailPreconditions(*call, condition.tags, ValueIn(run->values, condition.key));
  };
  RunBatch(request.call->keyspace(), Space::kTxn, *request.values, std::move(batch),
           std::move(done));
}

void WriteKey(const Request& request, Preconditions preconditions, Operation write) {
  if (request.keys.space == Space::kTxn) {
    return WriteTxnKey(request, std::move(preconditions), std::move(write));
  }
  if (preconditions.empty()) return WriteRawKey(request.call, std::move(write));
  std::make_shared<ConditionalWrite>(request.call, std::move(preconditions), std::move(write))
      ->Start();
}

}  // namespace

absl::Status GetKey(const Request& request) {
  ASSIGN_OR_RETURN(KeyRequest get, ParseKeyRequest(request, {"hex", "format"}));
  if (request.keys.space == Space::kTxn || get.arguments.as_json) {
    (request.keys.space == Space::kTxn ? GetTxnKey : GetRawRecord)(request, std::move(get));
    return absl::OkStatus();
  }
  std::string key = get.key;
  auto done = [request, get = std::move(get)](absl::StatusOr<Value> value) {
    if (!value.ok()) return request.call->Fail(value.status());
    if (!value->has_value()) return FailMissing(*request.call, get);
    RespondValue(request, get, **std::move(value));
  };
  request.call->keyspace().raw->GetAsync(std::move(key), {}, std::move(done));
  return absl::OkStatus();
}

absl::Status PutKey(const Request& request) {
  ASSIGN_OR_RETURN(KeyRequest put, ParseKeyRequest(request, {"hex", "ttl"}));
  Operation write{Operation::Kind::kPut,
                  {std::move(put.key), request.call->TakeBody(), put.arguments.ttl_seconds}};
  RETURN_IF_ERROR(request.keys.CheckPair(write.pair));
  WriteKey(request, std::move(put.preconditions), std::move(write));
  return absl::OkStatus();
}

absl::Status DeleteKey(const Request& request) {
  ASSIGN_OR_RETURN(KeyRequest parsed, ParseKeyRequest(request, {"hex"}));
  WriteKey(request, std::move(parsed.preconditions),
           {Operation::Kind::kDelete, {std::move(parsed.key), ""}});
  return absl::OkStatus();
}

}  // namespace flotilla::web::data
