// NodeService: what a node serves. Serve, an embedded Node and a simulation take the same object.
#ifndef LOCKSTEP_LOCKSTEP_NODE_SERVICE_H_
#define LOCKSTEP_LOCKSTEP_NODE_SERVICE_H_

#include <string>

namespace lockstep {
namespace replica {
struct NodeOptions;
}  // namespace replica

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
};

}  // namespace lockstep

#endif  // LOCKSTEP_LOCKSTEP_NODE_SERVICE_H_
