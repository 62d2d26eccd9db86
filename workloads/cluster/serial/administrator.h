// Administrator: changes the catalog one call at a time, and predicts every answer.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_SERIAL_ADMINISTRATOR_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_SERIAL_ADMINISTRATOR_H_

#include <map>
#include <string>
#include <vector>

#include "workloads/cluster/serial/rig.h"

namespace lockstep::serial {

// The methods suspend.
class Administrator final {
 public:
  explicit Administrator(Rig& rig) : rig_(rig) {}

  // Goes from a cluster without a system group to one with partitions.
  void SetUp();

  // Random operations.
  void CreateKeyspace();
  void ChangeSetting();
  void CheckCatalog();
  void CheckPort();

  // Longer steps.
  void InterruptCreation();
  void BlockPort();
  void SaveSnapshot();
  void OpenPortWithAuth();

  void AddRoot();
  void LogIn(int offset);
  void Set(const std::string& name, int64_t value, Code code = Code::kOk,
           const std::string& words = "");
  // The keys lack the prefix.
  std::map<std::string, std::string> List(const std::string& prefix);
  const std::vector<std::string>& bounds() const { return bounds_; }
  GroupId first_partition() const { return first_partition_; }

 private:
  struct Keyspace final {
    GroupId group;
    bool is_closed = false;
  };

  void CreatePartitions();
  void NoteCreated(const admin::v1::CreateKeyspaceRequest& request, bool is_closed);
  // Words of the error, or "" if the keyspace may have the offset.
  std::string OffsetProblem(const std::string& keyspace, int64_t offset) const;
  int OffsetOf(const std::string& keyspace) const;
  int64_t DrawOffset();
  void CheckServed(const std::string& keyspace);
  void CheckNodes(const admin::v1::StatusResponse& status);

  Rig& rig_;
  std::map<std::string, Keyspace> keyspaces_ = {{"system", {GroupId(2)}}};
  std::map<std::string, std::string> settings_;
  std::vector<std::string> bounds_;
  GroupId first_partition_;
  GroupId next_group_{3};
  bool has_root_ = false;
};

}  // namespace lockstep::serial

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_SERIAL_ADMINISTRATOR_H_
