// NodeService: what a node serves. Serve, an embedded Node and a simulation take the same object.
#ifndef LOCKSTEP_LOCKSTEP_NODE_SERVICE_H_
#define LOCKSTEP_LOCKSTEP_NODE_SERVICE_H_

#include <string>
#include <vector>

#include "lockstep/setting.h"  // IWYU pragma: export

namespace lockstep {
namespace replica {
struct NodeOptions;
}  // namespace replica

struct ClientLimits;

// Most programs use Service (service.h). Derive from this class for a service with a protocol or
// groups of its own. The object must outlive every node that it configures.
class NodeService {
 public:
  virtual ~NodeService() = default;

  // Names the service in data directories, backups and messages. It must not change.
  virtual std::string name() const = 0;
  // Sets the state machine and the methods. Called for each node before it starts; does not
  // suspend.
  virtual void Configure(replica::NodeOptions& options) const = 0;

  // The settings of the service and of its modules. Serve sets their variables once, before
  // Configure, so declare those `mutable`. In a Node or a simulation they keep their values.
  virtual std::vector<Setting> DeclareSettings() const { return {}; }
  // Null, or the limits that the service enforces. Serve has flags for them, and sets them
  // likewise.
  virtual ClientLimits* enforced_limits() const { return nullptr; }
};

}  // namespace lockstep

#endif  // LOCKSTEP_LOCKSTEP_NODE_SERVICE_H_
