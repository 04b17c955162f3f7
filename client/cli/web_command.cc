// `flotilla web`: serves the console and the HTTP API, and manages their login tokens.
#include <spdlog/fmt/fmt.h>

#include <CLI/CLI.hpp>
#include <chrono>
#include <cstdlib>
#include <string>
#include <utility>

#include "client/cli/command.h"
#include "client/cli/option_values.h"
#include "client/toolkit/table.h"
#include "client/web/cluster/routes.h"
#include "client/web/data/routes.h"
#include "client/web/sql/routes.h"
#include "client/web/tokens.h"
#include "client/web/web_server.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/rpc/process.h"

namespace flotilla::cli {
namespace {

// For connections to the cluster, and for files.
constexpr size_t kWebOtherFiles = 1024;
constexpr char kTokensVariable[] = "FLOTILLA_WEB_TOKENS";

void AddAllRoutes(web::WebServer& server, const web::SqlOptions& sql,
                  const std::string& local_cluster) {
  web::AddDataRoutes(server.router(), server.services());
  web::AddSqlRoutes(server.router(), server.services(), sql);
  web::AddClusterRoutes(server.router(), server.services(), local_cluster);
}

CLI::Option* AddTokenFileOption(CLI::App& app, std::string& path, const std::string& description) {
  return app.add_option("--tokens", path, description)
      ->type_name(kFileType)
      ->envname(kTokensVariable);
}

class WebCommand final : public Command {
 public:
  void Declare(CLI::App& app) override {
    options_.listen = fmt::format("127.0.0.1:{}", web::kDefaultPort);
    app.add_option("--listen", options_.listen,
                   "Address to listen on; other than loopback, it requires TLS and tokens")
        ->capture_default_str();
    AddTokenFileOption(app, options_.tokens, "Require login with the tokens of this file");
    app.add_option("--https-cert", options_.https_cert, "PEM file of the listener's certificate")
        ->type_name(kFileType);
    app.add_option("--https-key", options_.https_key, "PEM file of the listener's private key")
        ->type_name(kFileType);
    app.add_option("--allow-host", options_.allowed_hosts,
                   "Public name by which browsers reach this server or its proxy; can be repeated")
        ->delimiter(',');
    app.add_option("--allow-origin", options_.allowed_origins,
                   "Origin whose pages may use the API (CORS), such as https://app.example.com; "
                   "can be repeated")
        ->delimiter(',');
    app.add_flag("--insecure", options_.insecure,
                 "Allow addresses that other machines can reach without TLS or without tokens");
    app.add_option("--db", sql_.database, "SQL database of the requests that name none")
        ->capture_default_str();
    app.add_flag("--foreign-keys", sql_.enforces_foreign_keys, "Enforce foreign keys in SQL");
    app.add_option("--local-cluster", local_cluster_,
                   "Directory of the `flotilla up` that runs the cluster, for the restart command "
                   "that the console suggests");
    app.add_option("--cpu-budget", options_.cpu_budget,
                   "Cores that the server may keep busy; the numbers of its threads follow from "
                   "it. 0: those of the machine or its control group")
        ->check(CLI::Range(0, 1024))
        ->capture_default_str();
    app.add_option("--log-level", log_level_, "Lowest level of log lines on standard error")
        ->check(CLI::IsMember({"trace", "debug", "info", "warning", "error"}))
        ->capture_default_str();
    AddExamples(app, {"web", "web token create alice --role admin --tokens tokens.txt",
                      "web --listen 0.0.0.0:8379 --tokens tokens.txt --https-cert web.pem "
                      "--https-key web-key.pem"});
  }

  ExitCode Run(CommandContext& context) override {
    const Console& console = context.console;
    // CLI11 ignores an empty variable, which would turn the login off.
    if (options_.tokens.empty() && std::getenv(kTokensVariable) != nullptr) {
      return console.Fail(absl::InvalidArgumentError(
          fmt::format("{} is empty: set it to the token file, or unset it", kTokensVariable)));
    }
    // Before any thread starts.
    context.processes.CatchInterrupts();
    context.processes.QueueLogLines();
    base::SetLogLevel(log_level_).IgnoreError();
    options_.client = context.client_options;
    options_.max_connections = rpc::FitConnections(options_.max_connections, kWebOtherFiles);
    web::WebServer server(options_, context.open_session);
    if (const absl::Status status = CheckDatabaseName(sql_.database); !status.ok()) {
      return console.Fail(status);
    }
    sql_.has_tls = !options_.https_cert.empty();
    AddAllRoutes(server, sql_, local_cluster_);
    if (const absl::Status status = server.Start(); !status.ok()) return console.Fail(status);
    Print(console, {{{"url", server.url()}},
                    fmt::format("Serving the console and the HTTP API at {}\n", server.url())});
    console.out.flush();
    while (!context.processes.Pause(std::chrono::hours(1))) continue;
    LOG_INFO("web: stopping");
    return ExitCode::kOk;
  }

 private:
  web::WebOptions options_;
  web::SqlOptions sql_;
  std::string local_cluster_;
  std::string log_level_ = "info";
};

class CreateTokenCommand final : public ResultCommand {
 public:
  void Declare(CLI::App& app) override {
    app.add_option("name", name_, "Name of the user or program, for logs and revocation")
        ->required();
    app.add_option("--role", role_,
                   "metrics: read only /metrics; read: view all; write: also change keys; admin: "
                   "also the cluster")
        ->transform(CLI::IsMember({"metrics", "read", "write", "admin"}, CLI::ignore_case))
        ->required();
    TakeTime(app.add_option("--expires", life_seconds_, "How long it is valid; default: for ever"),
             1, 36500.0 * 86'400, Seconds::kWhole);
    AddTokenFileOption(app, path_, "Token file; created if it does not exist")->required();
    AddExamples(app, {"web token create alice --role admin --tokens tokens.txt"});
  }

 private:
  absl::StatusOr<Result> Execute(CommandContext& context) override {
    const int64_t expires_at = life_seconds_ == 0 ? 0
                                                  : context.clock.WallMillis() / 1000 +
                                                        static_cast<int64_t>(life_seconds_);
    ASSIGN_OR_RETURN(const std::string token,
                     web::CreateToken(path_, name_, *web::ParseTokenRole(role_), expires_at));
    if (context.console.err_is_terminal && !context.console.json) {
      context.console.err << "The file holds only the token's hash, so it cannot be shown again.\n";
    }
    return Result{{{"name", name_}, {"role", role_}, {"token", token}}, token + "\n"};
  }

  std::string name_;
  std::string role_;
  double life_seconds_ = 0;
  std::string path_;
};

class ListTokensCommand final : public ResultCommand {
 public:
  void Declare(CLI::App& app) override {
    AddTokenFileOption(app, path_, "Token file")->required();
    AddExamples(app, {"web token list --tokens tokens.txt"});
  }

 private:
  absl::StatusOr<Result> Execute(CommandContext&) override {
    ASSIGN_OR_RETURN(const web::Tokens tokens, web::ReadTokens(path_));
    Json list = Json::array();
    toolkit::Table table({"NAME", "ROLE"});
    for (const web::Token& token : tokens) {
      const std::string role(web::NameOfTokenRole(token.role));
      list.push_back({{"name", token.name}, {"role", role}});
      const int64_t end_ms = token.expires_at * 1000;
      if (end_ms != 0) list.back()["expires_at_ms"] = end_ms;
      table.AddRow(
          {token.name,
           end_ms == 0 ? role : fmt::format("{} until {} UTC", role, toolkit::UtcText(end_ms))});
    }
    return Result{{{"tokens", std::move(list)}}, tokens.empty() ? "no tokens\n" : table.Take()};
  }

  std::string path_;
};

class RevokeTokenCommand final : public ResultCommand {
 public:
  void Declare(CLI::App& app) override {
    app.add_option("name", name_, "Name of the token")->required();
    AddTokenFileOption(app, path_, "Token file")->required();
    AddExamples(app, {"web token revoke alice --tokens tokens.txt"});
  }

 private:
  absl::StatusOr<Result> Execute(CommandContext&) override {
    RETURN_IF_ERROR(web::RevokeToken(path_, name_));
    return Result{{{"revoked", name_}}, fmt::format("token {}: revoked\n", name_)};
  }

  std::string name_;
  std::string path_;
};

}  // namespace

void DeclareWebCommand(CommandTree& tree) {
  tree.Add<WebCommand>(tree.root(), "web", "Serve the console and the HTTP API");
  CLI::App& token =
      tree.AddGroup(*tree.root().get_subcommand("web"), "token", "Manage the login tokens");
  tree.Add<CreateTokenCommand>(token, "create", "Create a token and print it");
  tree.Add<ListTokensCommand>(token, "list", "List the names and roles of the tokens");
  tree.Add<RevokeTokenCommand>(token, "revoke", "Remove a token, which ends its sessions");
}

}  // namespace flotilla::cli
