// Sockets that listen on an address, and the names of addresses.
#ifndef FLOTILLA_COMMON_TCP_LISTEN_SOCKET_H_
#define FLOTILLA_COMMON_TCP_LISTEN_SOCKET_H_

#include <sys/socket.h>

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/file_descriptor.h"

namespace flotilla::tcp {

struct ListenSockets {
  // One for each address that the name stands for; non-blocking.
  std::vector<FileDescriptor> sockets;
  int port = 0;
};

// `address`: host:port. The host is a name, an IPv4 address, an IPv6 address in brackets, or empty
// for all addresses of the machine, of both families ("[::]" likewise; "0.0.0.0" is IPv4 alone).
// Port 0 takes any free one, on the first address of a name. A second process cannot share the
// port. InvalidArgument: not host:port. Unavailable, with address and reason: it cannot be listened
// on.
absl::StatusOr<ListenSockets> Listen(const std::string& address);

// Replaces port 0 in `address` by a free port, on which only this process can listen while the
// result lives. This is for a server whose address others learn before it listens. An address with
// another port is left unchanged, and the result is invalid. Fails like Listen.
absl::StatusOr<FileDescriptor> ReservePort(std::string& address);

// The key by which connections are counted: an IPv4 address, also if mapped to IPv6; the first 64
// bits of an IPv6 address, because one machine may use all addresses of such a network.
std::string CountedAddress(const sockaddr_storage& peer);

// "127.0.0.1:1234", also of an IPv4 address that came as one of IPv6; "[::1]:1234".
std::string AddressText(const sockaddr_storage& peer);
// The AddressText of the other end, or "?" if it has disconnected.
std::string PeerOf(int socket);

}  // namespace flotilla::tcp

#endif  // FLOTILLA_COMMON_TCP_LISTEN_SOCKET_H_
