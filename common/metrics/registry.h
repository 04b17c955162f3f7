// Metrics of a process, by Prometheus convention: `flotilla_<component>_<what>_<unit>[_total]`.
//
// A component declares its metrics once, in a struct of references built from a Registry; its code
// only increments. Thread-safe. One Registry a process, passed by constructor: no global.
#ifndef FLOTILLA_COMMON_METRICS_REGISTRY_H_
#define FLOTILLA_COMMON_METRICS_REGISTRY_H_

#include <prometheus/client_metric.h>
#include <prometheus/counter.h>
#include <prometheus/gauge.h>
#include <prometheus/metric_family.h>

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/base/mutex.h"

namespace prometheus {
class Registry;
}

namespace flotilla::metrics {

// A histogram that costs no lock to count into: a search in its bounds and two atomic additions.
//
// Thread-safe.
class Histogram {
 public:
  // `bounds`: upper bounds of the buckets, increasing.
  explicit Histogram(std::vector<double> bounds)
      : bounds_(std::move(bounds)), counts_(bounds_.size() + 1) {}

  void Observe(double value) {
    const auto bucket = std::lower_bound(bounds_.begin(), bounds_.end(), value) - bounds_.begin();
    counts_[static_cast<size_t>(bucket)].fetch_add(1, std::memory_order_relaxed);
    sum_.fetch_add(value, std::memory_order_relaxed);
  }

  // What was observed so far. What others observe meanwhile may be in the count and not in the sum.
  prometheus::ClientMetric Collect() const;

 private:
  const std::vector<double> bounds_;
  std::vector<std::atomic<uint64_t>> counts_;  // The last one is of what is above all bounds.
  std::atomic<double> sum_{0};
};

using Labels = std::map<std::string, std::string>;

// Metrics as of one moment, on their way to a text: those that a registry keeps, and those that are
// computed on request (Source), because keeping them would cost more, or leave stale series, such
// as those of a removed store.
//
// Not thread-safe.
class Samples {
 public:
  // All samples with one name must have the same type and help text.
  void AddCounter(const std::string& name, const std::string& help, double value,
                  const Labels& labels = {});
  void AddGauge(const std::string& name, const std::string& help, double value,
                const Labels& labels = {});
  void AddHistogram(const std::string& name, const std::string& help, const Histogram& histogram,
                    const Labels& labels = {});
  void Add(std::vector<prometheus::MetricFamily> families);

  // Prometheus' text exposition format, in the order of names.
  std::string ToText() const;

 private:
  prometheus::ClientMetric& Add(const std::string& name, const std::string& help,
                                prometheus::MetricType type, const Labels& labels);

  std::map<std::string, prometheus::MetricFamily> families_;
};

using Counter = prometheus::Counter;
using Gauge = prometheus::Gauge;

class Source;

class Registry {
 public:
  Registry();
  ~Registry();

  // The same name and labels give the same metric; a name has one help text, so that two components
  // do not count in one by mistake. References live as long as the registry.
  Counter& AddCounter(const std::string& name, const std::string& help, const Labels& labels = {});
  Gauge& AddGauge(const std::string& name, const std::string& help, const Labels& labels = {});
  // `bounds`: upper bounds of the buckets, increasing.
  Histogram& AddHistogram(const std::string& name, const std::string& help,
                          const std::vector<double>& bounds, const Labels& labels = {});

  // The text exposition format, for /metrics.
  std::string ToText() const;

  // For Source alone.
  void Attach(const Source* source);
  // Waits for a running Source callback to return.
  void Detach(const Source* source);

 private:
  // Stops the process if `name` is something else already.
  void CheckName(const std::string& name, const std::string& help);

  std::unique_ptr<prometheus::Registry> registry_;
  mutable Mutex mutex_;
  std::map<std::string, std::string> helps_ ABSL_GUARDED_BY(mutex_);
  std::map<std::string, std::map<Labels, std::unique_ptr<Histogram>>> histograms_
      ABSL_GUARDED_BY(mutex_);
  mutable Mutex sources_mutex_;
  std::vector<const Source*> sources_ ABSL_GUARDED_BY(sources_mutex_);
};

// A callback that runs on every scrape while this object lives: it sets gauges or adds samples.
// Declare it as the last member of the object that it reads.
class Source {
 public:
  // Called when the text is requested, one call at a time; must not block for long. `registry` must
  // outlive the source; null: never called.
  Source(Registry* registry, std::function<void(Samples&)> look);
  ~Source();
  Source(const Source&) = delete;
  Source& operator=(const Source&) = delete;

  void Look(Samples& samples) const { look_(samples); }

 private:
  Registry* const registry_;
  const std::function<void(Samples&)> look_;
};

// Bounds that start at `first` and grow by `factor`, `count` of them.
std::vector<double> ExponentialBounds(double first, double factor, int count);
// Seconds, 50 us to about 6.6 s by doubling.
std::vector<double> LatencyBounds();

}  // namespace flotilla::metrics

#endif  // FLOTILLA_COMMON_METRICS_REGISTRY_H_
