// The plan of a statement: a scan, operators, and the encoding of their result.
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/base/utf8.h"
#include "common/errors/errors.h"
#include "store/tidb/codec/chunk.h"
#include "store/tidb/codec/datum.h"
#include "store/tidb/codec/pair_batch.h"
#include "store/tidb/plan/operator.h"
#include "store/tidb/plan/plan.h"
#include "tidb/release8.pb.h"

namespace flotilla::store::tidb {
namespace {

// Batches begin small and double, so that a statement that wants few rows reads few.
constexpr size_t kFirstBatchRows = 32;
constexpr size_t kMaxBatchRows = 1024;
constexpr size_t kMaxBatchBytes = 256 << 10;
// Rows times columns and functions. It bounds the memory and the time of one batch.
constexpr size_t kMaxBatchValues = 128 << 10;
// What the strings that are computed for one batch should take.
constexpr size_t kComputedBytes = 2 << 20;
constexpr size_t kMaxPageBytes = 2 << 20;
// Else a slow filter or aggregate, whose page never fills, would run into the deadline.
constexpr int64_t kMaxPageNanoseconds = 1'000'000'000;
constexpr int kMaxExecutors = 32;

void Describe(const SqlError& error, tipb::Error* message) {
  message->set_code(error.code);
  // Protobuf logs each string that is not UTF-8, and messages quote the user's bytes.
  std::string& text = *message->mutable_msg();
  for (std::string_view rest = error.message; !rest.empty();) {
    const size_t length = Utf8Length(rest);
    text += length == 0 ? "?" : rest.substr(0, length);
    rest.remove_prefix(std::max<size_t>(length, 1));
  }
}

class SelectPlan final : public Plan {
 public:
  SelectPlan(const PlanRequest& request, const Context::Settings& settings, Layout layout)
      : page_rows_(request.page_rows),
        max_bytes_(request.max_bytes),
        nanoseconds_(request.nanoseconds),
        context_(settings),
        pairs_(std::move(layout), &context_),
        begun_(nanoseconds_()),
        charged_until_(begun_) {}

  absl::Status Build(const tipb::DAGRequest& message);
  Context& context() { return context_; }

  Reading reading() const override { return reading_; }
  void SetCommitTs(uint64_t timestamp) override { pairs_.AddCommitTs(timestamp); }
  Need Add(std::string_view key, std::string_view value) override {
    pairs_.Add(key, value);
    return pairs_.size < batch_rows_ && pairs_.bytes() < kMaxBatchBytes ? Need::kMore : Drain();
  }
  Need Drain() override;
  absl::StatusOr<std::string> Finish() override;
  uint64_t held_bytes() const override;
  uint64_t TakeComputedBytes() override { return std::exchange(computed_bytes_, 0); }

 private:
  struct Step {
    // Null for the scan.
    std::unique_ptr<Operator> op = nullptr;
    uint64_t rows = 0;
    uint64_t batches = 0;
    int64_t nanoseconds = 0;
  };

  absl::Status BuildOutput(const tipb::DAGRequest& message, const std::vector<Type>& types);
  // Takes a batch that step `from` has produced.
  void Pass(size_t from, Batch& batch);
  void FlushStep(size_t step);
  void Encode(Batch& batch);
  // Adds the time since the last call to that step's.
  void Charge(size_t step);
  bool has_failed() const { return context_.failed() || response_bytes_ > max_bytes_; }

  const uint64_t page_rows_;
  const uint64_t max_bytes_;
  const std::function<int64_t()> nanoseconds_;
  Context context_;
  PairBatch pairs_;
  Reading reading_;
  size_t batch_rows_ = kFirstBatchRows;
  size_t max_batch_rows_ = kMaxBatchRows;
  std::vector<Step> steps_;
  // Of the last step, and those of them that the response has.
  std::vector<Type> types_;
  std::vector<uint32_t> outputs_;
  uint64_t computed_bytes_ = 0;
  bool has_summaries_ = false;
  const int64_t begun_;
  int64_t charged_until_;
  tipb::SelectResponse response_;
  uint64_t response_bytes_ = 0;
};

absl::Status SelectPlan::Build(const tipb::DAGRequest& message) {
  Translator translator(context_.zone());
  std::vector<Type> types;
  size_t longest_default = 1;
  for (const StoredColumn& column : pairs_.layout().columns()) {
    types.push_back(column.type);
    longest_default = std::max(longest_default, column.default_datum.size());
  }
  size_t values = types.size();
  translator.set_input(std::move(types));
  steps_.resize(message.executors_size());
  bool collects = false;
  if (page_rows_ != 0) reading_.expected_rows = page_rows_;
  for (int i = 1; i < message.executors_size(); ++i) {
    const tipb::Executor& executor = message.executors(i);
    ASSIGN_OR_RETURN(steps_[i].op, Operator::Make(executor, translator));
    values += translator.input().size();
    const tipb::ExecType type = executor.tp();
    collects |=
        type == tipb::TypeAggregation || type == tipb::TypeStreamAgg || type == tipb::TypeTopN;
    if (collects) {
      reading_.expected_rows = SIZE_MAX;
    } else if (type == tipb::TypeLimit) {
      reading_.expected_rows = std::min(reading_.expected_rows, executor.limit().limit());
    }
  }
  values += translator.functions();
  const size_t longest = std::max(longest_default, translator.longest_constant());
  max_batch_rows_ = std::clamp<size_t>(
      std::min(kMaxBatchValues / (values + 1), kComputedBytes / longest), 1, kMaxBatchRows);
  if (translator.may_expand()) batch_rows_ = 1;
  batch_rows_ =
      std::clamp<size_t>(reading_.expected_rows, 1, std::min(batch_rows_, max_batch_rows_));
  reading_.weight = 1 + values / 64;
  reading_.key_only = pairs_.layout().needs_only_keys();
  reading_.needs_commit_ts = pairs_.layout().has_commit_ts();
  const tipb::Executor& scan = message.executors(0);
  if (pairs_.layout().is_index()) {
    reading_.reverse = scan.idx_scan().desc();
    if (scan.idx_scan().unique()) reading_.point_bytes = 0;
  } else {
    reading_.reverse = scan.tbl_scan().desc();
    if (scan.tbl_scan().primary_column_ids().empty()) reading_.point_bytes = kRowPrefixBytes + 8;
  }
  return BuildOutput(message, translator.input());
}

absl::Status SelectPlan::BuildOutput(const tipb::DAGRequest& message,
                                     const std::vector<Type>& types) {
  if (message.output_offsets_size() > kMaxColumns) {
    return NotSupported(absl::StrCat("a result of over ", kMaxColumns, " columns"));
  }
  for (const uint32_t index : message.output_offsets()) {
    if (index >= types.size()) return absl::InvalidArgumentError("the plan has a malformed output");
    outputs_.push_back(index);
  }
  types_ = types;
  // The response names its encoding, and every client reads the default one.
  const bool is_chunk = message.encode_type() == tipb::TypeChunk &&
                        message.chunk_memory_layout().endian() == tipb::LittleEndian;
  response_.set_encode_type(is_chunk ? tipb::TypeChunk : tipb::TypeDefault);
  has_summaries_ = message.collect_execution_summaries();
  return absl::OkStatus();
}

void SelectPlan::Charge(size_t step) {
  if (!has_summaries_) return;
  const int64_t now = nanoseconds_();
  steps_[step].nanoseconds += now - std::exchange(charged_until_, now);
}

void SelectPlan::Pass(size_t from, Batch& batch) {
  Charge(from);
  steps_[from].rows += batch.rows.size();
  ++steps_[from].batches;
  if (batch.rows.empty() || has_failed()) return;
  const size_t step = from + 1;
  if (step == steps_.size()) {
    Encode(batch);
    return Charge(from);
  }
  Operator& op = *steps_[step].op;
  op.Push(context_, batch, [&](Batch& result) { Pass(step, result); });
  Charge(step);
  if (op.wants_flush()) FlushStep(step);
}

void SelectPlan::FlushStep(size_t step) {
  steps_[step].op->Flush(max_batch_rows_, [&](Batch& result) { Pass(step, result); });
}

void SelectPlan::Encode(Batch& batch) {
  std::string& out = *response_.add_chunks()->mutable_rows_data();
  const auto fits = [&] { return response_bytes_ + out.size() <= max_bytes_; };
  if (response_.encode_type() == tipb::TypeChunk) {
    for (const uint32_t index : outputs_) {
      if (fits()) AppendChunkColumn(batch.column(index), batch.rows, types_[index], out);
    }
  } else {
    for (const uint32_t row : batch.rows) {
      for (const uint32_t index : outputs_) {
        if (fits()) AppendDatum(batch.column(index), row, types_[index], context_.zone(), out);
      }
    }
  }
  response_bytes_ += out.size();
}

Plan::Need SelectPlan::Drain() {
  if (pairs_.size != 0) {
    Pass(0, pairs_);
    // Long computed strings make the next batch smaller.
    batch_rows_ = context_.kept_bytes() > kComputedBytes
                      ? std::max<size_t>(batch_rows_ / 2, 1)
                      : std::min(batch_rows_ * 2, max_batch_rows_);
    computed_bytes_ += context_.kept_bytes();
    pairs_.Clear();
    context_.ReleaseStrings();
  }
  const auto is_done = [](const Step& step) { return step.op != nullptr && step.op->is_done(); };
  if (has_failed() || std::ranges::any_of(steps_, is_done)) return Need::kNothing;
  const bool is_full = steps_.back().rows >= page_rows_ || response_bytes_ >= kMaxPageBytes ||
                       nanoseconds_() - begun_ >= kMaxPageNanoseconds;
  return page_rows_ != 0 && is_full ? Need::kNextPage : Need::kMore;
}

absl::StatusOr<std::string> SelectPlan::Finish() {
  Drain();
  for (size_t step = 1; step < steps_.size() && !has_failed(); ++step) FlushStep(step);
  if (response_bytes_ > max_bytes_) {
    return errors::kScanTooLarge.Status("the result of one region exceeds the limit of ",
                                        max_bytes_, " bytes; set tidb_enable_paging=ON");
  }
  if (const std::optional<SqlError>& error = context_.error()) {
    response_.clear_chunks();
    Describe(*error, response_.mutable_error());
  }
  for (const SqlError& warning : context_.warnings()) Describe(warning, response_.add_warnings());
  response_.set_warning_count(static_cast<int64_t>(context_.warning_count()));
  int64_t nanoseconds = 0;
  for (size_t i = 0; has_summaries_ && i < steps_.size(); ++i) {
    // The time of a step includes that of its input.
    nanoseconds += steps_[i].nanoseconds;
    tipb::ExecutorExecutionSummary& summary = *response_.add_execution_summaries();
    summary.set_time_processed_ns(static_cast<uint64_t>(nanoseconds));
    summary.set_num_produced_rows(steps_[i].rows);
    summary.set_num_iterations(std::max<uint64_t>(steps_[i].batches, 1));
  }
  return response_.SerializeAsString();
}

uint64_t SelectPlan::held_bytes() const {
  uint64_t bytes = response_bytes_ + pairs_.bytes();
  for (const Step& step : steps_) bytes += step.op == nullptr ? 0 : step.op->held_bytes();
  return bytes;
}

absl::StatusOr<Layout> LayoutOfScan(const tipb::DAGRequest& message) {
  if (message.executors_size() > kMaxExecutors) {
    return NotSupported(absl::StrCat("a plan of over ", kMaxExecutors, " executors"));
  }
  for (const tipb::Executor& executor : message.executors()) {
    RETURN_IF_ERROR(CheckKnownValue(executor, tipb::Executor::kTpFieldNumber, "executor"));
  }
  if (message.executors().empty()) return NotSupported("a plan without a list of executors");
  const tipb::Executor& scan = message.executors(0);
  if (scan.tp() == tipb::TypeTableScan) {
    return LayoutOf(Layout::Of::kTable, scan.tbl_scan().columns(),
                    scan.tbl_scan().primary_column_ids());
  }
  if (scan.tp() == tipb::TypeIndexScan) {
    return LayoutOf(Layout::Of::kIndex, scan.idx_scan().columns(),
                    scan.idx_scan().primary_column_ids());
  }
  return NotSupported("a plan that begins with " + tipb::ExecType_Name(scan.tp()));
}

std::optional<absl::TimeZone> ZoneOf(const tipb::DAGRequest& message, const PlanRequest& request) {
  constexpr int64_t kDay = 24 * 60 * 60;
  if (!message.time_zone_name().empty()) return request.find_zone(message.time_zone_name());
  if (message.time_zone_offset() <= -kDay || message.time_zone_offset() >= kDay)
    return std::nullopt;
  return absl::FixedTimeZone(static_cast<int>(message.time_zone_offset()));
}

}  // namespace

absl::StatusOr<std::unique_ptr<Plan>> MakeSelect(const PlanRequest& request) {
  google::protobuf::Arena arena;
  auto& message = *tipb::DAGRequest::default_instance().New(&arena);
  RETURN_IF_ERROR(ParseMessage(request.data, message));
  if (message.sql_mode() != 0) return NotSupported("sql_mode in a plan");
  ASSIGN_OR_RETURN(Layout layout, LayoutOfScan(message));
  const std::optional<absl::TimeZone> zone = ZoneOf(message, request);
  Context::Settings settings{message.flags(), zone.value_or(absl::UTCTimeZone()), request.now,
                             request.seed};
  settings.nanoseconds = request.nanoseconds;
  ASSIGN_OR_RETURN(const auto added, AdditionsTo<tipb8::DAGRequest>(message));
  if (added.div_precision_increment() > Decimal::kMaxScale) {
    return NotSupported(absl::StrCat("div_precision_increment above ", Decimal::kMaxScale));
  }
  settings.quotient_digits = static_cast<int>(added.div_precision_increment());
  const auto lower = [](size_t& limit, uint64_t asked) { limit = std::min(limit, asked); };
  if (message.has_max_warning_count()) lower(settings.max_warnings, message.max_warning_count());
  if (message.max_allowed_packet() != 0) {
    lower(settings.max_string_bytes, message.max_allowed_packet());
  }
  auto plan = std::make_unique<SelectPlan>(request, settings, std::move(layout));
  RETURN_IF_ERROR(plan->Build(message));
  RETURN_IF_ERROR(CheckKnownFields(message));
  if (!zone.has_value()) {
    const std::string& name = message.time_zone_name();
    plan->context().Fail(
        {SqlError::kUnknownZone,
         absl::StrCat("Unknown or incorrect time zone: '",
                      name.empty() ? absl::StrCat(message.time_zone_offset()) : name,
                      "'; install tzdata on the stores")});
  }
  return plan;
}

}  // namespace flotilla::store::tidb
