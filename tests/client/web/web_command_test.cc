#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>

#include <sstream>
#include <string>
#include <vector>

#include "tests/client/web/test_server.h"
#include "tests/common/rpc/raw_connection.h"
#include "tests/common/tls/pki.h"

namespace flotilla::cli::testing {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

TEST(WebCommandTest, TokensAreCreatedListedAndRevoked) {
  const tls::Pki folder("web_tokens");
  const std::string file = folder.Path("tokens");
  CliHarness cli;
  const CliResult created =
      cli.Run({"web", "token", "create", "ann", "--role", "Admin", "--tokens", file});
  EXPECT_THAT(created.out, ::testing::MatchesRegex("flt_[0-9a-f]{64}\n")) << created.err;
  EXPECT_EQ(
      cli.RunJson({"web", "token", "create", "bob", "--role", "read", "--tokens", file})["role"],
      "read");
  EXPECT_EQ(cli.Run({"web", "token", "list", "--tokens", file}).out,
            "NAME  ROLE\nann   admin\nbob   read\n");
  EXPECT_EQ(cli.Run({"web", "token", "revoke", "ann", "--tokens", file}).code, ExitCode::kOk);
  EXPECT_EQ(cli.Run({"web", "token", "revoke", "ann", "--tokens", file}).code, ExitCode::kNotFound);
  EXPECT_EQ(toolkit::DumpJson(cli.RunJson({"web", "token", "list", "--tokens", file})),
            R"({"tokens":[{"name":"bob","role":"read"}]})");
  EXPECT_EQ(cli.Run({"web", "token", "create", "eve", "--tokens", file}).code, ExitCode::kUsage);
}

TEST(WebCommandTest, ServesUntilItIsInterrupted) {
  CliHarness cli;
  std::ostringstream out;
  cli.SetOutput(&out);
  int port = 0;
  cli.processes().interrupt_after_pauses = 0;
  cli.processes().on_pause = [&] {
    ASSERT_THAT(out.str(), StartsWith("Serving the console and the HTTP API at http://127.0.0.1:"));
    port = std::stoi(out.str().substr(out.str().rfind(':') + 1));
    rpc::RawConnection connection(port);
    ASSERT_TRUE(connection.Send("GET /health HTTP/1.0\r\n\r\n"));
    EXPECT_THAT(connection.ReceiveAll(), StartsWith("HTTP/1.1 200"));
  };
  EXPECT_EQ(cli.Run({"web", "--listen", "127.0.0.1:0"}).code, ExitCode::kOk);
  ASSERT_NE(port, 0);
  EXPECT_FALSE(rpc::RawConnection().Connect(port));
}

TEST(WebCommandTest, AnEmptyVariableDoesNotTurnTheLoginOff) {
  CliHarness cli;
  cli.processes().interrupt_after_pauses = 0;
  setenv("FLOTILLA_WEB_TOKENS", "", /*overwrite=*/1);
  const CliResult result = cli.Run({"web", "--listen", "127.0.0.1:0"});
  unsetenv("FLOTILLA_WEB_TOKENS");
  EXPECT_NE(result.code, ExitCode::kOk);
  EXPECT_THAT(result.err, HasSubstr("FLOTILLA_WEB_TOKENS is empty"));
}

TEST(WebCommandTest, OtherAddressesThanLoopbackRequireTlsAndTokens) {
  // The port is taken, so a command line that passes the checks fails before it listens.
  const web::testing::TestServer other([](auto&, auto&) {}, {.login = true});
  const tls::Pki pki("web_command");
  const tls::Files files = pki.Issue("web");
  ASSERT_EQ(mkfifo(pki.Path("fifo").c_str(), 0600), 0);
  const std::string tokens = "--tokens=" + other.token_file();
  const std::string cert = "--https-cert=" + files.cert;
  const std::string key = "--https-key=" + files.key;
  const std::pair<std::vector<std::string>, std::string> cases[] = {
      {{}, "requires TLS (--https-cert, --https-key) and login (--tokens), or --insecure"},
      {{tokens}, "requires TLS (--https-cert, --https-key), or"},
      {{cert, key}, "requires login (--tokens), or"},
      {{tokens, cert}, "must be given together"},
      {{tokens, cert, "--https-key", files.cert}, "has no private key"},
      {{"--insecure", "--tokens", pki.Path("missing")}, "missing"},
      {{"--insecure", "--tokens", files.cert}, "line 1: "},
      {{"--insecure", "--tokens", pki.Path("fifo")}, "is a pipe"},
      {{"--insecure", "--tokens", ""}, "--tokens: the value is empty"},
      {{"--insecure", "--allow-host", "a b"}, "--allow-host"},
      {{"--insecure", "--allow-origin", "*"}, "is not an origin"},
      {{"--insecure", "--allow-origin", "app.example.com"}, "is not an origin"},
      {{"--insecure", "--allow-origin", "https://app.example.com/page"}, "is not an origin"},
      {{"--insecure", "--tls-cert", files.cert}, "TLS requires three files"},
      {{tokens, cert, key}, "in use"},
      {{"--insecure"}, "in use"}};
  for (const auto& [options, problem] : cases) {
    std::vector<std::string> line = {"web", "--listen", "0.0.0.0:" + std::to_string(other.port())};
    line.insert(line.end(), options.begin(), options.end());
    CliHarness cli;
    cli.processes().interrupt_after_pauses = 0;
    const CliResult result = cli.Run(line);
    EXPECT_NE(result.code, ExitCode::kOk);
    EXPECT_THAT(result.err, HasSubstr(problem));
  }
}

}  // namespace
}  // namespace flotilla::cli::testing
