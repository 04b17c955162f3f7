// Generated from the methods that stores and PD serve: a user who owns one keyspace calls each of
// them, with a key of another keyspace in each field in turn. Each field of a store's responses
// gets such a key too.
#include <algorithm>
#include <array>
#include <set>
#include <string_view>
#include <vector>

#include "absl/strings/match.h"
#include "common/base/coding.h"
#include "flotilla/batch_frame.pb.h"
#include "store/service/unsupported.h"
#include "tests/sim/users/users_cluster.h"

namespace flotilla::sim {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using ::testing::HasSubstr;
using ::testing::Not;

// With the prefix it fills one group of the memcomparable form, so a search finds it there too.
constexpr char kSecret[] = "QZQZ";

// Any other field of bytes counts as a key, so a new one must be checked or be listed here.
constexpr std::array<std::string_view, 8> kWithoutKeys = {
    "context", "value", "previous_value", "data", "sql",
    // Handlers ignore these in requests, or use them only within the request's range.
    "error", "bookmark", "key_range"};

// A new method of a store needs a rule for its keys, or a line here.
constexpr std::array<std::string_view, 13> kNotForUsers = {"backup.Backup/",
                                                           "flotilla.backup.v1.Backups/ChangeFence",
                                                           "flotilla.backup.v1.Backups/Import",
                                                           "flotilla.recovery.v1.",
                                                           "flotilla.repair.v1.",
                                                           "flotilla.snapshot.v1.",
                                                           "flotilla.tombstone.v1.Tombstones/",
                                                           "flotilla.txn.v1.TxnPeers/",
                                                           "import_sstpb.ImportSST/",
                                                           "tikvpb.Tikv/GetLockWaitInfo",
                                                           "tikvpb.Tikv/MvccGetByStartTs",
                                                           "flotilla.raft.v1.",
                                                           "flotilla.inspection.v1."};

// UserGuard must remove the keys of others from any other field of bytes in a response.
const std::set<std::string_view> kNotScreened = {
    // These have the keys that the request names, or what is stored under them.
    "coprocessor.Response.data", "coprocessor.Response.range",
    "flotilla.backup.v1.ExportResponse.resume_key", "flotilla.backup.v1.ExportResponse.rows",
    "flotilla.dataset.v1.ScanResponse.kvs", "flotilla.feed.v1.ReadResponse.bookmark",
    "flotilla.feed.v1.ReadResponse.events", "flotilla.feed.v1.ReadResponse.resume_key",
    "flotilla.group.v1.Value.value", "flotilla.query.v1.MapResponse.not_json_key",
    "flotilla.query.v1.MapResponse.quoted_number_paths", "flotilla.query.v1.MapResponse.resume_key",
    "flotilla.query.v1.MapResponse.values", "flotilla.txn.v1.ListWaitersResponse.waiters",
    "kvrpcpb.AlreadyExist.key", "kvrpcpb.AssertionFailed.key", "kvrpcpb.CommitTsExpired.key",
    "kvrpcpb.Deadlock.lock_key", "kvrpcpb.GetResponse.value", "kvrpcpb.KvPair.key",
    "kvrpcpb.KvPair.value", "kvrpcpb.LockInfo.key", "kvrpcpb.MvccInfo.values",
    "kvrpcpb.MvccInfo.writes", "kvrpcpb.MvccLock.short_value",
    "kvrpcpb.PessimisticLockKeyResult.value", "kvrpcpb.PessimisticLockResponse.values",
    "kvrpcpb.RawBatchScanResponse.kvs", "kvrpcpb.RawCASResponse.previous_value",
    "kvrpcpb.RawGetResponse.value", "kvrpcpb.RawScanResponse.kvs", "kvrpcpb.TxnLockNotFound.key",
    "kvrpcpb.TxnNotFound.primary_key", "kvrpcpb.WriteConflict.key",
    // A client needs the primary key of a transaction that it meets.
    "kvrpcpb.LockInfo.primary_lock", "kvrpcpb.MvccLock.primary", "kvrpcpb.WriteConflict.primary",
    // These are texts about the request.
    "flotilla.history.v1.AwaitResponse.error", "flotilla.backup.v1.ExportResponse.error",
    "flotilla.feed.v1.ReadResponse.error", "flotilla.query.v1.MapResponse.error",
    // These are copied from `regions` after that was screened.
    "kvrpcpb.SplitRegionResponse.left", "kvrpcpb.SplitRegionResponse.right",
    // Stores leave it empty.
    "errorpb.BucketVersionNotMatch.keys"};

using FieldPath = std::vector<const FieldDescriptor*>;

// Adds the path to each field of bytes that must be screened.
void FindScreened(const google::protobuf::Descriptor& type, FieldPath path,
                  std::vector<FieldPath>& found) {
  path.emplace_back();
  for (int i = 0; i < type.field_count(); ++i) {
    const FieldDescriptor* const field = path.back() = type.field(i);
    if (kNotScreened.contains(field->full_name())) continue;
    if (field->type() == FieldDescriptor::TYPE_BYTES) found.push_back(path);
    if (field->message_type() != nullptr) FindScreened(*field->message_type(), path, found);
  }
}

Message* AddPart(Message* message, const FieldDescriptor* field) {
  const google::protobuf::Reflection& fields = *message->GetReflection();
  return field->is_repeated() ? fields.AddMessage(message, field)
                              : fields.MutableMessage(message, field);
}

void SetBytes(Message* message, const FieldPath& path, const std::string& bytes) {
  for (size_t i = 0; i + 1 < path.size(); ++i) message = AddPart(message, path[i]);
  const google::protobuf::Reflection& fields = *message->GetReflection();
  path.back()->is_repeated() ? fields.AddString(message, path.back(), bytes)
                             : fields.SetString(message, path.back(), bytes);
}

struct KeyField {
  Message* holder;
  const FieldDescriptor* field;
  // Of a repeated field; otherwise -1.
  int index;

  void Set(const std::string& key) const {
    index < 0 ? holder->GetReflection()->SetString(holder, field, key)
              : holder->GetReflection()->SetRepeatedString(holder, field, index, key);
  }
};

// Gives each list two elements, and each key field a key of the user's keyspace.
void FillKeys(Message& message, char mode, std::vector<KeyField>& keys, int depth = 0) {
  const google::protobuf::Reflection& fields = *message.GetReflection();
  for (int i = 0; i < message.GetDescriptor()->field_count(); ++i) {
    const FieldDescriptor* const field = message.GetDescriptor()->field(i);
    if (std::ranges::count(kWithoutKeys, field->name()) > 0 || field->name() == "header") continue;
    // Only requests to PD have alternatives. Setting a second one would destroy the first.
    const auto* const choice = field->real_containing_oneof();
    if (choice != nullptr && fields.HasOneof(message, choice)) continue;
    for (int index = field->is_repeated() ? 0 : -1; index < (field->is_repeated() ? 2 : 0);
         ++index) {
      if (field->type() == FieldDescriptor::TYPE_BYTES) {
        if (index >= 0) fields.AddString(&message, field, "");
        keys.push_back({&message, field, index});
        keys.back().Set(mode + Key(field->name().starts_with("end") ? "c" : "b").substr(1));
      } else if (field->type() == FieldDescriptor::TYPE_MESSAGE && !field->is_map() && depth < 3) {
        FillKeys(index < 0 ? *fields.MutableMessage(&message, field)
                           : *fields.AddMessage(&message, field),
                 mode, keys, depth + 1);
      }
    }
  }
}

struct NamedControl final : rpc::StreamControl {
  void Wake() override {}
  void Close(absl::Status status) override { ADD_FAILURE() << status; }
  std::string peer() const override { return "test"; }
  auth::CallerPtr caller() const override { return user; }

  auth::CallerPtr user;
};

class EveryMethodTest : public UsersClusterTest {
 protected:
  // Returns the text of the outcome.
  using Sender = std::function<std::string(Message& request)>;

  void SetUp() override {
    UsersClusterTest::SetUp();
    Put(foreign_, kSecret);
    Split(foreign_);
    ASSERT_TRUE(IsOk(Do(Begin(foreign_).Prewrite({foreign_}, kSecret))));
    RunFor(std::chrono::seconds(1));
  }

  void TryEachField(const Message& type, const std::string& name, const Sender& send) {
    for (const char mode : {'r', 'x'}) {
      // The first request has only the user's own keys.
      for (size_t foreign = 0, count = 0; foreign <= count; ++foreign) {
        const std::unique_ptr<Message> request(type.New());
        std::vector<KeyField> keys;
        FillKeys(*request, mode, keys);
        count = keys.size();
        if (foreign == 0) {
          EXPECT_THAT(send(*request), Not(HasSubstr("PermissionDenied"))) << name;
          continue;
        }
        keys[foreign - 1].Set(mode + Key("k", 2).substr(1));
        const std::string outcome = send(*request);
        EXPECT_THAT(outcome, HasSubstr("PermissionDenied: user owner lacks the right"))
            << name << ", " << keys[foreign - 1].field->full_name();
        EXPECT_THAT(outcome, HasSubstr("keyspace other")) << name;
        ++refused_;
      }
    }
  }

  static bool IsNotForUsers(const std::string& method) {
    const auto begins = [&method](std::string_view prefix) { return method.starts_with(prefix); };
    const auto is_it = [&method](const store::UnsupportedCommand& command) {
      return method == "tikvpb.Tikv/" + std::string(command.method);
    };
    return std::ranges::any_of(kNotForUsers, begins) ||
           std::ranges::any_of(store::UnsupportedCommands(), is_it);
  }

  const std::string foreign_ = Key(kSecret, 2);
  int refused_ = 0;
};

TEST_F(EveryMethodTest, AStoreServesEveryMethodOfTheProtocol) {
  const auto& service =
      *tikvpb::BatchCommandsRequest::descriptor()->file()->FindServiceByName("Tikv");
  for (int i = 0; i < service.method_count(); ++i) {
    const std::string name = "tikvpb.Tikv/" + std::string(service.method(i)->name());
    EXPECT_TRUE(node(0).server().FindUnary(name) || node(0).server().FindStream(name)) << name;
  }
}

TEST_F(EveryMethodTest, AStoreChecksEachKeyOfEachCall) {
  const std::string before = Records(foreign_).ShortDebugString();
  const SimServer& server = Leader(foreign_).server();
  for (const auto& entry : server.unary_methods()) {
    const std::string& method = entry.first;
    const rpc::UnaryHandler& handler = *entry.second;
    const Sender send = [&](Message& request) {
      const std::unique_ptr<Message> response = handler.NewResponse();
      const absl::Status status = CallAs("owner", server, method, request, response.get());
      return status.ToString() + response->ShortDebugString();
    };
    if (IsNotForUsers(method)) {
      EXPECT_THAT(send(*handler.NewRequest()), HasSubstr("PERMISSION_DENIED")) << method;
    } else {
      TryEachField(*handler.NewRequest(), method, send);
    }
  }
  for (const auto& [method, acceptor] : server.stream_methods()) {
    EXPECT_EQ(server.CheckCall(server.Identify("user-owner"), method).ok(),
              method == "tikvpb.Tikv/BatchCommands" || method == rpc::kForwardStream)
        << method;
  }
  EXPECT_GT(refused_, 150);
  EXPECT_EQ(Records(foreign_).ShortDebugString(), before);
}

TEST_F(EveryMethodTest, AStoreChecksEachKeyOfEachCommandInABatch) {
  const SimServer& server = Leader(foreign_).server();
  const auto control = std::make_shared<NamedControl>();
  control->user = server.Identify("user-owner");
  const auto stream = (*server.FindStream("tikvpb.Tikv/BatchCommands"))(control);
  const google::protobuf::Descriptor& commands =
      *tikvpb::BatchCommandsRequest::Request::descriptor();
  for (int i = 0; i < commands.field_count(); ++i) {
    tikvpb::BatchCommandsRequest::Request command;
    Message& body = *command.GetReflection()->MutableMessage(&command, commands.field(i));
    TryEachField(body, std::string(commands.field(i)->name()), [&](const Message& request) {
      body.CopyFrom(request);
      batch::v1::BatchCommandsFrame frame;
      frame.add_requests(command.SerializeAsString());
      frame.add_request_ids(1);
      stream->OnIncoming(&frame);
      batch::v1::BatchAnswersFrame answers;
      EXPECT_TRUE(
          RunUntil([&] { return answers.responses_size() > 0 || stream->FillNext(&answers); }));
      tikvpb::BatchCommandsResponse response;
      EXPECT_TRUE(response.ParseFromString(answers.SerializeAsString()));
      return response.ShortDebugString();
    });
  }
  stream->OnClosed(absl::OkStatus());
  EXPECT_GT(refused_, 100);
}

TEST_F(EveryMethodTest, AStoreScreensEachFieldOfEachResponse) {
  store::Entrance& entrance = node(0).core().entrance();
  size_t screened = 0;
  for (const auto& method : entrance.methods().all()) {
    const store::Method::Facts& facts = method->facts();
    if (!facts.rpc.callers.has_users) continue;
    std::vector<FieldPath> paths;
    FindScreened(*facts.response->GetDescriptor(), {}, paths);
    for (const FieldPath& path : paths) {
      const std::unique_ptr<Message> request(facts.request->New());
      const std::unique_ptr<Message> response(facts.response->New());
      SetBytes(response.get(), path, foreign_);
      const store::Responder done([](const absl::Status&) {});
      store::Call& call = done.call();
      call.method = method.get();
      call.request = request.get();
      call.response = response.get();
      call.caller = node(0).server().Identify("user-owner");
      entrance.OnAnswered(call);
      EXPECT_THAT(response->ShortDebugString(), Not(HasSubstr(kSecret)))
          << facts.rpc.name << ": screen " << path.back()->full_name()
          << " in ForeignKeysIn or UserGuard, or list it in kNotScreened";
    }
    screened += paths.size();
  }
  EXPECT_GT(screened, 200U);
}

// The entrance finds these fields by their names, and this test by their types.
TEST_F(EveryMethodTest, TheEntranceFindsEachContextAndEachError) {
  for (const auto& method : node(0).core().entrance().methods().all()) {
    const store::Method::Facts& facts = method->facts();
    const std::unique_ptr<Message> request(facts.request->New());
    for (int i = 0; i < request->GetDescriptor()->field_count(); ++i) {
      const FieldDescriptor* const field = request->GetDescriptor()->field(i);
      if (field->message_type() != kvrpcpb::Context::descriptor()) continue;
      EXPECT_EQ(method->ContextOf(*request), AddPart(request.get(), field)) << field->full_name();
    }
    const std::unique_ptr<Message> response(facts.response->New());
    const auto is_error = [&] {
      return method->RegionErrorIn(*response) != nullptr || method->HasKeyErrorIn(*response);
    };
    for (int i = 0; i < response->GetDescriptor()->field_count(); ++i) {
      const FieldDescriptor* const field = response->GetDescriptor()->field(i);
      if (field->message_type() != kvrpcpb::KeyError::descriptor() &&
          field->message_type() != errorpb::Error::descriptor()) {
        continue;
      }
      AddPart(response.get(), field);
      EXPECT_TRUE(is_error()) << field->full_name();
      response->Clear();
    }
    method->Refuse(
        absl::InvalidArgumentError("a fault"), response.get(), [&](const absl::Status& status) {
          EXPECT_TRUE(!status.ok() || is_error()) << facts.rpc.name;
          EXPECT_THAT(status.ToString() + response->ShortDebugString(), HasSubstr("a fault"))
              << facts.rpc.name;
        });
  }
}

TEST_F(EveryMethodTest, ReadersWriteNothingAndWritersSplitNothing) {
  AddUser("writer", "scope { keyspace: 'own' } right: RIGHT_WRITE");
  const SimServer& server = node(0).server();
  const auto refused_to = [&](const char* user) {
    std::set<std::string> refused;
    for (const auto& [method, handler] : server.unary_methods()) {
      if (IsNotForUsers(method)) continue;
      const std::unique_ptr<Message> request = handler->NewRequest();
      const std::unique_ptr<Message> response = handler->NewResponse();
      std::vector<KeyField> keys;
      FillKeys(*request, 'x', keys);
      CallAs(user, server, method, *request, response.get()).IgnoreError();
      if (absl::StrContains(response->ShortDebugString(), "PermissionDenied")) {
        refused.insert(method.substr(method.find('/') + 1));
      }
    }
    return refused;
  };
  EXPECT_THAT(refused_to("writer"), ::testing::ElementsAre("SplitRegion", "UnsafeDestroyRange"));
  EXPECT_EQ(refused_to("reader"),
            (std::set<std::string>{"KvBatchRollback", "KvCheckSecondaryLocks", "KvCleanup",
                                   "KvCommit", "KvDeleteRange", "KvPessimisticLock", "KvPrewrite",
                                   "KvTxnHeartBeat", "RawBatchDelete", "RawBatchPut",
                                   "RawCompareAndSwap", "RawDelete", "RawDeleteRange", "RawPut",
                                   "SplitRegion", "UnsafeDestroyRange", "Write"}));
}

TEST_F(EveryMethodTest, AReverseScanHasItsBoundsChecked) {
  kvrpcpb::ScanRequest scan = Scan(Key("c"), Now());
  scan.set_reverse(true);
  EXPECT_THAT(As("reader", scan).error().abort(), HasSubstr("PermissionDenied"))
      << "down to all keys";
  scan.set_end_key(Key("b"));
  EXPECT_TRUE(IsOk(As("reader", scan)));

  AddUser("ends", "scope { keyspace: 'own' prefix: 'a' } right: RIGHT_READ");
  Change("name: 'ends' grant { scope { keyspace: 'own' prefix: 'c' } right: RIGHT_READ }");
  scan.set_end_key(Key("a"));
  EXPECT_THAT(As("ends", scan).error().abort(), HasSubstr("PermissionDenied"))
      << "over the keys between two grants";
}

TEST_F(EveryMethodTest, NoAnswerOfPdHasAKeyOfAnotherKeyspace) {
#if GOOGLE_PROTOBUF_VERSION < 4022000
  const google::protobuf::LogSilencer about_unknown_fields;
#endif
  const SimServer& server = cluster_->PdLeader()->server();
  const uint64_t cluster_id = cluster_->clients().front()->pd().cluster_id().value();
  const auto methods_that_tell = [&](const char* user) {
    std::set<std::string> telling;
    for (const auto& [method, handler] : server.unary_methods()) {
      // An administrator is asked only for what users may call too.
      if (!server.CheckCall(server.Identify("user-owner"), method).ok()) continue;
      for (const std::string& key : {EncodeMemcomparable(Key("Z", 2)), std::string()}) {
        const std::unique_ptr<Message> request = handler->NewRequest();
        const std::unique_ptr<Message> response = handler->NewResponse();
        std::vector<KeyField> keys;
        FillKeys(*request, 'x', keys);
        for (const KeyField& field : keys)
          field.Set(field.field->name().starts_with("end") ? "" : key);
        const uint64_t region_id = ViewOn(Leader(foreign_), foreign_)->region.id().value();
        google::protobuf::TextFormat::Parser parser;
        parser.AllowUnknownField(true);
        parser.MergeFromString(
            absl::StrCat("header { cluster_id: ", cluster_id, "} region_id: ", region_id),
            request.get());
        CallAs(user, server, method, *request, response.get()).IgnoreError();
        if (absl::StrContains(response->SerializeAsString(), kSecret)) telling.insert(method);
      }
    }
    return telling;
  };
  EXPECT_THAT(methods_that_tell("owner"), ::testing::IsEmpty());
  EXPECT_THAT(methods_that_tell("flotilla-admin"),
              ::testing::IsSupersetOf({"pdpb.PD/GetRegion", "pdpb.PD/GetPrevRegion",
                                       "pdpb.PD/GetRegionByID", "pdpb.PD/ScanRegions",
                                       "pdpb.PD/BatchScanRegions"}));
}

TEST_F(EveryMethodTest, RegionErrorsHaveNoKeyOfAnotherKeyspace) {
  StoreNode& leader = Leader(foreign_);
  for (const uint64_t epochs_behind : {0, 1}) {
    kvrpcpb::GetRequest request = Get(left_, Now());
    Address(leader, foreign_, *request.mutable_context());
    request.mutable_context()->set_keyspace_id(1);
    metapb::RegionEpoch& epoch = *request.mutable_context()->mutable_region_epoch();
    epoch.set_version(epoch.version() - epochs_behind);
    for (const std::string user : {"flotilla-admin", "owner"}) {
      kvrpcpb::GetResponse response;
      ASSERT_TRUE(CallAs(user, leader.server(), "tikvpb.Tikv/KvGet", request, &response).ok());
      EXPECT_TRUE(response.has_region_error());
      EXPECT_EQ(absl::StrContains(response.SerializeAsString(), kSecret), user != "owner")
          << response.ShortDebugString();
    }
  }
}

}  // namespace
}  // namespace flotilla::sim
