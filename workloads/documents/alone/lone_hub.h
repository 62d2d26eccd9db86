// LoneHub: the hub's gate, service and state machine on rows in memory, with a clock that the run
// sets.
//
// Some commands and queries first run on a twin without caches, which must give the same result,
// must fail when one of its reads does, and must not crash on a truncated row. The machine's
// invariants hold after each command.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_ALONE_LONE_HUB_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_ALONE_LONE_HUB_H_

#include <memory>
#include <string>

#include "docs-memory/hub/hub_service.h"
#include "framework/edge/http/http_registry.h"
#include "framework/node/group_client.h"
#include "framework/store/memory_store.h"
#include "workloads/documents/alone/turns.h"
#include "workloads/documents/alone/values.h"

namespace lockstep::docs::alone {

class LoneHub final : private replica::GroupClient, private runtime::Clock {
 public:
  static constexpr char kAdmin[] = "root";
  static constexpr int kMembers = 2;

  LoneHub(Turns& turns, uint32_t version);

  // Starts the service again.
  void Serve(HubServiceOptions options = {});
  edge::HttpHandler& handler() { return *gate_; }
  // In JSON or BSON. The body of a GET becomes its query.
  edge::HttpRequest Request(const std::string& token, const std::string& method,
                            const std::string& path, const Document& body);
  // With `is_flaky`, the group may fail once. The service must then answer 503, and is asked again.
  HubReply Send(const edge::HttpRequest& request);
  HubReply Post(const std::string& token, const std::string& path, const Document& body) {
    return Send(Request(token, "POST", path, body));
  }
  HubReply Get(const std::string& token, const std::string& path, const Document& query) {
    return Send(Request(token, "GET", path, query));
  }
  // The body of a reply that must be a success.
  Document Granted(const HubReply& reply);
  // For everything in the tenant "t", unless `claims` say otherwise.
  std::string MakeToken(const Document& claims = {});
  // These bypass the service.
  HubReply Apply(const HubCall& call);
  Document Command(const std::string& what, const Document& body = {});
  Document Read(const std::string& what, const Document& body, const std::string& token = "");
  // Runs retention until nothing is due. Returns its `wait_ms`.
  int64_t Retain();

  uint32_t version() const { return version_; }
  void Upgrade();
  AllRows Rows() { return ReadAllRows(turns_.fiber, *rows_->Snapshot()); }
  void Load(const AllRows& rows);

  int64_t now_ms;
  int64_t trim_limit = 0;  // the quota in commands, without the refusals of the service
  uint64_t term = 1;
  bool is_flaky = false;
  replica::ReplicaStatus status;

 private:
  using Work = absl::FunctionRef<absl::StatusOr<std::string>(machine::GroupStore&)>;

  absl::StatusOr<std::string> Propose(Fiber& fiber, std::string command, MonoTime,
                                      machine::Purpose) override;
  absl::StatusOr<std::string> Query(Fiber& fiber, std::string request, replica::Consistency,
                                    MonoTime) override;
  absl::Status CatchUp(Fiber&, MonoTime, Duration) override { return MaybeFail(); }
  absl::StatusOr<raft::Index> AwaitApplied(Fiber& fiber, raft::Index at_least,
                                           MonoTime deadline) override;
  absl::StatusOr<replica::ReplicaStatus> Status(Fiber&, MonoTime) override;
  absl::Status EnsureAgreed(Fiber&, uint32_t, MonoTime) override { return MaybeFail(); }
  MonoTime Monotonic() override { return turns_.environment.clock.Monotonic(); }
  WallTime Wall() override { return {now_ms * 1'000'000}; }

  LoneHub(Turns& turns, std::unique_ptr<replica::ShardDirectory> shards);
  absl::Status MaybeFail();
  std::string RunWithFailingReads(Work work);
  void RunWithShortRow(Work work);

  Turns& turns_;
  const std::unique_ptr<replica::ShardDirectory> shards_;
  runtime::Environment devices_;
  store::MemoryStore store_;
  const std::unique_ptr<machine::GroupStore> rows_ = store_.Group(GroupId(1));
  HubMachine machine_;
  uint32_t version_ = machine::kFirstMachineVersion;
  int calls_to_failure_ = 0;
  fiber::WaitQueue applied_;
  HubServiceOptions options_;
  edge::HttpRegistry node_pages_;
  std::unique_ptr<HubService> service_;
  std::unique_ptr<edge::HttpHandler> gate_;
};

// "200", or the status and the code: "409 E_GAP".
std::string OutcomeOf(const HubReply& reply);

}  // namespace lockstep::docs::alone

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_ALONE_LONE_HUB_H_
