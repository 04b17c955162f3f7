// The loop's end of the exchanges on one connection: passes requests to the service, applies the
// exchanges' mail to the connection, and runs their callbacks. Internal to common/rpc.
//
// Thread: the HTTP loop's.
#ifndef FLOTILLA_COMMON_RPC_HTTP_EXCHANGE_DRIVER_H_
#define FLOTILLA_COMMON_RPC_HTTP_EXCHANGE_DRIVER_H_

#include <cstdint>
#include <memory>
#include <vector>

#include "common/rpc/http_connection.h"
#include "common/rpc/http_exchange.h"
#include "common/rpc/http_mailbox.h"

namespace flotilla::rpc {

class HttpExchangeDriver {
 public:
  // `service` must outlive it. `id`: of the connection.
  HttpExchangeDriver(HttpService* service, std::shared_ptr<HttpMailbox> mailbox, uint64_t id)
      : service_(service), mailbox_(std::move(mailbox)), id_(id) {}
  // Cancels the pending callbacks.
  ~HttpExchangeDriver();
  HttpExchangeDriver(const HttpExchangeDriver&) = delete;
  HttpExchangeDriver& operator=(const HttpExchangeDriver&) = delete;

  // The connection's gate.
  HttpConnection::Verdict Admit(const HttpConnection& connection, const HttpMessage& head);
  // Serves the request that was admitted last.
  void Serve(HttpMessage request);
  void Apply(HttpMail& mail, HttpConnection& connection);
  // After each step of the connection: runs the callbacks that are due.
  void Notify(HttpConnection& connection);

  // A streamed response has begun and is not complete.
  bool is_streaming() const { return is_streaming_; }

 private:
  void CloseExchange();

  HttpService* const service_;
  const std::shared_ptr<HttpMailbox> mailbox_;
  const uint64_t id_;
  // Null before the first request.
  std::shared_ptr<HttpLink> link_;
  uint64_t last_serial_ = 0;
  // Waits for its body.
  std::shared_ptr<HttpExchange> admitted_;
  bool is_streaming_ = false;
  std::vector<HttpExchange::OnWritten> on_written_;
  std::vector<HttpExchange::OnClosed> on_closed_;
  HttpExchange::OnBody on_body_;
};

}  // namespace flotilla::rpc

#endif  // FLOTILLA_COMMON_RPC_HTTP_EXCHANGE_DRIVER_H_
