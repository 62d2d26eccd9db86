// MethodGuard: keeps a member from using other key functions or cursors than the cluster's.
//
// A member checks the records of method_records.h at its start. One that lacked them then, such as
// a new member, gets them from the log while it runs. It then refuses the methods that differ.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_METHOD_GUARD_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_METHOD_GUARD_H_

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "framework/fiber/sync.h"
#include "framework/service/method_records.h"
#include "framework/service/service_groups.h"
#include "lockstep/health.h"

namespace lockstep::service {

// For the fibers of shard 0. Borrows the groups. Does nothing without slots or streams.
class MethodGuard final {
 public:
  explicit MethodGuard(ServiceGroups& groups) : groups_(groups) {}

  void Spawn(fiber::Scope& work);
  // Call it before a call is routed. Suspends only until the records have first been compared.
  absl::Status Check(Fiber& fiber, std::string_view method, MonoTime deadline);
  // Suspends until the cluster has the program's records, or has others.
  void AwaitReconciled(Fiber& fiber) { reconciled_.Wait(fiber); }
  void Examine(std::vector<Condition>& found) const;

 private:
  bool IsGuarded(std::string_view method) const;
  [[noreturn]] void Run(Fiber& fiber);
  // Compares the records with the program, and stores those that the cluster lacks.
  absl::Status Reconcile(Fiber& fiber);
  absl::Status CheckSlotsAreOpen(Fiber& fiber);
  absl::Status Read(Fiber& fiber, bool is_linearizable);

  ServiceGroups& groups_;
  fiber::Event compared_;
  fiber::Event reconciled_;
  std::string read_bytes_;
  uint32_t read_version_ = 0;
  std::map<std::string, Incompatibility, std::less<>> refused_;
  std::string change_;
  // Once for each version, or a program that forgets a record would fight one that stores it.
  uint32_t reconciled_version_ = 0;
};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_METHOD_GUARD_H_
