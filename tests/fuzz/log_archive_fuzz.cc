// The log archive. An input is read as a segment, as a list of file names, and as --at or --before.
#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/str_split.h"
#include "framework/backups/log/restore_plan.h"
#include "framework/backups/standby/switch_files.h"
#include "framework/base/check.h"

namespace lockstep::backups {
namespace {

void ReadSegment(const std::string& input) {
  const absl::StatusOr<Segment> segment = Segment::Decode(input);
  if (!segment.ok()) return;
  CHECK(Segment::Decode(segment->Encode()).ok());
  for (const Segment::Group& group : segment->groups) {
    const std::optional<replica::ArchivedEntries> archived = group.part.Decode();
    if (!archived || archived->entries.empty()) continue;
    const auto again = replica::ArchivePart::Of(group.part.group, group.part.after, *archived);
    CHECK(again.last == group.part.last && again.Decode().has_value());
    const auto chunk =
        replica::EntriesOfArchivedChunk(replica::MakeArchivedChunk(group.part.group, *archived));
    CHECK(chunk && chunk->entries.size() == archived->entries.size());
  }
}

// Every segment of a range that is called restorable must be in a file.
void ReadNames(const std::string& input) {
  const std::vector<std::string> names = absl::StrSplit(input, '\n');
  const ArchiveListing listing(names);
  const std::vector<Timeline> timelines = listing.Timelines();
  for (const Timeline& timeline : timelines) {
    CHECK_EQ(timeline.RivalsSince(timelines.front()).has_value(),
             timelines.front().RivalsSince(timeline).has_value());
    for (const RestorableRange& range : timeline.ranges) {
      for (uint64_t sequence = range.link.sequence + 1; sequence <= range.last; ++sequence) {
        const Branch* const branch = timeline.BranchAt(sequence);
        CHECK(branch != nullptr);
        const auto files = listing.FilesWith(branch->id, sequence);
        CHECK(!files.empty()) << "a restorable range lacks segment " << sequence;
        if (timeline.Has(branch->id, files.front()->last)) sequence = files.front()->last;
        if (!timeline.Has(branch->id, files.front()->last)) break;
      }
    }
  }
  DescribeRanges(listing);
  // The content of a switch's file begins with its name.
  if (const auto name = SwitchFileName::Parse(input.substr(0, input.find(' ')))) {
    DecodeSwitchFile(*name, input).IgnoreError();
    CHECK(SwitchListing({name->ToString()}, name->id.history).Has(*name));
  }
}

}  // namespace
}  // namespace lockstep::backups

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string input(reinterpret_cast<const char*>(data), size);
  lockstep::backups::ReadSegment(input);
  lockstep::backups::ReadNames(input);
  lockstep::backups::RestorePoint::Parse(input, std::nullopt).IgnoreError();
  lockstep::backups::RestorePoint::Parse(std::nullopt, input).IgnoreError();
  return 0;
}
