#include "store/service/unsupported.h"

#include <google/protobuf/unknown_field_set.h>

#include <algorithm>

#include "common/base/bytes.h"
#include "common/errors/errors.h"
#include "store/request/api_reply.h"
#include "tikv/tikv_extra.pb.h"

namespace flotilla::store {
namespace {

template <typename Refusal>
std::unique_ptr<google::protobuf::Message> MakeRefusal(const std::string& error) {
  auto refusal = std::make_unique<Refusal>();
  SetFault(error, refusal.get());
  return refusal;
}

std::unique_ptr<google::protobuf::Message> Acknowledge(const std::string& /*error*/) {
  return std::make_unique<tikvextra::Acknowledgement>();
}

constexpr auto kAsText = &MakeRefusal<tikvextra::TextRefusal>;
constexpr auto kAsKeyError = &MakeRefusal<tikvextra::KeyRefusal>;
constexpr auto kAsOtherError = &MakeRefusal<tikvextra::CoprocessorRefusal>;
constexpr auto kAsRegionError = &MakeRefusal<tikvextra::RegionRefusal>;
constexpr auto kAsStoreError = &MakeRefusal<tikvextra::StoreRefusal>;

constexpr std::string_view kNoPipelining =
    "pipelined transactions are not supported; use an ordinary transaction";
constexpr std::string_view kNoFlashback =
    "flashback is not supported; read at the old timestamp and write the values back";
constexpr std::string_view kNoPhysicalScan =
    "physical lock scans and their observers are not supported; use KvScanLock";

constexpr UnsupportedCommand kUnsupported[] = {
    {"KvImport", 5, kAsText, "imports are not supported; use transactions"},
    {"KvGC", 11, kAsKeyError,
     "collecting one region on request is not supported; stores collect up to the GC safe point "
     "in PD, which UpdateGCSafePoint advances"},
    {"CoprocessorStream", 0, kAsOtherError,
     "streams of coprocessor responses are not supported; use Coprocessor with paging"},
    {"RawCoprocessor", 34, kAsText, "coprocessor plug-ins are not supported; use scans"},
    {"KvFlashbackToVersion", 35, kAsText, kNoFlashback},
    {"KvPrepareFlashbackToVersion", 36, kAsText, kNoFlashback},
    {"KvFlush", 37, kAsKeyError, kNoPipelining},
    {"KvBufferBatchGet", 38, kAsKeyError, kNoPipelining},
    {"BroadcastTxnStatus", 40, &Acknowledge, ""},
    {"ReadIndex", 0, kAsRegionError,
     "read indexes for clients are not supported; use replica_read"},
    {"GetLockWaitHistory", 0, kAsText,
     "past lock waits are not kept; GetLockWaitInfo and `flotilla lock list` have the present "
     "ones"},
    {"RegisterLockObserver", 0, kAsStoreError, kNoPhysicalScan},
    {"CheckLockObserver", 0, kAsStoreError, kNoPhysicalScan},
    {"RemoveLockObserver", 0, kAsStoreError, kNoPhysicalScan},
    {"PhysicalScanLock", 0, kAsStoreError, kNoPhysicalScan},
};

std::unique_ptr<google::protobuf::Message> RefusalOfField(int number) {
  const auto* const known =
      std::ranges::find(kUnsupported, number, &UnsupportedCommand::batch_field);
  if (known != std::end(kUnsupported)) return known->Response();
  // Nearly all responses of the protocol begin with a region error.
  return kAsRegionError(
      errors::kUnsupported.Text("command ", number, " of the batch stream is not supported"));
}

class FixedAnswer final : public rpc::UnaryHandler {
 public:
  explicit FixedAnswer(std::unique_ptr<Message> response, absl::Status status = absl::OkStatus())
      : response_(std::move(response)), status_(std::move(status)) {}

  std::unique_ptr<Message> NewRequest() const override {
    return std::make_unique<tikvextra::Request>();
  }
  std::unique_ptr<Message> NewResponse() const override {
    return std::unique_ptr<Message>(response_->New());
  }
  void Handle(Message&, Message* response, env::Duration, rpc::Admitted call) override {
    response->CopyFrom(*response_);
    std::move(call.done)(status_);
  }

 private:
  const std::unique_ptr<Message> response_;
  const absl::Status status_;
};

}  // namespace

void BindUnsupported(rpc::MethodBinder& binder) {
  for (const UnsupportedCommand& command : kUnsupported) {
    binder.AddUnary({"tikvpb.Tikv/" + std::string(command.method), auth::kClients},
                    std::make_unique<FixedAnswer>(command.Response()));
  }
  const absl::Status no_br = errors::kUnsupported.Status(
      "BR does not work with Flotilla: use `flotilla backup` and `flotilla restore`, or Dumpling "
      "and Lightning");
  auto refusal = std::make_unique<tikvextra::BackupRefusal>();
  refusal->mutable_error()->set_msg(std::string(no_br.message()));
  binder.AddUnary({"backup.Backup/backup", auth::kAdmins},
                  std::make_unique<FixedAnswer>(std::move(refusal)));
  for (const std::string method : {"SetDownloadSpeedLimit", "Download", "Apply"}) {
    binder.AddUnary(
        {"import_sstpb.ImportSST/" + method, auth::kClients},
        std::make_unique<FixedAnswer>(std::make_unique<tikvextra::Acknowledgement>(), no_br));
  }
}

std::unique_ptr<google::protobuf::Message> UnsupportedCommand::Response() const {
  return make_response(errors::kUnsupported.Text(ToAbsl(method), ": ", ToAbsl(reason)));
}

std::span<const UnsupportedCommand> UnsupportedCommands() { return kUnsupported; }

void RefuseUndeclared(const tikvpb::BatchCommandsRequest::Request& request,
                      tikvpb::BatchCommandsResponse::Response* response) {
  const auto& fields = request.GetReflection()->GetUnknownFields(request);
  // If several members of a oneof are set, the last one counts.
  for (int i = fields.field_count() - 1; i >= 0; --i) {
    if (fields.field(i).type() != google::protobuf::UnknownField::TYPE_LENGTH_DELIMITED) continue;
    const int number = fields.field(i).number();
    response->GetReflection()->MutableUnknownFields(response)->AddLengthDelimited(
        number, RefusalOfField(number)->SerializeAsString());
    return;
  }
}

}  // namespace flotilla::store
