// The formats around a held entry: what is read encodes to bytes that read the same.
#include <cstdint>
#include <string>

#include "framework/base/check.h"
#include "framework/base/checksum.h"
#include "framework/replica/crash_file.h"
#include "framework/replica/held_entry.h"
#include "framework/replica/skipped_entries.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  namespace replica = lockstep::replica;
  const std::string bytes(reinterpret_cast<const char*>(data), size);
  if (const auto token = replica::EntryToken::Parse(bytes))
    CHECK(replica::EntryToken::Parse(token->ToString()) == token);
  if (const auto decision = replica::DecodeEntryDecision(bytes))
    CHECK(replica::DecodeEntryDecision(replica::EncodeEntryDecision(*decision)) == decision);
  if (const auto view = replica::DecodeEntryView(bytes))
    CHECK(replica::DecodeEntryView(replica::EncodeEntryView(*view)) == view);
  if (const auto skips = replica::DecodeEntrySkips(bytes))
    CHECK(replica::DecodeEntrySkips(replica::EncodeEntrySkips(*skips)) == skips);

  // No mutation would find the checksum.
  std::string record = bytes;
  record.resize(sizeof(replica::CrashRecord));
  const uint64_t checksum = lockstep::base::Checksum64(record);
  record.insert(0, reinterpret_cast<const char*>(&checksum), sizeof(checksum));
  for (const replica::CrashRecord& read : replica::ReadCrashRecords(record + bytes)) {
    CHECK(replica::NameOfCause(read.cause) != nullptr);
    CHECK_LE(read.culprit.NameText().size(), read.culprit.name.size());
  }
  return 0;
}
