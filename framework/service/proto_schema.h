// What the .proto files that are linked into the program say about a service's methods.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_PROTO_SCHEMA_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_PROTO_SCHEMA_H_

#include <string>
#include <string_view>
#include <vector>

#include "framework/service/handlers.h"

namespace google::protobuf {
class FileDescriptor;
}  // namespace google::protobuf

namespace lockstep::service {

using ProtoFiles = std::vector<const google::protobuf::FileDescriptor*>;

// Whether a method's name has the form "package.Service/Method".
inline bool IsRpc(std::string_view name) { return name.find('/') != name.npos; }
std::vector<std::string> RpcsOf(Handlers handlers);
// Says how the handler differs from the rpc's declaration.
absl::Status CheckRpc(const std::string& rpc, const Handlers::Handler& handler);

// Appends the file and then its imports, unless they are there.
void AddWithImports(const google::protobuf::FileDescriptor& file, ProtoFiles& files);
ProtoFiles FilesOf(const std::vector<std::string>& rpcs);
// Each file's descriptor as field 1: a FileDescriptorSet, or reflection's FileDescriptorResponse.
std::string SerializeFiles(const ProtoFiles& files);

// The message serialized deterministically; a malformed one as it is.
std::string Normalized(const std::string& type, std::string_view bytes);

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_PROTO_SCHEMA_H_
