// The messages are written by field number. Generated classes would clash with those of a program
// that also links gRPC's own reflection.
#include "framework/service/reflection.h"

#include <google/protobuf/descriptor.h>

#include <algorithm>
#include <set>

#include "framework/base/varint.h"
#include "framework/gateway/wire_field.h"
#include "framework/service/proto_schema.h"

namespace lockstep::service {
namespace {

// Of ServerReflectionRequest.
constexpr int kFileByFilename = 3;
constexpr int kFileContainingSymbol = 4;
constexpr int kFileContainingExtension = 5;
constexpr int kAllExtensionNumbers = 6;
constexpr int kListServices = 7;
// Of ServerReflectionResponse.
constexpr uint64_t kOriginalRequest = 2;
constexpr uint64_t kFileDescriptorResponse = 4;
constexpr uint64_t kListServicesResponse = 6;
constexpr uint64_t kErrorResponse = 7;

// Longer than any name. protobuf's lookup takes time in the square of a name's length.
constexpr size_t kReflectionRequestBytesMax = 4096;

std::string BytesField(uint64_t number, std::string_view bytes) {
  std::string out;
  base::AppendVarint(number << 3 | 2, out);
  base::AppendVarint(bytes.size(), out);
  out += bytes;
  return out;
}

std::string ReflectionError(edge::GrpcCode code, std::string_view message) {
  const std::string code_field{1 << 3, static_cast<char>(code)};
  return BytesField(kErrorResponse, code_field + BytesField(2, message));
}

class Reflection final {
 public:
  explicit Reflection(const std::vector<std::string>& rpcs) : files_(FilesOf(rpcs)) {
    std::set<std::string> names;
    for (const std::string& rpc : rpcs) names.insert(rpc.substr(0, rpc.find('/')));
    for (const std::string& name : names) services_ += BytesField(1, BytesField(1, name));
  }

  edge::GrpcStatus operator()(Fiber& fiber, const edge::GrpcRequest&,
                              edge::GrpcServerStream& stream) const {
    for (std::string request; stream.Read(fiber, &request);) {
      const auto answer = Answer(request);
      if (!answer) return {edge::GrpcCode::kInvalidArgument, "malformed reflection request"};
      stream.Write(fiber, BytesField(kOriginalRequest, request) + *answer);
    }
    return {};
  }

 private:
  std::optional<std::string> Answer(std::string_view request) const {
    if (request.size() > kReflectionRequestBytesMax) return std::nullopt;
    const auto& pool = *google::protobuf::DescriptorPool::generated_pool();
    while (const auto field = gateway::FirstField(request)) {
      const std::string name(field->payload);
      switch (field->number) {
        case kFileByFilename:
          return Describe(pool.FindFileByName(name));
        case kFileContainingSymbol:
          return Describe(pool.FindFileContainingSymbol(name));
        case kFileContainingExtension:
        case kAllExtensionNumbers:
          return ReflectionError(edge::GrpcCode::kNotFound, "extensions are not listed");
        case kListServices:
          return BytesField(kListServicesResponse, services_);
        default:
          request.remove_prefix(field->bytes.size());
      }
    }
    return std::nullopt;
  }

  std::string Describe(const google::protobuf::FileDescriptor* file) const {
    if (std::ranges::count(files_, file) == 0) {
      return ReflectionError(edge::GrpcCode::kNotFound, "the service has no such file or symbol");
    }
    ProtoFiles needed;
    AddWithImports(*file, needed);
    return BytesField(kFileDescriptorResponse, SerializeFiles(needed));
  }

  ProtoFiles files_;
  std::string services_;
};

}  // namespace

void AddReflection(edge::GrpcRegistry& registry, const std::vector<std::string>& rpcs) {
  const Reflection reflection(rpcs);
  for (const std::string version : {"v1", "v1alpha"}) {
    registry.AddStreaming("/grpc.reflection." + version + ".ServerReflection/ServerReflectionInfo",
                          reflection);
  }
}

}  // namespace lockstep::service
