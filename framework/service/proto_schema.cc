#include "framework/service/proto_schema.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/message.h>

#include <algorithm>
#include <memory>

#include "absl/strings/str_cat.h"

namespace lockstep::service {
namespace {

namespace pb = google::protobuf;

const pb::MethodDescriptor* FindRpc(const std::string& rpc) {
  const size_t slash = rpc.find('/');
  const pb::ServiceDescriptor* const service =
      pb::DescriptorPool::generated_pool()->FindServiceByName(rpc.substr(0, slash));
  return service == nullptr ? nullptr : service->FindMethodByName(rpc.substr(slash + 1));
}

}  // namespace

std::vector<std::string> RpcsOf(Handlers handlers) {
  std::vector<std::string> rpcs;
  for (const auto& [name, versions] : handlers.all(Handlers::Kind::kMethod)) {
    if (IsRpc(name)) rpcs.push_back(name);
  }
  return rpcs;
}

absl::Status CheckRpc(const std::string& rpc, const Handlers::Handler& handler) {
  const pb::MethodDescriptor* const method = FindRpc(rpc);
  if (method == nullptr) {
    return absl::NotFoundError(absl::StrCat("no .proto file of this program declares the rpc ", rpc,
                                            "; write package.Service/Method"));
  }
  if (method->client_streaming()) {
    return absl::UnimplementedError(
        absl::StrCat("the rpc ", rpc, " streams its requests; only responses can stream"));
  }
  if (method->server_streaming() != (handler.resume != nullptr)) {
    return absl::InvalidArgumentError(
        absl::StrCat("the rpc ", rpc,
                     method->server_streaming()
                         ? " streams; declare it as a lockstep::ServerStream, and give both "
                           "messages a field `cursor` of one type"
                         : " is declared as a lockstep::ServerStream, so it must return a stream"));
  }
  const std::string input(method->input_type()->full_name());
  const std::string response(method->output_type()->full_name());
  if (input == handler.input_type && response == handler.response_type) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("the rpc ", rpc, " takes ", input, " and returns ",
                                                 response, ", but its handler has other types"));
}

void AddWithImports(const pb::FileDescriptor& file, ProtoFiles& files) {
  if (std::ranges::count(files, &file) > 0) return;
  files.push_back(&file);
  for (int i = 0; i < file.dependency_count(); ++i) AddWithImports(*file.dependency(i), files);
}

ProtoFiles FilesOf(const std::vector<std::string>& rpcs) {
  ProtoFiles files;
  for (const std::string& rpc : rpcs) AddWithImports(*FindRpc(rpc)->file(), files);
  return files;
}

std::string SerializeFiles(const ProtoFiles& files) {
  pb::FileDescriptorSet set;
  for (const pb::FileDescriptor* file : files) file->CopyTo(set.add_file());
  return set.SerializeAsString();
}

std::string Normalized(const std::string& type, std::string_view bytes) {
  const auto* descriptor = pb::DescriptorPool::generated_pool()->FindMessageTypeByName(type);
  const std::unique_ptr<pb::Message> message(
      pb::MessageFactory::generated_factory()->GetPrototype(descriptor)->New());
  const bool is_valid = message->ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
  return is_valid ? internal::SerializeDeterministically(*message) : std::string(bytes);
}

}  // namespace lockstep::service
