// The compiled side of AdminClient (flotilla/client/internal/connection_boundary.h).
#include <spdlog/fmt/fmt.h>

#include <map>

#include "client/sdk/boundary_client.h"
#include "client/sdk/even_split.h"
#include "client/sdk/partitioning.h"
#include "client/sdk/pd_call.h"
#include "client/sdk/region_change.h"
#include "client/sdk/txn/engine.h"
#include "common/base/history_keyspace.h"
#include "common/base/status_macros.h"

namespace flotilla::client::boundary {
namespace {

// Unavailable and DeadlineExceeded only show that PD's leader is changing.
absl::Status AwaitPd(const AdminCall& call, absl::FunctionRef<absl::StatusOr<bool>()> is_done) {
  const std::chrono::milliseconds wait(call.request.wait_ms);
  const env::Clock& clock = call.connection.clock();
  const env::Instant end = clock.Now() + std::clamp(wait, {}, kLongestTime);
  for (env::Duration pause = std::chrono::milliseconds(10);; pause = pause * 3 / 2) {
    const absl::StatusOr<bool> look = is_done();
    if (look.ok() && *look) return absl::OkStatus();
    if (!absl::IsUnavailable(look.status()) && !absl::IsDeadlineExceeded(look.status())) {
      RETURN_IF_ERROR(look.status());
    }
    if (clock.Now() >= end) {
      return absl::DeadlineExceededError(fmt::format(
          "the change is not complete after {} ms; PD continues in the background", wait.count()));
    }
    pause = std::min<env::Duration>({pause, end - clock.Now(), std::chrono::milliseconds(500)});
    call.connection.Pause(pause);
  }
}

absl::Status ListKeyspaces(const AdminCall& call) {
  ASSIGN_OR_RETURN(const auto keyspaces, call.connection.admin().Keyspaces());
  for (const keyspacepb::KeyspaceMeta& one : keyspaces) {
    ASSIGN_OR_RETURN(const KeyCodec codec, CodecOf(one));
    call.AddRow({one.name(), codec.group_separator()},
                {one.id(), codec.is_hashed() ? codec.arcs() : 0,
                 one.config().contains(kHistoryEntry), one.state() == keyspacepb::ENABLED});
  }
  return absl::OkStatus();
}

absl::Status ListStores(const AdminCall& call) {
  ASSIGN_OR_RETURN(const auto stores, call.connection.admin().steering().Stores());
  for (const steering::v1::StoreDetail& one : stores) {
    std::vector<std::string> texts = {one.store().address(), one.state()};
    for (const metapb::StoreLabel& label : one.store().labels()) {
      texts.insert(texts.end(), {label.key(), label.value()});
    }
    call.AddRow(texts, {one.store().id(), one.peers(), one.leaders()});
  }
  return absl::OkStatus();
}

absl::StatusOr<RangeSource> OpenKeys(const AdminCall& call) {
  const std::string keyspace = internal::Copy(call.request.keyspace);
  if (call.request.is_transactional) {
    ASSIGN_OR_RETURN(txn::Engine* const engine, call.connection.TransactionsOf(keyspace));
    return RangeSource::Of(engine);
  }
  ASSIGN_OR_RETURN(RawClientImpl* const raw, call.connection.RawOf(keyspace));
  return RangeSource::Of(raw->core());
}

absl::StatusOr<KeyRange> RangeOf(const AdminCall& call, const KeyCodec& codec) {
  const KeyRange range{call.text(0), call.text(1)};
  if (range.IsEmpty()) return absl::InvalidArgumentError("the range is empty");
  if (!codec.is_hashed()) return codec.ToRequestRange(range);
  if (range.start.empty() && range.end.empty()) return codec.WholeRange();
  return absl::InvalidArgumentError(
      "the keyspace is partitioned by hash, so a range of keys lies in all of its regions");
}

// A boundary outside of the keyspace is its start or its end.
std::string UserKeyAt(const KeyCodec& codec, const std::string& request_key) {
  const absl::StatusOr<KeyCodec::Place> place = codec.PlaceOf(request_key);
  return place.ok() ? std::string(place->user_key) : "";
}

absl::Status ListRegions(const AdminCall& call) {
  ASSIGN_OR_RETURN(const RangeSource keys, OpenKeys(call));
  const KeyCodec& codec = keys.core->codec();
  ASSIGN_OR_RETURN(const KeyRange range, RangeOf(call, codec));
  Admin& admin = call.connection.admin();
  ASSIGN_OR_RETURN(const auto regions, admin.Regions(codec.ToRegionRange(range)));
  for (const pdpb::Region& one : regions) {
    const metapb::Region& region = one.region();
    ASSIGN_OR_RETURN(const KeyRange bounds,
                     codec.ToRequestBounds({region.start_key(), region.end_key()}));
    std::vector<uint64_t> numbers = {region.id(), one.leader().store_id()};
    for (const metapb::Peer& peer : region.peers()) numbers.push_back(peer.store_id());
    call.AddRow({UserKeyAt(codec, bounds.start), UserKeyAt(codec, bounds.end)}, numbers);
  }
  return absl::OkStatus();
}

absl::Status Split(const AdminCall& call) {
  ASSIGN_OR_RETURN(const RangeSource source, OpenKeys(call));
  std::vector<std::string> keys;
  if (call.request.command == AdminCommand::kSplitEvenly) {
    ASSIGN_OR_RETURN(const KeyRange range, RangeOf(call, source.core->codec()));
    ASSIGN_OR_RETURN(keys, FindEvenSplit(source, range, call.numbers()[0], [](uint64_t) {}));
  } else {
    for (size_t i = 0; i < call.request.fields.text_count; ++i) keys.push_back(call.text(i));
  }
  if (std::ranges::count(keys, "") > 0) return absl::InvalidArgumentError("a split key is empty");
  Admin& admin = call.connection.admin();
  ASSIGN_OR_RETURN(std::vector<metapb::Region> parts,
                   RegionAdmin(source.core, &admin.pd()).Split(keys));
  return AwaitPd(call, [&] { return admin.DropKnown(parts); });
}

absl::Status Scatter(const AdminCall& call) {
  std::vector<RegionId> regions;
  for (const uint64_t id : call.numbers()) regions.emplace_back(id);
  if (regions.empty()) return absl::OkStatus();
  pdclient::PdClient& pd = call.connection.admin().pd();
  pdpb::ScatterRegionRequest scatter;
  for (const RegionId id : regions) scatter.add_regions_id(id.value());
  ASSIGN_OR_RETURN(const auto begun,
                   CallPd<pdpb::ScatterRegionResponse>(&pd, "pdpb.PD/ScatterRegion", scatter));
  if (begun.failed_regions_id_size() > 0) {
    return absl::FailedPreconditionError(
        fmt::format("PD does not scatter {} of the regions, such as {}: they do not exist, or are "
                    "busy or unhealthy. It scatters the others",
                    begun.failed_regions_id_size(), begun.failed_regions_id(0)));
  }
  return AwaitPd(call, [&]() -> absl::StatusOr<bool> {
    for (; !regions.empty(); regions.pop_back()) {
      pdpb::GetOperatorRequest request;
      request.set_region_id(regions.back().value());
      const auto op = CallPd<pdpb::GetOperatorResponse>(&pd, "pdpb.PD/GetOperator", request);
      if (absl::IsNotFound(op.status())) continue;
      RETURN_IF_ERROR(op.status());
      if (op->status() == pdpb::RUNNING) return false;
      if (op->status() == pdpb::SUCCESS) continue;
      return absl::UnknownError(fmt::format("the operator of region {} has ended: {}",
                                            regions.back(), StatusText(op->status())));
    }
    return true;
  });
}

absl::Status ChangeRegion(const AdminCall& call) {
  steering::v1::StartOperatorRequest request;
  request.set_region_id(call.numbers()[0]);
  if (call.request.command == AdminCommand::kMove) {
    request.mutable_move_peer()->set_from_store(call.numbers()[1]);
    request.mutable_move_peer()->set_to_store(call.numbers()[2]);
  } else {
    request.mutable_transfer_leader()->set_to_store(call.numbers()[1]);
  }
  Admin& admin = call.connection.admin();
  ASSIGN_OR_RETURN(const pdpb::Region before, admin.RegionById(RegionId(request.region_id())));
  RegionChange change(&call.connection.clock(), &admin, std::move(request), before);
  RETURN_IF_ERROR(change.Begin());
  return AwaitPd(call, [&] { return change.Look(); });
}

absl::Status ServeAdmin(const AdminCall& call) {
  Admin& admin = call.connection.admin();
  switch (call.request.command) {
    case AdminCommand::kKeyspaces:
      return ListKeyspaces(call);
    case AdminCommand::kCreateKeyspace: {
      const std::span<const uint64_t> numbers = call.numbers();
      ASSIGN_OR_RETURN(const auto config,
                       ConfigOf({numbers[0], numbers[1], call.text(1), numbers[2] != 0}));
      return admin.CreateKeyspace(call.text(0), config).status();
    }
    case AdminCommand::kDeleteKeyspace:
      return admin.DeleteKeyspace(call.text(0)).status();
    case AdminCommand::kStores:
      return ListStores(call);
    case AdminCommand::kRegions:
      return ListRegions(call);
    case AdminCommand::kSplit:
    case AdminCommand::kSplitEvenly:
      return Split(call);
    case AdminCommand::kScatter:
      return Scatter(call);
    case AdminCommand::kMove:
    case AdminCommand::kTransferLeader:
      return ChangeRegion(call);
    default:
      return absl::UnimplementedError("the client library is older than the program's headers");
  }
}

}  // namespace

void AdminCall::Run(Client* client, const AdminRequest* request, void* context,
                    absl::FunctionRef<absl::Status(const AdminCall&)> serve) {
  const env::LibraryCode library;
  absl::Status status = CallGuard::CheckBlockingCall(client->guard.get());
  if (status.ok()) status = serve({client->guard->connection(), *request, context});
  Report(status, request->on_end, context);
}

void AdminCall::AddRow(const std::vector<std::string>& texts,
                       const std::vector<uint64_t>& numbers) const {
  std::vector<Bytes> views;
  views.reserve(texts.size());
  for (const std::string& text : texts) views.push_back(internal::View(text));
  const Fields row{views.data(), views.size(), numbers.data(), numbers.size()};
  const env::ApplicationCode application;
  request.on_row(context, &row);
}

extern "C" void flotilla_client_v1_admin(Client* connection, const AdminRequest* request,
                                         void* context) {
  AdminCall::Run(connection, request, context, ServeAdmin);
}

}  // namespace flotilla::client::boundary
