// A hub's state machine in memory, called as HubService calls it for the JSON API.
#ifndef LOCKSTEP_TESTS_DOCS_MEMORY_HUB_API_HUB_H_
#define LOCKSTEP_TESTS_DOCS_MEMORY_HUB_API_HUB_H_

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "docs-memory/hub/api_request.h"
#include "docs-memory/hub/hub_machine.h"
#include "framework/base/check.h"
#include "framework/store/memory_store.h"

namespace lockstep::docs {

class ApiHub final : private machine::ApplyContext {
 public:
  // Runs `body` to its end, in a fiber, with a token for the namespace "n" of the tenant "t".
  void Run(const std::function<void()>& body) {
    bool is_done = false;
    fiber::Scope scope(scheduler_);
    scope.Spawn("api", [&](Fiber& fiber) {
      fiber_ = &fiber;
      Claims claims;
      claims.tenant = "t";
      claims.spaces = {"n"};
      claims.permissions = kMayPush | kMayPull | kMayRead | kMayAdmin;
      Apply("token", {{"hash", Value::Binary(0, "hash")}, {"claims", Encode(claims)}});
      body();
      CHECK_OK(machine_.CheckInvariants(fiber, *group_->Snapshot()));
      is_done = true;
    });
    for (scheduler_.RunReady(); !is_done; scheduler_.RunReady()) {
      ++pauses;
      scheduler_.AdvanceTo(scheduler_.now() + pause_length);
    }
  }

  HubReply Query(const std::string& what, const Document& body) {
    return Decoded(machine_.Query(*fiber_, CallOf(what, body), *group_->Snapshot()));
  }
  HubReply Apply(const std::string& what, const Document& body) {
    transaction_ = group_->Begin();
    HubReply reply = Decoded(machine_.Apply(*fiber_, CallOf(what, body), *this));
    CHECK_OK(group_->Commit(*fiber_, std::move(transaction_)));
    return reply;
  }
  bool HasRow(machine::Column column, const std::string& prefix) {
    const auto view = group_->Snapshot();
    const auto row = view->NewIterator(column);
    row->Seek(*fiber_, prefix);
    return row->Valid() && row->key().starts_with(prefix);
  }
  void Upgrade() {
    transaction_ = group_->Begin();
    CHECK_OK(machine_.MigrateToMachineVersion(*fiber_, ++version, *this));
    CHECK_OK(group_->Commit(*fiber_, std::move(transaction_)));
  }
  // A read, or the plan of a write and its commit.
  HubReply Call(const std::string& what, const Document& body) {
    HubReply reply = Query(what, body);
    if (reply.status != 200) return reply;
    if (what == "catalog") return Apply(what, body);
    return IsWrite(*ApiVerbNamed(what)) ? Apply("commit", reply.body) : reply;
  }

  int64_t now_ms = 1'000'000;
  uint32_t version = machine::kFirstMachineVersion;
  int64_t space_limit = 0;
  Document vouched;  // the claims of a JWT, instead of the token
  int pauses = 0;    // times that the machine has let other fibers run
  Duration pause_length = Milliseconds(1);

 private:
  machine::StoreTransaction& store() override { return *transaction_; }
  uint64_t index() const override { return 1; }
  uint64_t term() const override { return 1; }
  uint32_t machine_version() const override { return version; }
  WallTime time() const override { return {now_ms * 1'000'000}; }
  void Publish(std::string /*event*/) override {}

  std::string CallOf(const std::string& what, const Document& body) {
    HubCall call{what, "hash", ++salt_, now_ms, body};
    call.vouched = vouched;
    return EncodeCommand(call, space_limit);
  }
  static HubReply Decoded(const absl::StatusOr<std::string>& result) {
    CHECK_OK(result.status());
    auto reply = DecodeReply(*result);
    CHECK_OK(reply.status());
    return *std::move(reply);
  }

  fiber::Scheduler scheduler_;
  store::MemoryStore rows_;
  const std::unique_ptr<machine::GroupStore> group_ = rows_.Group(GroupId(1));
  std::unique_ptr<machine::StoreTransaction> transaction_;
  HubMachine machine_;
  Fiber* fiber_ = nullptr;
  uint64_t salt_ = 0;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_TESTS_DOCS_MEMORY_HUB_API_HUB_H_
