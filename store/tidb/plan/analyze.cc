// ANALYZE: statistics of the keys of an index, of the columns of a table, or of both. Version 2 of
// TiDB's statistics samples whole rows, and version 1 each column by itself.
#include <algorithm>
#include <functional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/base/status_macros.h"
#include "common/errors/errors.h"
#include "store/tidb/codec/datum.h"
#include "store/tidb/codec/pair_batch.h"
#include "store/tidb/plan/plan.h"
#include "store/tidb/plan/sketches.h"
#include "store/tidb/plan/translation.h"

namespace flotilla::store::tidb {
namespace {

constexpr size_t kAnalyzedRows = 64;
constexpr size_t kAnalyzedBytes = 256 << 10;
// TiDB allows fewer of each.
constexpr int64_t kMaxBuckets = 1 << 14;
constexpr int64_t kMaxCounters = 1 << 25;
// Each value changes so many counters. The default is 5.
constexpr int64_t kMaxSketchDepth = 256;

// Keeps the items with the greatest weights.
template <typename Item>
class Heaviest {
 public:
  using Entry = std::pair<int64_t, Item>;

  explicit Heaviest(int64_t capacity) : capacity_(std::max<int64_t>(capacity, 0)) {}

  bool Admits(int64_t weight) const {
    return heap_.size() < capacity_ || (!heap_.empty() && heap_.front().first < weight);
  }
  // Returns the item that it displaces. REQUIRES: Admits(weight).
  Item Add(int64_t weight, Item item) {
    heap_.emplace_back(weight, std::move(item));
    std::ranges::push_heap(heap_, std::greater(), &Entry::first);
    if (heap_.size() <= capacity_) return {};
    std::ranges::pop_heap(heap_, std::greater(), &Entry::first);
    Item displaced = std::move(heap_.back().second);
    heap_.pop_back();
    return displaced;
  }
  std::vector<Entry>& entries() { return heap_; }

 private:
  size_t capacity_;
  std::vector<Entry> heap_;
};

// Of an index, or of a table's common handle.
class KeyStatistics {
 public:
  KeyStatistics(const tipb::AnalyzeIndexReq& request, size_t prefix_bytes)
      : prefix_bytes_(prefix_bytes),
        columns_(request.num_columns()),
        histogram_(request.bucket_size(), request.version() >= 2),
        counts_(request.cmsketch_depth(), request.cmsketch_width()),
        distinct_(request.sketch_size()),
        frequent_(request.version() >= 2 ? request.top_n_size() : 0) {}

  // False: the key is malformed.
  bool Add(std::string_view key) {
    key.remove_prefix(std::min(prefix_bytes_, key.size()));
    std::string_view rest = key;
    for (int i = 0; i < columns_; ++i) {
      if (!TakeDatum(rest).has_value()) return false;
      // Conditions on the first columns alone are estimated too.
      counts_.Add(key.substr(0, key.size() - rest.size()));
    }
    key.remove_suffix(rest.size());
    histogram_.Add(key);
    distinct_.Add(key);
    if (key != run_) {
      EndRun();
      run_ = key;
    }
    ++run_rows_;
    return true;
  }

  void Write(tipb::AnalyzeIndexResp* response) {
    EndRun();
    *response->mutable_hist() = histogram_.histogram();
    distinct_.Write(response->mutable_collector()->mutable_fm_sketch());
    if (counts_.empty()) return;
    for (auto& [count, key] : frequent_.entries()) {
      counts_.Add(key, -count);
      tipb::CMSketchTopN& top = *response->mutable_cms()->add_top_n();
      top.set_data(std::move(key));
      top.set_count(count);
    }
    counts_.Write(response->mutable_cms());
  }
  size_t bytes() const { return counts_.bytes() + distinct_.bytes() + frequent_bytes_; }

 private:
  void EndRun() {
    if (run_rows_ != 0 && frequent_.Admits(run_rows_)) {
      frequent_bytes_ += run_.size();
      frequent_bytes_ -= frequent_.Add(run_rows_, run_).size();
    }
    run_rows_ = 0;
  }

  const size_t prefix_bytes_;
  const int columns_;
  HistogramBuilder histogram_;
  CountSketch counts_;
  DistinctSketch distinct_;
  Heaviest<std::string> frequent_;
  size_t frequent_bytes_ = 0;
  // The last key, and how often it has occurred.
  std::string run_;
  int64_t run_rows_ = 0;
};

class ColumnStatistics {
 public:
  ColumnStatistics(const tipb::AnalyzeColumnsReq& request, bool samples_rows, Layout layout,
                   Context* context)
      : request_(request),
        samples_rows_(samples_rows),
        context_(context),
        pairs_(std::move(layout), context),
        datums_(pairs_.layout().columns().size()),
        identities_(datums_.size()),
        row_samples_(request.sample_size() > 0 ? request.sample_size() : INT64_MAX) {
    const size_t groups = samples_rows ? request.column_groups_size() : 0;
    const Summary empty{
        DistinctSketch(request.sketch_size()),
        CountSketch(samples_rows ? 0 : request.cmsketch_depth(), request.cmsketch_width()),
        Heaviest<std::string>(samples_rows ? 0 : request.sample_size())};
    summaries_.assign(datums_.size() + groups, empty);
    if (!samples_rows && !datums_.empty() && request.columns_info(0).pk_handle()) {
      handles_.emplace(request.bucket_size(), request.version() >= 2);
    }
  }

  void Add(std::string_view key, std::string_view value) {
    pairs_.Add(key, value);
    if (pairs_.size >= kAnalyzedRows || pairs_.bytes() >= kAnalyzedBytes) Drain();
  }
  void Drain();
  void Write(tipb::AnalyzeColumnsResp* response);
  size_t bytes() const { return sample_bytes_ + sketch_bytes_; }

 private:
  // Of a column, or of a group of columns.
  struct Summary {
    DistinctSketch distinct;
    CountSketch counts;
    Heaviest<std::string> samples;
    int64_t nulls = 0;
    int64_t size = 0;
  };

  void AddColumn(size_t index, uint32_t row);
  void AddGroup(const tipb::AnalyzeColumnGroup& group, Summary& summary);
  void SampleRow();
  int64_t RandomWeight() { return static_cast<int64_t>(context_->random().Next() >> 1); }

  const tipb::AnalyzeColumnsReq request_;
  const bool samples_rows_;
  Context* const context_;
  PairBatch pairs_;
  // Of the current row. The identity of a string is its sort key, and else the datum.
  std::vector<std::string> datums_;
  std::vector<std::string> identities_;
  int64_t rows_ = 0;
  std::vector<Summary> summaries_;
  std::optional<HistogramBuilder> handles_;
  // Each is a tipb.RowSample, which takes far less memory as bytes.
  Heaviest<std::string> row_samples_;
  size_t sample_bytes_ = 0;
  size_t sketch_bytes_ = 0;
};

void ColumnStatistics::Drain() {
  for (const uint32_t row : pairs_.rows) {
    if (context_->failed()) break;
    ++rows_;
    for (size_t i = 0; i < datums_.size(); ++i) AddColumn(i, row);
    if (handles_.has_value()) handles_->Add(datums_[0]);
    for (size_t i = datums_.size(); i < summaries_.size(); ++i) {
      AddGroup(request_.column_groups(static_cast<int>(i - datums_.size())), summaries_[i]);
    }
    if (samples_rows_) SampleRow();
  }
  pairs_.Clear();
  context_->ReleaseStrings();
  sketch_bytes_ = 0;
  for (const Summary& summary : summaries_) {
    sketch_bytes_ += summary.distinct.bytes() + summary.counts.bytes();
  }
}

void ColumnStatistics::AddColumn(size_t index, uint32_t row) {
  const Column& column = pairs_.column(index);
  const Type& type = pairs_.layout().columns()[index].type;
  Summary& summary = summaries_[index];
  std::string& datum = datums_[index];
  std::string& identity = identities_[index];
  datum.clear();
  AppendDatum(column, row, type, context_->zone(), datum);
  if (!context_->AllowsCopy(datum.size())) return;
  identity = datum;
  // Statistics of version 1 look values up in this form.
  if (!samples_rows_) Flatten(identity);
  if (column.IsNull(row)) {
    ++summary.nulls;
    return;
  }
  if (type.kind() == Kind::kString && !type.collation->is_identity()) {
    std::string key;
    type.collation->AppendKey(column.At<std::string_view>(row), key);
    identity.clear();
    AppendBytesDatum(key, identity);
  }
  summary.size += std::ssize(samples_rows_ ? datum : identity) - 1;
  summary.distinct.Add(identity);
  if (samples_rows_) return;
  summary.counts.Add(identity);
  if (const int64_t weight = RandomWeight(); summary.samples.Admits(weight)) {
    sample_bytes_ += identity.size();
    sample_bytes_ -= summary.samples.Add(weight, identity).size();
  }
}

void ColumnStatistics::AddGroup(const tipb::AnalyzeColumnGroup& group, Summary& summary) {
  if (group.column_offsets_size() == 1) return;
  std::string identity;
  for (const int64_t index : group.column_offsets()) {
    if (!context_->AllowsCopy(identities_[index].size())) return;
    identity += identities_[index];
    summary.size += std::ssize(datums_[index]) - 1;
  }
  summary.distinct.Add(identity);
}

void ColumnStatistics::SampleRow() {
  // By rate, the weights ascend, which costs the heap nothing.
  const bool is_by_rate = request_.sample_size() <= 0;
  const int64_t weight = is_by_rate ? rows_ : RandomWeight();
  if (is_by_rate ? !context_->random().Chance(request_.sample_rate())
                 : !row_samples_.Admits(weight)) {
    return;
  }
  tipb::RowSample sample;
  sample.mutable_row()->Add(datums_.begin(), datums_.end());
  sample.set_weight(is_by_rate ? 0 : weight);
  sample_bytes_ += sample.ByteSizeLong();
  sample_bytes_ -= row_samples_.Add(weight, sample.SerializeAsString()).size();
}

void ColumnStatistics::Write(tipb::AnalyzeColumnsResp* response) {
  if (samples_rows_) {
    tipb::RowSampleCollector& collector = *response->mutable_row_collector();
    collector.set_count(rows_);
    for (auto& [weight, sample] : row_samples_.entries()) {
      // It is written as if it had been parsed.
      collector.mutable_unknown_fields()->AddLengthDelimited(
          tipb::RowSampleCollector::kSamplesFieldNumber, std::exchange(sample, {}));
    }
    for (size_t i = 0; i < summaries_.size(); ++i) {
      const Summary* summary = &summaries_[i];
      if (i >= datums_.size()) {
        const auto& group = request_.column_groups(static_cast<int>(i - datums_.size()));
        if (group.column_offsets_size() == 1) summary = &summaries_[group.column_offsets(0)];
      }
      collector.add_null_counts(summary->nulls);
      collector.add_total_size(summary->size);
      summary->distinct.Write(collector.add_fm_sketch());
    }
    return;
  }
  if (handles_.has_value()) *response->mutable_pk_hist() = handles_->histogram();
  for (Summary& summary : std::span(summaries_).subspan(handles_.has_value() ? 1 : 0)) {
    tipb::SampleCollector& collector = *response->add_collectors();
    collector.set_count(rows_ - summary.nulls);
    collector.set_null_count(summary.nulls);
    collector.set_total_size(summary.size);
    summary.distinct.Write(collector.mutable_fm_sketch());
    if (!summary.counts.empty()) summary.counts.Write(collector.mutable_cm_sketch());
    for (auto& [weight, sample] : summary.samples.entries())
      collector.add_samples(std::move(sample));
  }
}

class AnalyzePlan final : public Plan {
 public:
  // Samples are in UTC, as stored, so the request's zone does not matter.
  AnalyzePlan(const PlanRequest& request, const tipb::AnalyzeReq& message,
              std::optional<Layout> layout)
      : max_bytes_(request.max_bytes), context_({.flags = message.flags(), .seed = request.seed}) {
    if (layout.has_value()) {
      columns_.emplace(message.col_req(), message.tp() == tipb::TypeFullSampling,
                       *std::move(layout), &context_);
      weight_ = 1 + message.col_req().columns_info_size() / 4;
    }
    if (message.tp() == tipb::TypeIndex) keys_.emplace(message.idx_req(), kIndexPrefixBytes);
    if (message.tp() == tipb::TypeCommonHandle || message.tp() == tipb::TypeMixed) {
      keys_.emplace(message.idx_req(), kRowPrefixBytes);
    }
  }

  Reading reading() const override {
    return {.key_only = !columns_.has_value(), .weight = weight_};
  }
  Need Add(std::string_view key, std::string_view value) override {
    if (keys_.has_value() && !keys_->Add(key)) {
      context_.Fail({SqlError::kOther, "a key is malformed; run ADMIN CHECK TABLE"});
    }
    if (columns_.has_value()) columns_->Add(key, value);
    return context_.failed() || held_bytes() > max_bytes_ ? Need::kNothing : Need::kMore;
  }

  absl::StatusOr<std::string> Finish() override {
    if (columns_.has_value()) columns_->Drain();
    if (const auto& error = context_.error()) return absl::InternalError(error->message);
    if (held_bytes() > max_bytes_) {
      return errors::kScanTooLarge.Status("the statistics of one region exceed the limit of ",
                                          max_bytes_, " bytes; analyze with a lower SAMPLERATE");
    }
    tipb::AnalyzeMixedResp both;
    if (keys_.has_value()) keys_->Write(both.mutable_index_resp());
    if (columns_.has_value()) columns_->Write(both.mutable_columns_resp());
    if (!keys_.has_value()) return both.columns_resp().SerializeAsString();
    return columns_.has_value() ? both.SerializeAsString() : both.index_resp().SerializeAsString();
  }
  uint64_t held_bytes() const override {
    return (keys_.has_value() ? keys_->bytes() : 0) +
           (columns_.has_value() ? columns_->bytes() : 0);
  }

 private:
  const uint64_t max_bytes_;
  uint64_t weight_ = 1;
  Context context_;
  std::optional<KeyStatistics> keys_;
  std::optional<ColumnStatistics> columns_;
};

// `sketches` is how many count-min sketches of that size there are.
template <typename Request>
absl::Status CheckSizes(const Request& request, int64_t sketches) {
  const int64_t depth = request.cmsketch_depth();
  const int64_t width = request.cmsketch_width();
  if (request.bucket_size() < 0 || request.bucket_size() > kMaxBuckets ||
      request.sketch_size() < 0 || depth < 0 || depth > kMaxSketchDepth || width < 0 ||
      depth * width > kMaxCounters / std::max<int64_t>(sketches, 1)) {
    return absl::InvalidArgumentError(
        absl::StrCat("ANALYZE is limited to ", kMaxBuckets, " buckets, and sketches of depth ",
                     kMaxSketchDepth, " with ", kMaxCounters, " counters together"));
  }
  return absl::OkStatus();
}

absl::Status CheckGroups(const tipb::AnalyzeColumnsReq& request) {
  int64_t members = request.column_groups_size();
  for (const tipb::AnalyzeColumnGroup& group : request.column_groups()) {
    if (!group.prefix_lengths().empty()) return NotSupported("ANALYZE of a group with prefixes");
    members += group.column_offsets_size();
    for (const int64_t index : group.column_offsets()) {
      if (index < 0 || index >= request.columns_info_size()) {
        return absl::InvalidArgumentError("ANALYZE has a malformed group of columns");
      }
    }
  }
  if (members <= 2 * kMaxColumns) return absl::OkStatus();
  return NotSupported(absl::StrCat("ANALYZE of groups with over ", 2 * kMaxColumns, " columns"));
}

}  // namespace

absl::StatusOr<std::unique_ptr<Plan>> MakeAnalyze(const PlanRequest& request) {
  tipb::AnalyzeReq message;
  RETURN_IF_ERROR(ParseMessage(request.data, message));
  RETURN_IF_ERROR(CheckKnownValue(message, tipb::AnalyzeReq::kTpFieldNumber, "ANALYZE of type"));
  if (message.tp() == tipb::TypeSampleIndex) return NotSupported("ANALYZE of type TypeSampleIndex");
  if (message.idx_req().sample_size() != 0) return NotSupported("ANALYZE of a sample of an index");
  RETURN_IF_ERROR(CheckSizes(message.idx_req(), 1));
  std::optional<Layout> layout;
  if (message.tp() != tipb::TypeIndex && message.tp() != tipb::TypeCommonHandle) {
    const tipb::AnalyzeColumnsReq& columns = message.col_req();
    const bool has_sketches = message.tp() != tipb::TypeFullSampling;
    RETURN_IF_ERROR(CheckSizes(columns, has_sketches ? columns.columns_info_size() : 1));
    RETURN_IF_ERROR(CheckGroups(columns));
    ASSIGN_OR_RETURN(
        layout, LayoutOf(Layout::Of::kTable, columns.columns_info(), columns.primary_column_ids()));
    // It reads the newest rows, which may have been written after a column was dropped.
    layout->AllowMissingColumns();
    if (layout->has_commit_ts()) return NotSupported("ANALYZE of the commit timestamp");
  }
  RETURN_IF_ERROR(CheckKnownFields(message));
  return std::make_unique<AnalyzePlan>(request, message, std::move(layout));
}

}  // namespace flotilla::store::tidb
