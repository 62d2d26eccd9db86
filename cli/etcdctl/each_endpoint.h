// For the commands that report on each endpoint by itself.
#ifndef LOCKSTEP_CLI_ETCDCTL_EACH_ENDPOINT_H_
#define LOCKSTEP_CLI_ETCDCTL_EACH_ENDPOINT_H_

#include <functional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cli/etcdctl/console.h"
#include "cli/table.h"
#include "framework/fiber/sync.h"

namespace lockstep::cli {

// One endpoint's answer, or why there is none.
template <typename Response>
struct Told final {
  std::string endpoint;
  std::string failure;
  Response response;
  Duration took{0};
};

template <typename Response, typename Request>
void AskEndpoint(Fiber& fiber, Client& client, size_t at, const char* method,
                 const Request& request, Told<Response>& told) {
  told.endpoint = client.endpoints()[at];
  const MonoTime began = fiber.now();
  const edge::GrpcResult result = client.endpoint(at).Call(
      fiber, method, request.SerializeAsString(), began + client.command_timeout());
  told.took += fiber.now() - began;
  if (!result.ok()) {
    told.failure = result.message.empty() ? "no answer" : result.message;
  } else if (!told.response.ParseFromString(result.response)) {
    told.failure = "the answer is malformed";
  }
}

// Asks all endpoints at once: one that hangs does not keep the others back.
template <typename Response>
std::vector<Told<Response>> AskAll(
    Fiber& fiber, Client& client, const std::function<void(Fiber&, size_t, Told<Response>&)>& ask) {
  std::vector<Told<Response>> all(client.endpoints().size());
  size_t open = all.size();
  fiber::Event done;
  fiber::Scope scope(client.scheduler());
  for (size_t i = 0; i < all.size(); ++i) {
    scope.Spawn("endpoint", [&, i](Fiber& asking) {
      ask(asking, i, all[i]);
      if (--open == 0) done.Set();
    });
  }
  done.Wait(fiber);
  return all;
}

// `Status` is etcd's StatusResponse, or that of any service.
template <typename Status>
std::vector<Told<Status>> AskStatuses(Fiber& fiber, Client& client) {
  return AskAll<Status>(fiber, client, [&](Fiber& asking, size_t at, Told<Status>& told) {
    AskEndpoint(asking, client, at, "/etcdserverpb.Maintenance/Status",
                etcdserverpb::StatusRequest(), told);
  });
}

// The cells of `status` and `endpoint status`, which differ in the two that are passed.
template <typename Status>
std::vector<std::string> StatusRow(const Told<Status>& told, const std::string& version,
                                   const std::string& sixth) {
  const Status& status = told.response;
  return {told.endpoint,
          absl::StrCat(absl::Hex(status.header().member_id())),
          version,
          FormatBytes(status.dbsize()),
          status.leader() == status.header().member_id() ? "true" : "false",
          sixth,
          absl::StrCat(status.raftterm()),
          absl::StrCat(status.raftindex()),
          absl::StrCat(status.raftappliedindex())};
}

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_ETCDCTL_EACH_ENDPOINT_H_
