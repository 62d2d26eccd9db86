// lockstep: serves a node, talks to one, runs the simulator, judges histories. Called by the name
// etcdctl, it is that. Called by the name etcd, it is `lockstep serve`.
#include <google/protobuf/stubs/common.h>
#include <unistd.h>

#include <string>
#include <vector>

#include "cli/application.h"
#include "cli/command.h"
#include "cli/printed_text.h"
#include "cli/serve/serve_alone.h"

#if GOOGLE_PROTOBUF_VERSION < 4022000
#include <google/protobuf/stubs/logging.h>
#else
#include "absl/log/globals.h"
#endif

int main(int argc, char** argv) {
  // protobuf would print a line for each malformed request, amid a node's lines of JSON.
#if GOOGLE_PROTOBUF_VERSION < 4022000
  const google::protobuf::LogSilencer silencer;
#else
  absl::SetMinLogLevel(absl::LogSeverityAtLeast::kFatal);
#endif
  lockstep::cli::ProtectTerminal();
  std::vector<std::string> environment;
  for (char** variable = environ; *variable != nullptr; ++variable) {
    environment.emplace_back(*variable);
  }
  const std::string program = argv[0];
  std::vector<std::string> words(argv + 1, argv + argc);
  if (program == "etcd" || program.ends_with("/etcd")) words.insert(words.begin(), "serve");
#ifdef LOCKSTEP_SERVE_ALONE
  const int exit_code = lockstep::cli::ServeAlone(words, environment);
#else
  const int exit_code =
      lockstep::cli::Application(environment, program, words.empty() ? "" : words.front())
          .Run(words);
#endif
  // What a full disk has cut short is no success.
  if (exit_code == lockstep::cli::kExitOk) lockstep::cli::FinishOutput();
  return exit_code;
}
