// What an undo must know of the objects that kube-apiserver stores.
#ifndef LOCKSTEP_KV_UNDO_KUBERNETES_OBJECTS_H_
#define LOCKSTEP_KV_UNDO_KUBERNETES_OBJECTS_H_

#include <string_view>

namespace lockstep::undo {

// Whether the value is an object, in protobuf or JSON, that has `metadata.deletionTimestamp`.
// False for any other bytes, and for an object that is encrypted.
bool IsMarkedForDeletion(std::string_view value);

}  // namespace lockstep::undo

#endif  // LOCKSTEP_KV_UNDO_KUBERNETES_OBJECTS_H_
