#include "cli/member_check.h"

#include <CLI/CLI.hpp>
#include <cstdio>
#include <memory>

#include "absl/strings/str_cat.h"
#include "framework/node/admin_service.h"

namespace lockstep::cli {
namespace {

constexpr Duration kSafetyPollPause = Milliseconds(250);

struct MemberCheckOptions final {
  ClientOptions client;
  std::string member;
  bool removes = false;
  bool waits = false;
  int wait_seconds = 3600;
};

int RunMemberCheck(Fiber& fiber, Client& client, const MemberCheckOptions& options,
                   bool names_member) {
  const char* const action = options.removes ? "remove" : "stop";
  const Client::Answer answer =
      AwaitSafety(fiber, client, names_member ? absl::StrCat(action, " ", options.member) : "",
                  Seconds(options.waits ? options.wait_seconds : 0));
  const int code = ReportSafety("member check", answer,
                                names_member ? absl::StrCat("do not ", action, " ", options.member)
                                             : "copies may be missing");
  const std::string safe = names_member ? absl::StrCat(options.member, " is safe to ", action)
                                        : "every group has all its copies";
  if (code == kExitOk) std::puts(safe.c_str());
  return code;
}

}  // namespace

Client::Answer AwaitSafety(Fiber& fiber, Client& client, const std::string& request,
                           Duration wait) {
  const MonoTime until = fiber.now() + wait;
  for (;; fiber.SleepFor(kSafetyPollPause)) {
    bool may_pass = false;
    // Each endpoint gets the whole timeout, because the check waits for members that hang.
    const auto ask = [&](Fiber& own, size_t at) {
      Client::Answer one{client.endpoint(at).Call(own, replica::kCheckMemberMethod, request,
                                                  own.now() + client.command_timeout())};
      may_pass |= one.may_pass();
      if (one.last.code == edge::GrpcCode::kUnimplemented) {
        one.last.code = edge::GrpcCode::kUnavailable;  // another member may be newer
        one.last.message +=
            " (this check needs the main client port of a member with Lockstep 0.5.0 or later)";
      }
      return one.last;
    };
    Client::Answer answer = client.Try(fiber, Client::Retry::kUntilAnswer, kNoDeadline, ask);
    may_pass &= answer.may_pass();
    const bool is_final = answer.ok() ? answer.last.response.empty() : !may_pass;
    if (is_final || fiber.now() >= until) return answer;
  }
}

int ReportSafety(const std::string& what, const Client::Answer& answer, const std::string& unsafe) {
  if (answer.ok() && answer.last.response.empty()) return kExitOk;
  PrintError(what,
             absl::StrCat(unsafe, ": ", answer.ok() ? answer.last.response : answer.failures));
  return answer.ok() ? kExitFailed : ExitCodeOf(answer);
}

Command AddMemberCheck(CLI::App& member) {
  CLI::App* const app =
      member.add_subcommand("check", "Exit with 0 if a member is safe to stop or remove");
  const auto options = std::make_shared<MemberCheckOptions>();
  CLI::Option* const name =
      app->add_option("MEMBER", options->member,
                      "Name or ID; without one, check that every group has all its copies");
  app->add_flag("--remove", options->removes, "Check a removal instead of a stop")->needs(name);
  app->add_flag("--wait", options->waits, "Wait until the check passes");
  app->add_option("--wait-seconds", options->wait_seconds, "Longest wait with --wait")
      ->check(CLI::Range(1, 31'536'000))
      ->option_text("N (3600)");
  AddClientFlags(*app, options->client);
  return {app, [options, name] {
            return RunClient("member check", options->client, [&](Fiber& fiber, Client& client) {
              return RunMemberCheck(fiber, client, *options, name->count() > 0);
            });
          }};
}

}  // namespace lockstep::cli
