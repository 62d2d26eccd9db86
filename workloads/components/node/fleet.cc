#include "workloads/components/node/fleet.h"

#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "framework/base/status_macros.h"
#include "framework/node/encryption/sealed_disk.h"
#include "framework/node/shard.h"
#include "lockstep/group.h"
#include "lockstep/purge.h"
#include "sim/cluster/sealed_store.h"
#include "workloads/kv/failing_group_calls.h"

namespace lockstep::components {
namespace {

constexpr Duration kFleetPause = Milliseconds(20);

class TextMachine final : public machine::StateMachine {
 public:
  explicit TextMachine(bool is_odd) : is_odd_(is_odd) {}

  absl::StatusOr<std::string> Apply(Fiber& fiber, std::string_view command,
                                    machine::ApplyContext& context) override {
    ASSIGN_OR_RETURN(std::string text, Query(fiber, "", context.store()));
    if (is_odd_ && command == kDivergingCommand) text += "odd";
    context.store().Put(machine::Column::kPrimary, "text", text += command);
    return text;
  }
  absl::StatusOr<std::string> Query(Fiber& fiber, std::string_view,
                                    const machine::StoreView& view) override {
    ASSIGN_OR_RETURN(const auto text, view.Get(fiber, machine::Column::kPrimary, "text"));
    return text.value_or("");
  }
  absl::Status Load(Fiber&, const machine::StoreView&) override { return absl::OkStatus(); }
  uint32_t HighestMachineVersion() const override { return 2; }

 private:
  const bool is_odd_;
};

}  // namespace

std::unique_ptr<machine::StateMachine> MakeTextMachine() {
  return std::make_unique<TextMachine>(false);
}

Fleet::Fleet(sim::Stage& stage, size_t size) : stage_(stage) {
  for (size_t id = 1; id <= size; ++id)
    members_.push_back({&stage.AddHost({NodeId(id), Text("n", id)})});
}

void Fleet::Start(size_t member, replica::NodeOptions options, uint32_t client_threads) {
  sim::SimNode& own = host(member);
  options.cluster = ClusterId(1);
  options.members.clear();
  for (const Member& one : members_) options.members[one.host->id()] = {one.host->name() + ":2380"};
  options.name = own.name();
  options.peer_listen = options.peer_advertise = options.members[own.id()];
  options.client_listen = {own.name() + ":2379"};
  options.client_urls = {"http://" + options.client_listen[0]};
  options.log.segment_bytes = 16 << 10;
  if (!options.make_machine)
    options.make_machine = [member] { return std::make_unique<TextMachine>(member == 2); };
  if (!options.open_store) sim::UseSealedRocks(own, options);
  members_[member].process = std::make_unique<Process>();
  Process& process = *members_[member].process;
  process.options = std::move(options);
  own.Boot([&process](Fiber& fiber, runtime::Environment& given) {
    replica::SealedDisk plain(*process.disk, nullptr, given.random);
    runtime::Environment environment = plain.In(given);
    kv::FailingGroupCalls calls(environment, process.good_group_calls);
    process.exit =
        replica::RunNode(fiber, calls.environment(), process.options, process.shared, process.stop);
  });
  process.disk.emplace(own.environment(ShardId(0)).disk);
  if (client_threads == 0) return;
  process.threads.emplace(process.options, process.shared.directory, client_threads);
  own.StartClientThreads(client_threads,
                         std::bind_front(&replica::ClientThreads::Run, &*process.threads));
}

absl::Status Fleet::Stop(Fiber& fiber, size_t member) {
  members_[member].process->stop.Set();
  for (const MonoTime end = fiber.now() + Seconds(20);
       host(member).state() != sim::SimNode::State::kOff; fiber.SleepFor(kFleetPause)) {
    if (fiber.now() > end) return absl::DeadlineExceededError("the node does not stop");
  }
  return members_[member].process->exit;
}

void Fleet::PowerOff(Fiber& fiber) {
  for (const Member& member : members_) member.host->PowerLoss();
  fiber.SleepFor(kFleetPause);
}

std::optional<replica::ReplicaStatus> Fleet::Status(size_t member, GroupId group) {
  replica::Shard* const shard = members_[member].process->shared.directory.slot(ShardId(0)).shard;
  if (shard == nullptr) return std::nullopt;
  return shard->group(group)->status();
}

size_t Fleet::AwaitLeader(Fiber& fiber) {
  for (const MonoTime end = fiber.now() + Seconds(30);;) {
    fiber.SleepFor(kFleetPause);
    std::set<std::pair<uint64_t, raft::Index>> views;
    for (size_t member = 0; member < size(); ++member) {
      if (!host(member).running()) continue;
      const auto status = Status(member);
      const bool is_settled =
          status && !status->awaits_state && status->applied == status->last_index;
      views.emplace(is_settled ? status->leader.value() : 0,
                    is_settled ? status->applied : raft::Index());
    }
    const uint64_t leader = views.size() == 1 ? views.begin()->first : 0;
    if (leader != 0 && host(leader - 1).running()) return leader - 1;
    if (fiber.now() > end)
      stage_.Fail(Text("the members find no leader: ", members_[0].process->exit));
  }
}

void Fleet::RunOn(Fiber& fiber, size_t member,
                  const std::function<void(Fiber&, replica::GroupClient&)>& task) {
  replica::ShardDirectory& directory = members_[member].process->shared.directory;
  fiber::Event done;
  directory.slot(ShardId(0)).requests->Spawn("trial.task", [&](Fiber& own) {
    replica::GroupClient client(host(member).environment(ShardId(0)), directory, GroupId(1));
    task(own, client);
    done.Set();
  });
  if (!done.Wait(fiber, fiber.now() + Seconds(30))) stage_.Fail("a task on a node does not end");
  done.Wait(fiber);
}

absl::StatusOr<std::string> Fleet::Ask(Fiber& fiber, size_t member, const std::string& command,
                                       GroupId group) {
  absl::StatusOr<std::string> result;
  RunOn(fiber, member, [&](Fiber& own, replica::GroupClient& first) {
    replica::GroupClient client = first.Of(group);
    const Group served(client);
    const MonoTime deadline = own.now() + Seconds(10);
    if (served.AwaitLeader(own, deadline))
      result = command.empty() ? served.Query(own, "", deadline)
                               : served.Propose(own, command, deadline);
  });
  return result;
}

absl::Status Fleet::Purge(Fiber& fiber, size_t member) {
  absl::Status status;
  RunOn(fiber, member, [&](Fiber& own, replica::GroupClient& client) {
    status = PurgeFiles(own, Group(client), own.now() + Seconds(10));
  });
  return status;
}

std::map<std::string, std::string> FilesIn(const sim::SimDiskCore& disk,
                                           const std::string& directory) {
  std::map<std::string, std::string> files;
  for (const auto& [name, inode] : disk.Find(directory)->entries) {
    const std::string path = directory.empty() ? name : Text(directory, "/", name);
    if (inode->is_directory) {
      files.merge(FilesIn(disk, path));
    } else {
      files[path].resize(inode->image.size());
      inode->image.Read(0, absl::MakeSpan(files[path]));
    }
  }
  return files;
}

replica::NodeOptions QuietOptions() {
  replica::NodeOptions options;
  options.tick = Milliseconds(50);
  options.raft.heartbeat_ticks = 2;
  options.raft.election_ticks = 20;
  options.is_new_cluster = true;
  return options;
}

}  // namespace lockstep::components
