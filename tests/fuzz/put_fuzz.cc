// ParsePut must accept and read the same as protobuf, or members of two releases would diverge.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "framework/base/check.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/mvcc/write.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  etcdserverpb::PutRequest ours;
  etcdserverpb::PutRequest theirs;
  const auto value = lockstep::kv::ParsePut({reinterpret_cast<const char*>(data), size}, ours);
  CHECK_EQ(value.has_value(), theirs.ParseFromArray(data, static_cast<int>(size)));
  if (!value) return 0;
  ours.set_value(std::string(*value));
  CHECK(ours.SerializeAsString() == theirs.SerializeAsString());
  return 0;
}
