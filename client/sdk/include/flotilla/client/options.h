// How to connect to a Flotilla cluster, and the limits of one client.
#ifndef FLOTILLA_CLIENT_OPTIONS_H_
#define FLOTILLA_CLIENT_OPTIONS_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace flotilla::client {

// The layout of keys on the wire. It must be the cluster's: kV2 is a new cluster's default.
enum class ApiVersion { kV1, kV2 };

// How requests reach a store.
enum class Transport {
  // Many requests on one stream: the least cost an operation when many are in flight.
  kBatch,
  // One RPC a request.
  kUnary,
};

// Paths of PEM files for a cluster with TLS: the CAs that issued its servers' certificates,
// this client's certificate, and its private key. Files that change are read again.
struct TlsFiles {
  std::string ca;
  std::string cert;
  std::string key;
};

struct ClientOptions {
  // PD members: "host", "host:port", "[::1]:2379", also with http:// before it, several in one text
  // separated by commas. The port is 2379 if there is none. One member that answers is enough; the
  // others are learnt from it.
  std::vector<std::string> pd_addresses = {"127.0.0.1:2379"};

  // All three, only `ca` beside a token, or none for a cluster without TLS.
  TlsFiles tls;

  ApiVersion api_version = ApiVersion::kV2;
  // With API V2: keys of different keyspaces are isolated.
  std::string keyspace = "DEFAULT";

  Transport transport = Transport::kBatch;

  // The time that an operation may take in all, retries included, when the call does not say.
  // Scans, checksums and range deletions, which go from region to region, may take it for each
  // region or page: they continue as long as they make progress.
  std::chrono::milliseconds timeout{20'000};
  // The time that one request to a store may take. An answer that is later is ignored, and the
  // operation continues as if the connection had broken.
  std::chrono::milliseconds request_timeout{5'000};
  // The sum of an operation's waits between attempts.
  std::chrono::milliseconds retry_budget{20'000};

  // Maximum operations in flight; one more is refused with ResourceExhausted.
  uint64_t max_in_flight = 65'536;

  // A batch is cut into requests of at most so many keys and bytes (4 MiB at most), of which so
  // many are in flight. At 0, a request has one key, and one is in flight.
  size_t batch_keys = 512;
  size_t batch_bytes = 128 * 1024;
  size_t batch_parallel = 16;

  // Rows that one request of a scan asks for.
  uint32_t scan_page_rows = 1'024;

  // The time to reach PD and to learn the keyspace before Connect gives up.
  std::chrono::milliseconds connect_timeout{10'000};

  // Maximum RPC threads, up to 64; 0: three quarters of the usable cores, so one on two cores. Each
  // has its own connections to the stores, and is started when the others are busy. With more than
  // one, callbacks and coroutines run concurrently, and operations that are in flight together may
  // reach a store in any order. A number above 64 counts as 64.
  uint32_t threads = 1;

  // A user's token or JWT, in the place of tls.cert and tls.key; at most one of the two. The file
  // is read again when it changes, as that of a Kubernetes service account does.
  std::string token = {};
  std::string token_file = {};

  // A server that cannot be reached is called through another one.
  bool forwarding = true;
  // If set, reads go to a replica on a store whose label "zone" has this value. They return the
  // same data as the leader would.
  std::string zone = {};
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_OPTIONS_H_
