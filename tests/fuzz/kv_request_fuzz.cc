// Every request of the key-value protocol, alone and in BatchCommands, on a region in memory.
// Each is answered exactly once, whatever it says.
#include <cstdint>
#include <string>
#include <tuple>
#include <vector>

#include "client/sdk/store_commands.h"
#include "common/base/check.h"
#include "flotilla/batch_frame.pb.h"
#include "store/coprocessor/coprocessor_api.h"
#include "store/service/batch_stream.h"
#include "tests/fuzz/fuzz_input.h"
#include "tests/fuzz/fuzz_target.h"
#include "tests/fuzz/seed_messages.h"
#include "tests/store/kv/direct_txns.h"
#include "tikv/tikvpb.pb.h"

namespace flotilla::fuzz {
namespace {

using store::ApiVersion;
using store::DirectRegion;
using store::DirectTxns;
using store::KvApi;
using store::TxnApi;

constexpr int kMaxRequests = 32;

// One unary call. `as_is`: with the input's own context, else with that of a client that knows the
// region.
using Handler = void (*)(DirectTxns& store, std::string_view wire, bool as_is);

template <auto method>
struct Unary;
template <typename Api, typename Request, typename Response, typename Finish,
          void (Api::*method)(const Request&, Response*, Finish)>
struct Unary<method> {
  static void Call(DirectTxns& store, std::string_view wire, bool as_is) {
    Request request;
    if (!request.ParseFromArray(wire.data(), static_cast<int>(wire.size()))) return;
    if constexpr (requires { request.context(); }) {
      if (!as_is) store.region->FillContext(request.mutable_context());
    }
    Response response;
    int answers = 0;
    Api* const api = std::get<Api*>(std::tuple(store.region->api, &store.api));
    (api->*method)(
        request, &response,
        store.region->Examined(request, &response, [&answers](absl::Status) { ++answers; }));
    store.Drain();
    CHECK_EQ(answers, 1) << request.DebugString();
    response.SerializeAsString();
  }
  static std::string Seed(const std::string& key) {
    Request request;
    FillMessage(request, key, 2);
    return request.SerializeAsString();
  }
};

class NoStream final : public rpc::StreamControl {
 public:
  void Wake() override {}
  void Close(absl::Status) override { ++closes; }
  std::string peer() const override { return "fuzz"; }

  int closes = 0;
};

// A message of the stream; its commands bring their own contexts.
void CallBatch(DirectTxns& store, std::string_view wire, bool as_is) {
  DirectRegion& region = *store.region;
  batch::v1::BatchCommandsFrame frame;  // As it is, a command may be anything.
  if (as_is) {
    if (!frame.ParseFromArray(wire.data(), static_cast<int>(wire.size()))) return;
  } else {
    tikvpb::BatchCommandsRequest request;
    if (!request.ParseFromArray(wire.data(), static_cast<int>(wire.size()))) return;
    for (auto& command : *request.mutable_requests()) {
      if (command.has_rawget()) region.FillContext(command.mutable_rawget()->mutable_context());
      if (command.has_rawput()) region.FillContext(command.mutable_rawput()->mutable_context());
      if (command.has_rawscan()) region.FillContext(command.mutable_rawscan()->mutable_context());
    }
    CHECK(frame.ParseFromString(request.SerializeAsString()));
  }
  const bool fits = frame.requests_size() == frame.request_ids_size();
  const int sent = fits ? frame.requests_size() : 1;
  const auto control = std::make_shared<NoStream>();
  const auto stream = store::BatchStream::AcceptorFor(&region.parts->entrance)(control);
  stream->OnIncoming(&frame);
  store.Drain();
  int answered = 0;
  for (batch::v1::BatchAnswersFrame response; stream->FillNext(&response); response.Clear()) {
    CHECK_EQ(response.responses_size(), response.request_ids_size());
    answered += response.responses_size();
  }
  // Each request, or a malformed message as a whole, gets a response or ends the stream.
  CHECK(control->closes > 0 || !stream->HasOutstanding());
  CHECK_EQ(answered + control->closes, sent);
  stream->OnClosed(absl::OkStatus());
}

std::string BatchSeed(const std::string& key) {
  tikvpb::BatchCommandsRequest request;
  for (uint64_t id = 1; id < 4; ++id) {
    request.add_request_ids(id);
    request.add_requests();
  }
  FillMessage(*request.mutable_requests(0)->mutable_rawget(), key, 2);
  FillMessage(*request.mutable_requests(1)->mutable_rawput(), key, 2);
  FillMessage(*request.mutable_requests(2)->mutable_rawscan(), key, 2);
  return request.SerializeAsString();
}

struct Call {
  Handler handler;
  std::string (*seed)(const std::string& key);
};
template <auto method>
constexpr Call CallOf() {
  return {&Unary<method>::Call, &Unary<method>::Seed};
}

#define FLOTILLA_CALL(NAME, ...) CallOf<&KvApi::NAME>(),
#define FLOTILLA_TXN_CALL(NAME, ...) CallOf<&TxnApi::NAME>(),
constexpr Call kCalls[] = {{&CallBatch, &BatchSeed},
                           FLOTILLA_RAW_COMMANDS(FLOTILLA_CALL)
                               FLOTILLA_TXN_COMMANDS(FLOTILLA_TXN_CALL)};
#undef FLOTILLA_TXN_CALL
#undef FLOTILLA_CALL

class KvRequestTarget final : public FuzzTarget {
 public:
  // First the API version; then requests: which one, its length, its bytes.
  void Run(std::string_view input) override {
    FuzzInput in(input);
    DirectRegion region(in.Bool() ? ApiVersion::kV2 : ApiVersion::kV1);
    DirectTxns store(&region);
    store::CoprocessorApi coprocessor(region.dependencies, region.limits, &store.api,
                                      &region.metrics);
    coprocessor.AddMethods(region.parts->entrance.methods());
    for (int i = 0; i < kMaxRequests && !in.empty(); ++i) {
      const uint8_t which = in.Byte();
      const bool as_is = (which & 0x80) != 0;
      kCalls[(which & 0x7f) % std::size(kCalls)].handler(store, in.Piece(), as_is);
    }
  }

  std::vector<std::string> Seeds() const override {
    std::vector<std::string> seeds;
    const std::string keys[] = {"k", std::string("r\0\0\1k", 5), std::string("x\0\0\1k", 5)};
    for (const std::string& key : keys) {
      const std::string first(1, static_cast<char>(key.size() > 1));
      std::string all = first;
      for (size_t i = 0; i < std::size(kCalls); ++i) {
        const std::string call =
            std::string(1, static_cast<char>(i)) + AsPiece(kCalls[i].seed(key));
        seeds.push_back(first + call);
        all += call;
      }
      seeds.push_back(all);
    }
    return seeds;
  }
};

}  // namespace

std::unique_ptr<FuzzTarget> MakeKvRequestTarget() { return std::make_unique<KvRequestTarget>(); }

}  // namespace flotilla::fuzz
