// ServiceTest: etcd's services over a group that has one replica and applies at once.
#ifndef LOCKSTEP_TESTS_KV_API_SERVICE_TESTING_H_
#define LOCKSTEP_TESTS_KV_API_SERVICE_TESTING_H_

#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "framework/base/mutant_on.h"
#include "kv/api/errors.h"
#include "kv/api/services.h"
#include "kv/state/mvcc/stored_bytes.h"
#include "tests/framework/log/log_test_support.h"
#include "tests/kv/state/test_kv.h"

namespace lockstep::kv {

// Knows what is left of it, and nothing else.
class FakeDisk final : public runtime::Disk {
 public:
  absl::StatusOr<runtime::Space> FreeSpace(Fiber&) override {
    if (!free_bytes.has_value()) return Refusal();
    return runtime::Space{.total_bytes = 1'000'000, .free_bytes = *free_bytes};
  }
  absl::StatusOr<std::unique_ptr<runtime::File>> Open(Fiber&, const std::string&,
                                                      runtime::OpenMode) override {
    return Refusal();
  }
  absl::Status Rename(Fiber&, const std::string&, const std::string&) override { return Refusal(); }
  absl::Status Remove(Fiber&, const std::string&) override { return Refusal(); }
  absl::Status CreateDirectory(Fiber&, const std::string&) override { return Refusal(); }
  absl::Status RemoveDirectory(Fiber&, const std::string&) override { return Refusal(); }
  absl::Status SyncDirectory(Fiber&, const std::string&) override { return Refusal(); }
  absl::StatusOr<std::vector<std::string>> List(Fiber&, const std::string&) override {
    return Refusal();
  }
  absl::StatusOr<bool> Exists(Fiber&, const std::string&) override { return Refusal(); }

  std::optional<uint64_t> free_bytes;

 private:
  static absl::Status Refusal() { return absl::UnimplementedError("a service needs none of this"); }
};

class CountingRandom final : public runtime::Random {
 public:
  uint64_t Draw(std::string_view) override { return ++drawn_; }

 private:
  uint64_t drawn_ = 99;
};

// Works at once.
class InlineOffload final : public runtime::Offload {
 public:
  void Run(Fiber&, runtime::Lane, absl::FunctionRef<void()> work) override {
    ++runs;
    work();
  }

  int runs = 0;
};

class TestClock final : public runtime::Clock {
 public:
  MonoTime Monotonic() override { return {}; }
  WallTime Wall() override { return wall; }

  WallTime wall{1'700'000'000'000'000'000};
};

// What a service is given, with a clock that stands still.
struct FakeEnvironment final {
  explicit FakeEnvironment(fiber::Scheduler& scheduler)
      : parts{NodeId(22), ShardId(0), scheduler, clock,     random, forbidden,
              disk,       offload,    forbidden, forbidden, trace} {}

  replica::Forbidden forbidden;
  CountingRandom random;
  TestClock clock;
  InlineOffload offload;
  FakeDisk disk;
  replica::NoTrace trace;
  runtime::Environment parts;
};

// Applies at once, remembers what it was asked, fails when told to.
class FakeGroup final : public replica::GroupClient {
 public:
  FakeGroup(TestKv& kv, runtime::Environment& environment, replica::ShardDirectory& directory)
      : GroupClient(environment, directory, GroupId(1)), kv_(kv) {}

  absl::StatusOr<std::string> Propose(Fiber& fiber, std::string command, MonoTime deadline,
                                      machine::Purpose purpose) override {
    ++proposals;
    last_deadline = deadline;
    last_purpose = purpose;
    if (!failure.ok()) return failure;
    MachineOnMap::Context context(kv_.machine.store());
    auto result = kv_.machine.machine().Apply(fiber, command, context);
    ++applied;
    applied_more.WakeAll();
    if (answers_after > Duration(0)) fiber.SleepFor(answers_after);
    return result;
  }
  absl::StatusOr<raft::Index> AwaitApplied(Fiber& fiber, raft::Index at_least,
                                           MonoTime deadline) override {
    while (applied < at_least.value()) {
      if (!applied_more.Wait(fiber, deadline)) return absl::DeadlineExceededError("nothing new");
    }
    return raft::Index(applied);
  }
  absl::Status CatchUp(Fiber&, MonoTime deadline, Duration max_staleness) override {
    last_deadline = deadline;
    last_staleness = max_staleness;
    has_caught_up = true;
    if (failure.ok() && on_catch_up) std::exchange(on_catch_up, nullptr)();
    return failure;
  }
  absl::StatusOr<std::string> Query(Fiber& fiber, std::string request,
                                    replica::Consistency consistency, MonoTime deadline) override {
    last_deadline = deadline;
    last_consistency =
        std::exchange(has_caught_up, false) ? replica::Consistency::kLinearizable : consistency;
    if (!failure.ok()) return failure;
    if (!query_failure.ok()) return query_failure;
    const std::string count = PutActor(Actor::Node(), EncodeCommand(CommandKind::kStoredBytes, ""));
    if (!counts_versions && request.starts_with(count)) {
      return EncodeResponse(EncodeStoredBytesPage(
          {.next = {1, 0}, .other_bytes = static_cast<int64_t>(store_bytes)}));
    }
    return kv_.machine.machine().Query(fiber, request, kv_.machine.store());
  }
  absl::StatusOr<raft::Term> Term(Fiber&, MonoTime) override { return raft::Term(33); }
  absl::StatusOr<replica::ReplicaStatus> Status(Fiber&, MonoTime) override { return status; }
  absl::StatusOr<uint64_t> StoreBytes(Fiber&, MonoTime) override { return store_bytes; }
  absl::StatusOr<std::vector<replica::StorageCounts>> Storage(Fiber&, MonoTime) override {
    return storage;
  }
  absl::Status StartCompaction(Fiber&, MonoTime) override {
    ++compactions;
    return absl::OkStatus();
  }
  absl::StatusOr<std::shared_ptr<const replica::MemberList>> Members(Fiber&, MonoTime) override {
    if (!query_failure.ok()) return query_failure;
    return std::make_shared<const replica::MemberList>(list);
  }
  absl::StatusOr<replica::MemberRefusal> ChangeMembers(Fiber&, replica::MemberChange change,
                                                       MonoTime) override {
    if (!failure.ok()) return failure;
    raft::Configuration configuration;
    configuration.voters = {NodeId(22)};
    const auto seen = replica::WithSights(replica::EncodeMemberChange(change), sights);
    CHECK(seen.has_value());
    return replica::Grant(*seen, configuration, list);
  }
  void AwaitChange(Fiber&, const replica::MemberChange&, MonoTime) override {}
  absl::Status TransferLeadership(Fiber&, NodeId, MonoTime) override { return transfer; }
  absl::Status EnsureAgreed(Fiber&, uint32_t version, MonoTime) override {
    agreed_on = version;
    return agreement;
  }

  static replica::MemberList TheOnlyMember() {
    replica::Member member;
    member.id = NodeId(22);
    member.name = "n1";
    member.peers = {"p:1"};
    member.client_urls = {"c"};
    member.directories = {7};
    return replica::InitialList({member});
  }

  replica::MemberList list = TheOnlyMember();
  std::vector<replica::MemberSight> sights = {{NodeId(22), true, true}};
  absl::Status transfer;
  absl::Status agreement;
  uint32_t agreed_on = 0;

  absl::Status failure;
  absl::Status query_failure;
  Duration answers_after{0};  // of what is proposed
  replica::ReplicaStatus status;
  uint64_t store_bytes = 0;
  bool counts_versions = false;  // otherwise all of store_bytes counts against the quota
  std::vector<replica::StorageCounts> storage;
  int compactions = 0;
  int proposals = 0;
  uint64_t applied = 0;
  fiber::WaitQueue applied_more;
  MonoTime last_deadline;
  machine::Purpose last_purpose = machine::Purpose::kRequest;
  Duration last_staleness{0};
  std::optional<replica::Consistency> last_consistency;
  bool has_caught_up = false;
  // Applies what this node did not know of yet. (Must not suspend.)
  std::function<void()> on_catch_up;

 private:
  TestKv& kv_;
};

// As much room as a test says.
class FakeRoom final : public edge::ResponseRoom {
 public:
  bool Reserve(Fiber&, size_t bytes) override {
    reserved += bytes;
    return has_room;
  }
  edge::GrpcStatus Busy() const override { return ToGrpcStatus(kTooManyRequests); }

  bool has_room = true;
  size_t reserved = 0;
};

// A client that sends all at once and takes everything.
class ScriptedStream final : public edge::GrpcServerStream {
 public:
  explicit ScriptedStream(std::vector<std::string> messages) : incoming_(std::move(messages)) {}
  bool Read(Fiber&, std::string* message) override {
    if (next_ == incoming_.size()) return false;
    *message = incoming_[next_++];
    return true;
  }
  void Write(Fiber&, absl::string_view message) override {
    answers.emplace_back(message.data(), message.size());
  }
  size_t queued_bytes() const override { return 0; }

  std::vector<std::string> answers;

 private:
  std::vector<std::string> incoming_;
  size_t next_ = 0;
};

class ServiceTest : public testing::Test {
 protected:
  ServiceTest() { Serve({.txn_ops_max = 200, .quota_bytes = 10'000'000}); }
  ~ServiceTest() override { mutant::Plant(mutant::Id::kNone); }

  // The same group behind services with other options.
  void Serve(const ServiceOptions& options) {
    registry_ = edge::GrpcRegistry();
    services_ = std::make_unique<Services>(group_, environment_.parts, ClusterId(11), options);
    services_->Register(registry_);
    services_->GuardOthers(registry_);
  }

  template <typename Request>
  edge::GrpcStatus Call(const std::string& method, const Request& request) {
    return CallRaw(method, request.SerializeAsString());
  }
  edge::GrpcStatus CallRaw(const std::string& method, const std::string& message) {
    edge::GrpcStatus status;
    response_.clear();
    kv_.machine.InFiber([&](Fiber& fiber) {
      const edge::GrpcRequest call{method, message, metadata_,   deadline_,
                                   peer_,  room_,   client_name_};
      status = registry_.Find(method)->unary(fiber, call, &response_);
    });
    return status;
  }
  // One message to a method that streams; `answers` are the serialized ones.
  template <typename Request>
  edge::GrpcStatus CallStreaming(const std::string& method, const Request& request,
                                 std::vector<std::string>& answers) {
    edge::GrpcStatus status;
    ScriptedStream stream({request.SerializeAsString()});
    kv_.machine.InFiber([&](Fiber& fiber) {
      const edge::GrpcRequest call{method, "", metadata_, deadline_, peer_, room_};
      status = registry_.Find(method)->streaming(fiber, call, stream);
    });
    answers = std::move(stream.answers);
    return status;
  }
  template <typename Response>
  Response Parsed() {
    Response response;
    CHECK(response.ParseFromString(response_));
    return response;
  }
  static etcdserverpb::PutRequest PutOf(const std::string& key, const std::string& value) {
    return PutOp(key, value).request_put();
  }
  static edge::GrpcStatus Unavailable(const std::string& text) {
    return {edge::GrpcCode::kUnavailable, text};
  }

  TestKv kv_;
  FakeEnvironment environment_{kv_.machine.scheduler()};
  replica::ShardDirectory directory_{1};
  FakeGroup group_{kv_, environment_.parts, directory_};
  std::unique_ptr<Services> services_;
  edge::GrpcRegistry registry_;
  edge::Metadata metadata_;
  MonoTime deadline_ = kNoDeadline;
  std::string peer_;
  std::string client_name_;
  FakeRoom room_;
  std::string response_;
};

inline const std::string kPut = "/etcdserverpb.KV/Put";
inline const std::string kRange = "/etcdserverpb.KV/Range";
inline const std::string kTxn = "/etcdserverpb.KV/Txn";

}  // namespace lockstep::kv

#endif  // LOCKSTEP_TESTS_KV_API_SERVICE_TESTING_H_
