// Takes what happens on one member of PD to the leader, which alone can write the audit log and
// fetch the keys of issuers.
//
// Thread: its own. Add is thread-safe.
#ifndef FLOTILLA_PD_SERVICE_MEMBER_REPORT_H_
#define FLOTILLA_PD_SERVICE_MEMBER_REPORT_H_

#include <chrono>
#include <memory>
#include <optional>
#include <string_view>

#include "common/base/mutex.h"
#include "common/env/stage.h"
#include "pd/service/pd_service.h"

namespace flotilla::pd {

class MemberReport final : public env::Stage {
 public:
  static constexpr env::Duration kInterval = std::chrono::milliseconds(200);
  // While PD has no leader, further entries go only to the log file.
  static constexpr int kMaxEntries = 1000;

  explicit MemberReport(const ServiceParts& parts);

  void Add(audit::v1::Entry entry);

  std::string_view name() const override { return "member-report"; }
  bool RunOnce() override;
  std::optional<env::Instant> next_deadline() const override { return next_report_; }

 private:
  // Answers may come after the stage is gone.
  struct Outbox {
    Mutex mutex;
    google::protobuf::RepeatedPtrField<audit::v1::Entry> entries ABSL_GUARDED_BY(mutex);
    bool is_sending ABSL_GUARDED_BY(mutex) = false;
  };

  void SendEntries();
  template <typename Response, typename Request>
  void CallLeader(const char* method, Request request, rpc::Done done) const;

  const ServiceParts parts_;
  metrics::Counter& dropped_;
  const std::shared_ptr<Outbox> outbox_ = std::make_shared<Outbox>();
  env::Instant next_report_{};
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_SERVICE_MEMBER_REPORT_H_
