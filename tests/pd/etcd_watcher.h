// The client's end of a stream of etcd's Watch service, with requests and responses as text.
#ifndef FLOTILLA_TESTS_PD_ETCD_WATCHER_H_
#define FLOTILLA_TESTS_PD_ETCD_WATCHER_H_

#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "pd/etcd/etcd_watch_stream.h"
#include "tests/pd/etcd_fixture.h"
#include "tests/pd/stream_control.h"

namespace flotilla::pd {

struct EtcdWatcher {
  EtcdWatcher(const EtcdApi* api, KeyHistory* history)
      : stream(std::make_shared<EtcdWatchStream>(api, history, control)) {}

  void Send(const std::string& text) const {
    auto request = FromText<etcdserverpb::WatchRequest>(text);
    stream->OnIncoming(&request);
  }
  void Create(const std::string& text) const { Send("create_request {" + text + "}"); }
  // All responses that wait, each as "[WATCH@REVISION what it says]".
  std::string Take() const {
    std::string text;
    for (etcdserverpb::WatchResponse one; stream->FillNext(&one); one.Clear()) {
      absl::StrAppend(&text, "[", one.watch_id(), "@", one.header().revision(),
                      one.created() ? " created" : "", one.canceled() ? " canceled" : "");
      if (one.compact_revision() != 0) absl::StrAppend(&text, " before ", one.compact_revision());
      if (!one.cancel_reason().empty()) absl::StrAppend(&text, ": ", one.cancel_reason());
      for (const mvccpb::Event& event : one.events()) {
        absl::StrAppend(&text, event.type() == mvccpb::Event::PUT ? " +" : " -", event.kv().key(),
                        event.kv().mod_revision());
        if (event.has_prev_kv()) absl::StrAppend(&text, "<", event.prev_kv().mod_revision());
      }
      text += "]";
    }
    return text;
  }

  const std::shared_ptr<RecordingControl> control = std::make_shared<RecordingControl>();
  const std::shared_ptr<EtcdWatchStream> stream;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_TESTS_PD_ETCD_WATCHER_H_
