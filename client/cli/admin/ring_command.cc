// `flotilla ring`: how a hash-partitioned keyspace is distributed over the stores.
#include <spdlog/fmt/fmt.h>

#include <CLI/App.hpp>
#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "client/cli/admin/ring.h"
#include "client/cli/admin/store_argument.h"
#include "client/cli/command.h"
#include "client/toolkit/table.h"
#include "common/base/status_macros.h"

namespace flotilla::cli {
namespace {

std::string Percent(double part, double whole) {
  return whole == 0 ? "-" : fmt::format("{:.1f} %", 100 * part / whole);
}

std::string StoreName(const RingStore& store) {
  return store.id == kNewStore ? "new" : std::to_string(store.id);
}

Json StoresToJson(const Ring& ring) {
  Json stores = Json::array();
  for (const RingStore& store : ring.stores) {
    // The store that is not there yet has no id.
    stores.push_back({{"id", store.id == kNewStore ? Json() : Json(store.id)},
                      {"weight", store.weight},
                      {"is_open", store.is_open},
                      {"arcs", store.held},
                      {"fair_arcs", store.fair},
                      {"arcs_led", store.led},
                      {"keys", store.keys},
                      {"bytes", store.bytes}});
  }
  return stores;
}

Json RingToJson(const Ring& ring) {
  Json parts = Json::array();
  for (const RingPart& part : ring.parts) {
    parts.push_back({{"begin", part.begin},
                     {"end", part.end},
                     {"region", part.region},
                     {"leader_store", part.leader},
                     {"stores", part.stores},
                     {"keys", part.keys},
                     {"bytes", part.bytes}});
  }
  return {{"keyspace", ring.keyspace},   {"arcs", ring.arcs},
          {"has_sizes", ring.has_sizes}, {"regions_without_size", ring.unheard},
          {"parts", std::move(parts)},   {"stores", StoresToJson(ring)}};
}

std::string ListArcs(const Ring& ring) {
  toolkit::Table table({">ARC", ">REGION", "STORES (* LEADS)", ">RECORDS", ">SIZE"});
  for (const RingPart& part : ring.parts) {
    std::string stores;
    for (const uint64_t store : part.stores) {
      stores +=
          fmt::format("{}{}{}", stores.empty() ? "" : " ", store, store == part.leader ? "*" : "");
    }
    table.AddRow({fmt::format("{:.4g}", part.begin), std::to_string(part.region), stores,
                  ring.has_sizes ? toolkit::WithCommas(part.keys) : "?",
                  ring.has_sizes ? toolkit::HumanBytes(part.bytes) : "?"});
  }
  return table.Take();
}

std::string ListStores(const Ring& ring) {
  double keys = 0;
  double bytes = 0;
  for (const RingStore& store : ring.stores) {
    keys += static_cast<double>(store.keys);
    bytes += static_cast<double>(store.bytes);
  }
  toolkit::Table table(
      {"", ">STORE", ">WEIGHT", ">FAIR", ">ARCS", ">LEADS", ">RECORDS", ">BYTES", ">SIZE"});
  for (const RingStore& store : ring.stores) {
    table.AddRow({std::string(1, LetterOf(ring, store.id)), StoreName(store),
                  store.is_open ? fmt::format("{:g}", store.weight) : "closed",
                  Percent(store.fair, ring.replicas()), Percent(store.held, ring.replicas()),
                  Percent(store.led, ring.arcs), Percent(static_cast<double>(store.keys), keys),
                  Percent(static_cast<double>(store.bytes), bytes),
                  ring.has_sizes ? toolkit::HumanBytes(store.bytes) : "?"});
  }
  std::string text = table.Take();
  if (keys == 0) {
    text += "the stores have not counted these keys yet; --count lets them do it now\n";
  } else if (ring.unheard > 0) {
    text += fmt::format(
        "without {}, which have not reported to PD yet; --count lets the stores count them now\n",
        toolkit::Counted(ring.unheard, "region"));
  }
  return text;
}

class RingCommand final : public ResultCommand {
 public:
  void Declare(CLI::App& app) override {
    app.add_option("name", keyspace_, "Keyspace with hash partitioning; or use --keyspace");
    app.add_option("--add", change_.added_weight,
                   "Show what one more store of this weight would move")
        ->check(CLI::Range(0.01, 100.0));
    AddStoreOption(app, "--without", without_, "Show what would move without this store");
    app.add_flag(
        "--count", count_,
        "Count keys and bytes exactly, for which the stores read all data; default: estimates");
    app.add_flag("--list", list_, "List every arc instead of drawing the ring");
    AddExamples(app, {"ring orders", "ring orders --count", "ring orders --add 1",
                      "ring orders --without 3 --add 2"});
  }

 private:
  absl::StatusOr<Result> Execute(CommandContext& context) override {
    const std::string& named = context.client_options.keyspace;
    if (context.names_keyspace && keyspace_.empty()) keyspace_ = named;
    if (keyspace_.empty()) return Misuse("name the keyspace, as in `flotilla ring orders`");
    if (context.names_keyspace && keyspace_ != named) {
      return Misuse("--keyspace and the argument name different keyspaces");
    }
    ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
    if (!without_.empty()) {
      ASSIGN_OR_RETURN(change_.removed_store, FindStoreId(*admin, without_));
    }
    ASSIGN_OR_RETURN(const Ring ring, Load(context));
    const std::optional<uint64_t> removed = change_.removed_store;
    if (removed && std::none_of(ring.stores.begin(), ring.stores.end(),
                                [&](const RingStore& store) { return store.id == *removed; })) {
      return absl::NotFoundError(fmt::format("there is no store {}", *removed));
    }
    Result result{RingToJson(ring),
                  list_ ? ListArcs(ring) : DrawRing(ring, context.console.has_colour)};
    result.text += "\n" + ListStores(ring);
    if (change_.added_weight || removed) {
      ASSIGN_OR_RETURN(const RingPlan plan, LoadPlan(*admin, ring, change_));
      result.json["plan"] = {{"moved_arcs", plan.moved},
                             {"moved_bytes", plan.moved_bytes},
                             {"homeless_arcs", plan.homeless},
                             {"stores", StoresToJson(plan.after)}};
      result.text += DescribePlan(ring, plan);
    }
    return result;
  }

  absl::StatusOr<Ring> Load(CommandContext& context) const {
    ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
    if (!count_) return LoadRing(*admin, keyspace_, /*counting=*/nullptr);
    client::ClientOptions options = context.client_options;
    options.keyspace = keyspace_;
    // Keyspaces have no other, whatever the command line says of plain keys.
    options.api_version = client::ApiVersion::kV2;
    const std::unique_ptr<Session> session = context.open_session(options);
    ASSIGN_OR_RETURN(client::RegionAdmin* const counting, session->regions());
    return LoadRing(*admin, keyspace_, counting);
  }

  std::string DescribePlan(const Ring& ring, const RingPlan& plan) const {
    std::string what;
    if (change_.removed_store) what = fmt::format("without store {}", *change_.removed_store);
    if (change_.added_weight) {
      what += fmt::format("{}with one more store of weight {:g}", what.empty() ? "" : " and ",
                          *change_.added_weight);
    }
    toolkit::Table table({">STORE", ">ARCS NOW", ">THEN", ">FAIR"});
    for (const RingStore& store : plan.after.stores) {
      double now = 0;
      for (const RingStore& old : ring.stores) {
        if (old.id == store.id) now = old.held;
      }
      table.AddRow({StoreName(store), fmt::format("{:.4g}", now), fmt::format("{:.4g}", store.held),
                    fmt::format("{:.4g}", store.fair)});
    }
    std::string text = fmt::format("\n{}, {} of the replicas would move, {}:\n{}", what,
                                   Percent(plan.moved, ring.replicas()),
                                   toolkit::HumanBytes(plan.moved_bytes), table.Take());
    if (plan.homeless > 0) {
      text += fmt::format(
          "{:.4g} arcs would have one replica fewer: too few stores are left for them\n",
          plan.homeless);
    }
    return text;
  }

  std::string keyspace_;
  std::string without_;
  RingChange change_;
  bool count_ = false;
  bool list_ = false;
};

}  // namespace

void DeclareRingCommand(CommandTree& tree) {
  tree.Add<RingCommand>(tree.root(), "ring",
                        "Show the distribution of a hash-partitioned keyspace over the stores");
}

}  // namespace flotilla::cli
