// The records of the outcome journal, and the reports that carry them to peers: what is read
// encodes to bytes that read the same.
#include <cstdint>
#include <cstring>
#include <string>

#include "framework/base/check.h"
#include "framework/base/checksum.h"
#include "framework/replica/build_report.h"
#include "framework/replica/outcome_records.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  namespace replica = lockstep::replica;
  const std::string bytes(reinterpret_cast<const char*>(data), size);
  replica::DecodeTailOutcomes(bytes);
  // No mutation would find the checksum.
  const uint64_t checksum = lockstep::base::Checksum64(bytes);
  std::string record(sizeof(checksum), '\0');
  std::memcpy(record.data(), &checksum, sizeof(checksum));
  record += bytes;
  replica::ShardOutcomes groups;
  replica::ReadOutcomeRecords(record + record, groups);
  for (const auto& [id, known] : groups) {
    const std::string tail = replica::EncodeTailOutcomes({known.end(), known});
    CHECK(replica::DecodeTailOutcomes(tail).known == known);
  }
  if (const auto report = replica::DecodeBuildReport("builds/1" + bytes))
    CHECK(replica::DecodeBuildReport(replica::EncodeBuildReport(*report)) == report);
  return 0;
}
