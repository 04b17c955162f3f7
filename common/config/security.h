// TLS and access options, the same for store and PD. See docs/operating/security.md.
#ifndef FLOTILLA_COMMON_CONFIG_SECURITY_H_
#define FLOTILLA_COMMON_CONFIG_SECURITY_H_

#include <string>
#include <string_view>
#include <vector>

namespace flotilla::config {

class OptionSet;

struct Security {
  // PEM files; all three or none.
  std::string ca;
  std::string cert;
  std::string key;
  // Plaintext where others than this machine can listen.
  bool insecure = false;
  // Names of certificates by role: a common name or an alternative name. One that begins with '*'
  // stands for all that end with the rest.
  std::vector<std::string> client_names = {"flotilla-client"};
  std::vector<std::string> store_names = {"flotilla-store"};
  std::vector<std::string> pd_names = {"flotilla-pd"};
  std::vector<std::string> admin_names = {"flotilla-admin"};
  std::vector<std::string> metrics_names = {"flotilla-metrics"};

  bool has_tls() const { return !cert.empty(); }
};

// An option that holds an address which the server listens on.
struct ListenOption {
  std::string name;
  const std::string* address;
};

// As security.ca and so on, and `insecure`, with the checks of all together: addresses that other
// machines can reach take TLS, or --insecure. Everything must outlive `options`.
void AddSecurity(OptionSet& options, Security& security, std::vector<ListenOption> addresses);

// Whether only this machine can reach what listens at `address`, host:port: its host is localhost
// or an address of the loopback network. Other names are not looked up.
bool IsLoopback(std::string_view address);

}  // namespace flotilla::config

#endif  // FLOTILLA_COMMON_CONFIG_SECURITY_H_
