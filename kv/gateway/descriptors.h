// The descriptors of the protos that clients use: a serialized google.protobuf.FileDescriptorSet,
// which protoc writes when the program is built.
#ifndef LOCKSTEP_KV_GATEWAY_DESCRIPTORS_H_
#define LOCKSTEP_KV_GATEWAY_DESCRIPTORS_H_

#include <string_view>

namespace lockstep::kv {

std::string_view Descriptors();

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_GATEWAY_DESCRIPTORS_H_
