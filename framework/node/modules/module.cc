#include "lockstep/module.h"

#include "framework/node/node_options.h"

namespace lockstep {
namespace {

class TaskModule final : public Module {
 public:
  TaskModule(const ModuleHost& host, const NodeTask& task)
      : group_(host.group), environment_(host.environment), task_(task) {}

  void Spawn(fiber::Scope& work) override {
    work.Spawn("node.task", [this](Fiber& fiber) { task_(fiber, group_, environment_); });
  }

 private:
  const Group group_;
  runtime::Environment& environment_;
  const NodeTask& task_;
};

}  // namespace

void AddModule(replica::NodeOptions& node, ModuleSpec spec) {
  if (spec.make_machine)
    std::erase_if(node.modules, [](const auto& one) { return one->make_machine != nullptr; });
  // A node has one of each. Simulations and released programs find them in these fields.
  if (spec.make_machine) node.make_machine = spec.make_machine;
  if (!spec.service.empty()) node.backup.service = spec.service;
  if (spec.authorize_admin) node.backup.authorize_http = spec.authorize_admin;
  if (spec.predates_versions) node.initial_machine_version = machine::kFirstMachineVersion;
  for (const auto& [id, make_machine] : spec.groups) {
    replica::GroupOptions& group = node.groups.emplace_back();
    group.group = id;
    group.make_machine = make_machine;
  }
  node.modules.push_back(std::make_shared<const ModuleSpec>(std::move(spec)));
}

void AddTask(replica::NodeOptions& node, NodeTask task) {
  const auto start = [own = std::move(task)](const ModuleHost& host) {
    if (host.is_first_group) host.Start<TaskModule>(own);
  };
  AddModule(node, {.start = start});
}

}  // namespace lockstep
