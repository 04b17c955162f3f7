// The loop's end of the exchanges on one connection: passes requests to the service, applies the
// exchanges' mail to the connection, and runs their callbacks. Internal to common/http.
//
// Thread: the HTTP loop's.
#ifndef FLOTILLA_COMMON_HTTP_EXCHANGE_DRIVER_H_
#define FLOTILLA_COMMON_HTTP_EXCHANGE_DRIVER_H_

#include <cstdint>
#include <memory>
#include <vector>

#include "common/http/connection.h"
#include "common/http/exchange.h"
#include "common/http/mailbox.h"

namespace flotilla::http {

class ExchangeDriver {
 public:
  // `service` must outlive it. `id`: of the connection.
  ExchangeDriver(Service* service, std::shared_ptr<Mailbox> mailbox, uint64_t id)
      : service_(service), mailbox_(std::move(mailbox)), id_(id) {}
  // Cancels the pending callbacks.
  ~ExchangeDriver();
  ExchangeDriver(const ExchangeDriver&) = delete;
  ExchangeDriver& operator=(const ExchangeDriver&) = delete;

  // The connection's gate.
  Connection::Verdict Admit(const Connection& connection, const Message& head);
  // Serves the request that was admitted last.
  void Serve(Message request);
  void Apply(Mail& mail, Connection& connection);
  // After each step of the connection: runs the callbacks that are due.
  void Notify(Connection& connection);

  // The response is not complete, and it is streamed or the exchange has called WatchClient.
  bool watches_client() const { return watches_client_; }

 private:
  void CloseExchange();

  Service* const service_;
  const std::shared_ptr<Mailbox> mailbox_;
  const uint64_t id_;
  // Null before the first request.
  std::shared_ptr<Link> link_;
  uint64_t last_serial_ = 0;
  // Waits for its body.
  std::shared_ptr<Exchange> admitted_;
  bool watches_client_ = false;
  std::vector<Exchange::OnWritten> on_written_;
  std::vector<Exchange::OnClosed> on_closed_;
  Exchange::OnBody on_body_;
};

}  // namespace flotilla::http

#endif  // FLOTILLA_COMMON_HTTP_EXCHANGE_DRIVER_H_
