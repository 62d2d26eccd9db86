#include "workloads/cluster/serial/rig.h"

#include <algorithm>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "framework/edge/http/http_client.h"
#include "sim/wrong_event.h"
#include "workloads/cluster/partition/checked_partition.h"

namespace lockstep::serial {

Rig::Rig(Fiber& its_fiber, runtime::Environment& its_host, sim::Cluster& its_cluster,
         Probes& its_probes, const sim::ClientPlan& its_plan)
    : fiber(its_fiber),
      host(its_host),
      cluster(its_cluster),
      probes(its_probes),
      plan(its_plan),
      random(plan.seed) {
  for (; node < kNodes; ++node) channels.emplace_back(host.scheduler, host.network, Address());
  ChooseNode();
}

void Rig::Fail(const std::string& problem) {
  probes.violation = {absl::StrCat("serial: ", step),
                      absl::StrCat(problem, "; last call: ", last_call_),
                      absl::StrCat("node ", node + 1)};
  sim::NoteWrongEvent();
  for (;;) fiber.SleepFor(Seconds(1));
}

void Rig::Within(Duration limit, const char* problem, absl::FunctionRef<bool()> holds) {
  const Duration pause = std::min(limit / 4, Milliseconds(200));
  for (const MonoTime end = fiber.now() + limit; !holds(); fiber.SleepFor(pause))
    Require(fiber.now() < end, problem);
}

edge::GrpcResult Rig::Call(const std::string& method, const Message& request, int offset) {
  ++probes.calls;
  // A keyspace's port may have moved, so its connections are not kept.
  edge::GrpcChannel fresh(host.scheduler, host.network, Address(offset));
  edge::GrpcResult result =
      (offset == 0 ? channels[node] : fresh)
          .Call(fiber, method, request.SerializeAsString(), {fiber.now() + timeout, &metadata});
  last_call_ = absl::StrCat(method, " with ", system::ShowMessage(request), " gave code ",
                            static_cast<int>(result.code), " ", result.message,
                            absl::CHexEscape(result.response.substr(0, 100)));
  return result;
}

edge::GrpcResult Rig::Expect(const std::string& method, const Message& request, Code code,
                             const std::string& words, int offset) {
  edge::GrpcResult result = Call(method, request, offset);
  Require(result.code == code && absl::StrContains(result.message, words),
          "a call has a wrong status: expected code ", static_cast<int>(code), " ", words);
  return result;
}

std::vector<std::string> Rig::Stream(const std::string& method, const std::string& request,
                                     Code code, int offset) {
  edge::GrpcChannel fresh(host.scheduler, host.network, Address(offset));
  const auto opened = (offset == 0 ? channels[node] : fresh)
                          .OpenStream(fiber, method, {fiber.now() + timeout, &metadata});
  Require(opened.ok(), "a stream does not open: ", method);
  edge::GrpcClientStream& stream = **opened;
  stream.Write(fiber, request);
  stream.EndWrites();
  std::vector<std::string> messages;
  for (std::string message; stream.Read(fiber, &message);) messages.push_back(message);
  Require(stream.status().code == code, "a stream has a wrong status: ", method, " ",
          stream.status().message);
  return messages;
}

std::string Rig::Page(const std::string& target, int status, const std::string& words) {
  const auto page = edge::HttpClient(host.network, Address())
                        .Send(fiber, {"GET", target, {}, ""}, fiber.now() + timeout);
  Require(page.ok(), "a page is not served: ", target);
  Require(page->status == status && absl::StrContains(page->body, words),
          "a page is wrong: ", target, " gave ", page->status, " ", page->body);
  return page->body;
}

std::map<std::string, int64_t> Rig::Metrics() {
  const std::string text = Page("/metrics", 200);
  std::map<std::string, int64_t> values;
  for (const absl::string_view line : absl::StrSplit(text, '\n', absl::SkipEmpty())) {
    const size_t space = line.rfind(' ');
    int64_t value = 0;
    if (line.front() == '#' || !absl::SimpleAtoi(line.substr(space + 1), &value)) continue;
    Require(values.emplace(line.substr(0, space), value).second,
            "a metric is listed twice: ", line);
  }
  return values;
}

admin::v1::StatusResponse Rig::Status() {
  return Ask<admin::v1::StatusResponse>(AdminMethod("Status"), admin::v1::Empty());
}

GroupStatus Rig::StatusOf(GroupId group) {
  const auto status = Status();
  for (const GroupStatus& one : status.groups()) {
    if (one.id() == group.value()) return one;
  }
  Fail("the status lacks a group");
}

void Rig::AwaitRest(Duration limit) {
  const auto rests = [](const GroupStatus& group) {
    return group.leader() != 0 && group.locks() + group.unfinished_votes() == 0;
  };
  for (size_t asked = 0; asked < kNodes; ++asked, node = (node + 1) % kNodes) {
    Within(limit, "a group keeps locks or prepare records, or has no leader", [&] {
      const edge::GrpcResult result = Call(AdminMethod("Status"), admin::v1::Empty());
      admin::v1::StatusResponse status;
      return result.ok() && status.ParseFromString(result.response) &&
             std::ranges::all_of(status.groups(), rests);
    });
  }
}

void Rig::Inside(NodeId id, GroupId group,
                 absl::FunctionRef<void(Fiber&, replica::GroupClient)> work) {
  fiber::Scope scope(cluster.nodes().at(id.value() - 1)->environment(ShardId(0)).scheduler);
  scope.Spawn("serial.inside",
              [&](Fiber& own) { work(own, probes.main_groups.at(id)->Of(group)); });
  while (scope.size() > 0) fiber.SleepFor(kPromptly);
}

}  // namespace lockstep::serial
