#include "common/metrics/registry.h"

#include <prometheus/registry.h>
#include <prometheus/text_serializer.h>

#include <iterator>
#include <limits>
#include <utility>

#include "common/base/check.h"

namespace flotilla::metrics {

prometheus::ClientMetric Histogram::Collect() const {
  prometheus::ClientMetric metric;
  uint64_t total = 0;
  for (size_t i = 0; i < counts_.size(); ++i) {
    total += counts_[i].load(std::memory_order_relaxed);
    const double bound = i < bounds_.size() ? bounds_[i] : std::numeric_limits<double>::infinity();
    prometheus::ClientMetric::Bucket bucket;
    bucket.cumulative_count = total;
    bucket.upper_bound = bound;
    metric.histogram.bucket.push_back(bucket);
  }
  metric.histogram.sample_count = total;
  metric.histogram.sample_sum = sum_.load(std::memory_order_relaxed);
  return metric;
}

prometheus::ClientMetric& Samples::Add(const std::string& name, const std::string& help,
                                       prometheus::MetricType type, const Labels& labels) {
  prometheus::MetricFamily& family = families_[name];
  if (family.metric.empty()) {
    family.name = name;
    family.help = help;
    family.type = type;
  }
  CHECK(family.type == type && family.help == help) << "metric " << name << " is redefined";
  prometheus::ClientMetric& metric = family.metric.emplace_back();
  for (const auto& [label, value] : labels) {
    prometheus::ClientMetric::Label& added = metric.label.emplace_back();
    added.name = label;
    added.value = value;
  }
  return metric;
}

void Samples::AddCounter(const std::string& name, const std::string& help, double value,
                         const Labels& labels) {
  Add(name, help, prometheus::MetricType::Counter, labels).counter.value = value;
}

void Samples::AddGauge(const std::string& name, const std::string& help, double value,
                       const Labels& labels) {
  Add(name, help, prometheus::MetricType::Gauge, labels).gauge.value = value;
}

void Samples::AddHistogram(const std::string& name, const std::string& help,
                           const Histogram& histogram, const Labels& labels) {
  Add(name, help, prometheus::MetricType::Histogram, labels).histogram =
      histogram.Collect().histogram;
}

void Samples::Add(std::vector<prometheus::MetricFamily> families) {
  for (prometheus::MetricFamily& family : families) {
    prometheus::MetricFamily& known = families_[family.name];
    if (known.metric.empty()) {
      known = std::move(family);
    } else {
      known.metric.insert(known.metric.end(), std::make_move_iterator(family.metric.begin()),
                          std::make_move_iterator(family.metric.end()));
    }
  }
}

std::string Samples::ToText() const {
  std::vector<prometheus::MetricFamily> families;
  families.reserve(families_.size());
  for (const auto& [name, family] : families_) families.push_back(family);
  return prometheus::TextSerializer().Serialize(families);
}

Registry::Registry() : registry_(std::make_unique<prometheus::Registry>()) {}
Registry::~Registry() = default;

void Registry::CheckName(const std::string& name, const std::string& help) {
  MutexLock lock(mutex_);
  const std::string& known = helps_.emplace(name, help).first->second;
  CHECK(known == help) << "metric " << name << " is \"" << known << "\" and \"" << help << '"';
}

Counter& Registry::AddCounter(const std::string& name, const std::string& help,
                              const Labels& labels) {
  CheckName(name, help);
  return prometheus::BuildCounter().Name(name).Help(help).Register(*registry_).Add(labels);
}

Gauge& Registry::AddGauge(const std::string& name, const std::string& help, const Labels& labels) {
  CheckName(name, help);
  return prometheus::BuildGauge().Name(name).Help(help).Register(*registry_).Add(labels);
}

Histogram& Registry::AddHistogram(const std::string& name, const std::string& help,
                                  const std::vector<double>& bounds, const Labels& labels) {
  CheckName(name, help);
  MutexLock lock(mutex_);
  std::unique_ptr<Histogram>& histogram = histograms_[name][labels];
  if (histogram == nullptr) histogram = std::make_unique<Histogram>(bounds);
  return *histogram;
}

std::string Registry::ToText() const {
  Samples samples;
  {
    MutexLock lock(sources_mutex_);
    for (const Source* source : sources_) source->Look(samples);
  }
  samples.Add(registry_->Collect());
  MutexLock lock(mutex_);
  for (const auto& [name, by_labels] : histograms_) {
    for (const auto& [labels, histogram] : by_labels) {
      samples.AddHistogram(name, helps_.at(name), *histogram, labels);
    }
  }
  return samples.ToText();
}

void Registry::Attach(const Source* source) {
  MutexLock lock(sources_mutex_);
  sources_.push_back(source);
}

void Registry::Detach(const Source* source) {
  MutexLock lock(sources_mutex_);
  std::erase(sources_, source);
}

Source::Source(Registry* registry, std::function<void(Samples&)> look)
    : registry_(registry), look_(std::move(look)) {
  if (registry_ != nullptr) registry_->Attach(this);
}

Source::~Source() {
  if (registry_ != nullptr) registry_->Detach(this);
}

std::vector<double> ExponentialBounds(double first, double factor, int count) {
  std::vector<double> bounds;
  for (double bound = first; count > 0; --count, bound *= factor) bounds.push_back(bound);
  return bounds;
}

std::vector<double> LatencyBounds() { return ExponentialBounds(50e-6, 2, 18); }

}  // namespace flotilla::metrics
