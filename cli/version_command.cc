#include <CLI/CLI.hpp>
#include <cstdio>
#include <memory>

#include "cli/client_command.h"
#include "cli/command.h"
#include "kv/api/kv_service.h"

namespace lockstep::cli {

Command AddVersion(CLI::App& root) {
  CLI::App* const app = root.add_subcommand("version", "Print version information");
  return {app, [] {
            std::printf("%s\n", VersionText().c_str());
            return kExitOk;
          }};
}

Command AddEtcdctlVersion(CLI::App& root) {
  CLI::App* const app = root.add_subcommand("version", "Print version information");
  const auto unused = std::make_shared<ClientOptions>();
  AcceptClientFlags(*app, *unused);
  return {app, [unused] {
            const std::string version = kv::KvService::Options().version;
            std::printf("etcdctl version: %s\nAPI version: %s\n", version.c_str(),
                        version.substr(0, version.rfind('.')).c_str());
            return kExitOk;
          }};
}

}  // namespace lockstep::cli
