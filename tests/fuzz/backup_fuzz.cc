// The backup reader. An input is read as it is, and with its paragraphs as the bodies of records
// that have correct checksums. Whatever comes is a backup or an error.
#include <cstdint>
#include <string>
#include <utility>

#include "absl/strings/str_split.h"
#include "framework/base/check.h"
#include "framework/node/backup/backup_file.h"

namespace lockstep::replica {
namespace {

void Read(Fiber& fiber, std::string bytes) {
  auto reader = BackupReader::Open(fiber, [&](Fiber&) { return std::exchange(bytes, {}); });
  const absl::Status status = reader.ok() ? reader->Verify(fiber) : reader.status();
  CHECK(status.ok() || absl::IsDataLoss(status) || absl::IsFailedPrecondition(status));
}

void Fuzz(Fiber& fiber, const std::string& input) {
  Read(fiber, input);
  std::string framed = "LKSTBKUP";
  BackupWriter writer([&](Fiber&, std::string_view bytes) {
    framed += bytes;
    return absl::OkStatus();
  });
  for (const absl::string_view body : absl::StrSplit(input, "\n--\n", absl::SkipEmpty())) {
    CHECK_OK(writer.Add(fiber, {body.data(), body.size()}));
  }
  CHECK_OK(writer.Finish(fiber));
  Read(fiber, framed);
}

}  // namespace
}  // namespace lockstep::replica

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  lockstep::fiber::Scheduler scheduler;
  lockstep::fiber::Scope scope(scheduler);
  scope.Spawn("fuzz", [&](lockstep::Fiber& fiber) {
    lockstep::replica::Fuzz(fiber, std::string(reinterpret_cast<const char*>(data), size));
  });
  scheduler.RunReady();
  return 0;
}
