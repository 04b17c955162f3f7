// The handler of a stream whose client sends many messages, and gets its response after the last.
//
// Threads: as for StreamHandler.
#ifndef FLOTILLA_COMMON_RPC_UPLOAD_HANDLER_H_
#define FLOTILLA_COMMON_RPC_UPLOAD_HANDLER_H_

namespace flotilla::rpc {

// A StreamHandler on a server may derive from this too.
class UploadHandler {
 public:
  virtual ~UploadHandler() = default;
  // No message follows. The client has sent its last one, or has gone away: then OnClosed gets an
  // error.
  virtual void OnHalfClosed() = 0;
};

}  // namespace flotilla::rpc

#endif  // FLOTILLA_COMMON_RPC_UPLOAD_HANDLER_H_
