// The messages of a census: whatever is accepted survives a round trip.
#include <cstddef>
#include <cstdint>
#include <string>

#include "framework/base/check.h"
#include "framework/node/safety/copy_report.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const auto reports = lockstep::replica::DecodeCopyReports(std::string(data, data + size));
  if (!reports) return 0;
  const std::string bytes = lockstep::replica::EncodeCopyReports(*reports);
  const auto again = lockstep::replica::DecodeCopyReports(bytes);
  CHECK(bytes.size() == size && again && lockstep::replica::EncodeCopyReports(*again) == bytes);
  return 0;
}
