// Console: how the commands of etcdctl are called, ask and answer.
#ifndef LOCKSTEP_CLI_ETCDCTL_CONSOLE_H_
#define LOCKSTEP_CLI_ETCDCTL_CONSOLE_H_

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "cli/client_command.h"
#include "cli/command.h"
#include "cli/etcdctl/answer_fields.h"
#include "cli/etcdctl/answer_json.h"
#include "cli/printed_text.h"
#include "client/rotation.h"

namespace lockstep::cli {

// By which name the program was called, and in which surroundings.
struct Manner final {
  bool is_etcdctl = false;               // errors and exit codes are etcdctl's then
  std::vector<std::string> environment;  // "NAME=value", the process's

  // Of a variable; "": there is none.
  std::string Variable(std::string_view name) const;
};

// The flags that all of them have.
struct CommonFlags {
  ClientOptions client;
  std::string keyspace;
  std::string form = "simple";  // fields, json, protobuf, simple or table
  bool is_hex = false;
};

class Console final {
 public:
  // `command`: "lease grant".
  Console(const Manner& manner, std::string command, const CommonFlags& flags);

  const Manner& manner() const { return manner_; }
  const std::string& command() const { return command_; }
  const std::string& form() const { return flags_.form; }
  bool is_hex() const { return flags_.is_hex; }
  // As it is to be printed: \x61\x62 with --hex.
  std::string Shown(std::string_view bytes) const;

  // Runs `work` with a client of the chosen etcd keyspace, and returns its exit code.
  int Run(const std::function<int(Fiber&, Client&)>& work,
          server::Interrupts interrupts = server::Interrupts::kEnd) const;

  // Prints an answer in the form that was asked for; `simple` makes the text for people of it.
  template <typename Response, typename Simple>
  void Answer(const Response& response, const Simple& simple) const {
    if (form() == "json") {
      WriteJson(JsonOf(response));
    } else if (form() == "fields") {
      Write(FieldsOf(response, is_hex()));
    } else if (form() == "protobuf") {
      WriteBytes(response.SerializeAsString());
    } else {
      Write(simple(response));
    }
  }
  void Write(const std::string& text) const { WriteOutput(text); }
  // A table with -w table, and otherwise a line with commas for each row.
  std::string Rows(const std::vector<std::string>& header,
                   const std::vector<std::vector<std::string>>& rows) const;
  void WriteJson(const std::string& json) const;
  // A line on standard error that is no failure.
  void Note(const std::string& text) const;
  // How far something is: a line that the next one replaces, if standard error is a terminal.
  void Progress(const std::string& text) const;

  // Says on standard error what went wrong, and returns the exit code of it.
  int Fail(ExitCode code, const std::string& text) const;
  // UNAVAILABLE: no server was reached. INVALID_ARGUMENT: the command line makes no sense.
  int Fail(const absl::Status& status) const;
  // What the process ends with, where nothing is left to say.
  int exit_code(ExitCode code) const;

 private:
  const Manner manner_;
  const std::string command_;
  const CommonFlags& flags_;
};

template <typename Response>
absl::StatusOr<Response> Parse(const Client::Answer& answer) {
  Response response;
  if (answer.ok() && response.ParseFromString(answer.last.response)) return response;
  if (answer.ok()) return absl::UnknownError("the answer is malformed");
  return answer.is_seen ? absl::UnknownError(answer.failures)
                        : absl::UnavailableError(answer.failures);
}

// What a server has answered. UNAVAILABLE: none was reached; UNKNOWN: one has refused, or was lost,
// and the message says how. Suspends.
template <typename Response, typename Request>
absl::StatusOr<Response> Ask(Fiber& fiber, Client& client, std::string_view method,
                             const Request& request, Client::Retry retry) {
  return Parse<Response>(client.Ask(fiber, method, request, retry));
}

// As Ask, again and again while what is wrong may pass: an election, a restart. For whoever has
// something to lose, and is unwound if it takes too long.
template <typename Response, typename Request>
absl::StatusOr<Response> Persist(Fiber& fiber, Client& client, std::string_view method,
                                 const Request& request, Client::Retry retry) {
  for (size_t round = 0;; ++round) {
    const Client::Answer answer = client.Ask(fiber, method, request, retry);
    if (answer.ok() || !answer.may_pass()) return Parse<Response>(answer);
    fiber.SleepFor(client::BackoffPause(round));
  }
}

// A command that asks once and prints the answer.
template <typename Response, typename Request, typename Simple>
int AskOnce(const Console& console, std::string_view method, const Request& request,
            Client::Retry retry, const Simple& simple) {
  return console.Run([&](Fiber& fiber, Client& client) {
    const absl::StatusOr<Response> response = Ask<Response>(fiber, client, method, request, retry);
    if (!response.ok()) return console.Fail(response.status());
    console.Answer(*response, simple);
    return static_cast<int>(kExitOk);
  });
}

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_ETCDCTL_CONSOLE_H_
