// The files of incremental backups. An input is read as a name, as a file, and with its paragraphs
// as records that have correct checksums. A valid file must fail once it is cut or a bit flips.
#include <cstdint>
#include <string>

#include "absl/strings/str_split.h"
#include "framework/base/check.h"
#include "framework/base/checksum.h"
#include "kv/partitions/backup/chain.h"

namespace lockstep::ranges {
namespace {

struct StringSource final : runtime::ByteSource {
  absl::Status Read(Fiber&, uint64_t offset, absl::Span<char> into) override {
    CHECK_EQ(bytes.copy(into.data(), into.size(), offset), into.size());
    return absl::OkStatus();
  }
  uint64_t size() const override { return bytes.size(); }

  std::string bytes;
};

std::optional<std::vector<Change>> Read(Fiber& fiber, const std::string& bytes) {
  StringSource source;
  source.bytes = bytes;
  ChangeFileReader reader(source);
  std::vector<Change> changes;
  absl::Status status = reader.ReadHeader(fiber).status();
  if (status.ok()) {
    status = reader.ReadChanges(fiber, [&](const Change& change) {
      changes.push_back(change);
      return absl::OkStatus();
    });
  }
  CHECK(status.ok() || absl::IsDataLoss(status) || absl::IsFailedPrecondition(status));
  return status.ok() ? std::optional(changes) : std::nullopt;
}

void Fuzz(Fiber& fiber, const std::string& input) {
  if (const auto link = ChainLink::OfFileName(input)) CHECK(link->after >= 0);
  Read(fiber, input);
  Read(fiber, "LKSTFEED" + ChangeFileWriter().Frame(input));
  constexpr ChangeFileHeader kHeader{1, 2, 3, 100};
  ChangeFileWriter writer;
  std::string file = writer.Begin(kHeader);
  for (const absl::string_view body : absl::StrSplit(input, "\n--\n"))
    file += writer.Frame({body.data(), body.size()});
  const auto changes = Read(fiber, file + writer.End());
  if (!changes) return;
  writer = {};
  file = writer.Begin(kHeader);
  file += writer.Add(*changes);
  file += writer.End();
  CHECK(Read(fiber, file) == changes);
  const size_t at = base::Checksum64(input) % file.size();
  CHECK(!Read(fiber, file.substr(0, at)));
  file[at] ^= 1;
  CHECK(!Read(fiber, file));
}

}  // namespace
}  // namespace lockstep::ranges

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  lockstep::fiber::Scheduler scheduler;
  lockstep::fiber::Scope scope(scheduler);
  scope.Spawn("fuzz", [&](lockstep::Fiber& fiber) {
    lockstep::ranges::Fuzz(fiber, std::string(reinterpret_cast<const char*>(data), size));
  });
  scheduler.RunReady();
  return 0;
}
