// MethodTable: every method of the product's descriptors, and random requests for it.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_METHODS_METHOD_TABLE_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_METHODS_METHOD_TABLE_H_

#include <memory>
#include <string>
#include <vector>

#include "workloads/cluster/conformance/script.h"

namespace google::protobuf {
class Descriptor;
class DescriptorPool;
class DynamicMessageFactory;
class FieldDescriptor;
class MethodDescriptor;
}  // namespace google::protobuf

namespace lockstep::mixed {

struct ServedMethod final {
  // What the manual says of it.
  enum Trait : unsigned {
    kAnybody = 1,  // needs no login
    kAnyUser = 2,  // may serve a user who has no role
    kWrites = 4,   // may change the state
    kVaries = 8,   // the same state may give another answer
    kWaits = 16,   // need not end by itself
    kLocal = 32,   // may succeed without a quorum
  };
  bool Has(unsigned any) const { return (traits & any) != 0; }

  std::string path;
  const google::protobuf::MethodDescriptor* descriptor;
  unsigned traits;
  std::vector<std::string> json_paths{};
};

class MethodTable final {
 public:
  // Fails the script if a method has no traits.
  explicit MethodTable(Script& script);
  ~MethodTable();

  const std::vector<ServedMethod>& methods() const { return methods_; }
  // It leaves alone the members and the users "root" and "nobody", and grants no lease that expires
  // during a run. `stamp`: a recent one of the partitions.
  std::string DrawRequest(const ServedMethod& method, int64_t stamp);
  // Equal responses give equal bytes.
  std::string Canonical(const ServedMethod& method, const std::string& response);

 private:
  using Field = google::protobuf::FieldDescriptor;

  void Add(const google::protobuf::MethodDescriptor& descriptor);
  std::string DrawMessage(const google::protobuf::Descriptor& type, size_t percent);
  std::string DrawBytes(const Field& field);
  int64_t DrawNumber(const Field& field);

  Script& script_;
  const std::unique_ptr<google::protobuf::DescriptorPool> pool_;
  const std::unique_ptr<google::protobuf::DynamicMessageFactory> factory_;
  std::vector<ServedMethod> methods_;
  int64_t stamp_ = 0;
};

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_METHODS_METHOD_TABLE_H_
