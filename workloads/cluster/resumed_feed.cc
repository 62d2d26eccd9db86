#include "workloads/cluster/resumed_feed.h"

#include <algorithm>

#include "absl/strings/match.h"
#include "kv/cluster/catalog.h"

namespace lockstep::system {

ranges::Stamp FirstStampAfter(const replica::RestoredGroups& groups) {
  const replica::BackupManifest& manifest = groups.manifest();
  ranges::Stamp last = manifest.timestamp;
  for (const replica::BackupGroup& one : manifest.groups) {
    if (manifest.is_offline && one.hosted && DescriptorOf(*one.hosted))
      last = std::max(last, groups.LastTime(one.id).ns);
  }
  return last + 1;
}

absl::Status CheckResumedFeed(Fiber& fiber, ranges::Client& client, ranges::Stamp lost) {
  // The drill's time limit ends the attempts.
  const auto is_refused = [&](ranges::ChangeCursor& cursor) {
    for (;; fiber.SleepFor(Milliseconds(100))) {
      const absl::Status status = client.ReadChanges(fiber, cursor).status();
      if (status.ok()) return false;
      if (absl::IsOutOfRange(status)) return absl::StrContains(status.message(), "restored");
    }
  };
  ranges::ChangeCursor old{{}, lost};
  if (!is_refused(old)) return absl::InternalError("the feed resumes at a stamp that was lost");
  ranges::ChangeCursor own;
  // The first call only finds the present.
  for (int call = 0; call < 2; ++call) {
    if (is_refused(own)) return absl::InternalError("the feed refuses its own position");
  }
  ++own.history;
  if (!is_refused(own)) return absl::InternalError("the feed resumes in another history");
  return absl::OkStatus();
}

}  // namespace lockstep::system
