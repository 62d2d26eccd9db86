#include "sim/cluster/log_damage.h"

#include <algorithm>
#include <cstring>
#include <map>
#include <optional>
#include <string>

#include "framework/log/log_names.h"
#include "framework/log/log_scan.h"
#include "framework/log/sync_mark.h"

namespace lockstep::sim {
namespace {

struct BegunSegment final {
  std::string path;
  uint64_t end = 0;        // of its last durable batch
  bool is_marked = false;  // a durable sync mark covers all of it
};

uint64_t WriteBackSyncMark(SimDiskCore& disk, const std::string& directory,
                           const replica::LogIdentity& identity) {
  uint64_t batch = 0;
  for (const char* name : replica::kSyncMarkNames) {
    const std::string path = replica::PathIn(directory, name);
    const InodeRef file = disk.Find(path);
    if (file == nullptr) continue;
    file->image.WriteBack();
    const auto mark = replica::DecodeSyncMark(identity, disk.SyncedImage(path).value_or(""));
    if (mark) batch = std::max(batch, mark->batch);
  }
  return batch;
}

std::optional<BegunSegment> ReadBegunSegment(SimDiskCore& disk, const std::string& directory,
                                             uint64_t sequence) {
  const std::string path = replica::PathIn(directory, replica::SegmentName(sequence));
  const std::string bytes = disk.SyncedImage(path).value_or("");
  replica::SegmentHeader header{};
  if (bytes.size() < sizeof(header)) return std::nullopt;
  std::memcpy(&header, bytes.data(), sizeof(header));
  const replica::LogIdentity identity{ClusterId(header.cluster), NodeId(header.node),
                                      ShardId(header.shard)};
  const auto scanned = replica::ScanSegment(identity, sequence, 0, bytes);
  if (!scanned.ok() || scanned->batches.empty()) return std::nullopt;
  // A batch that is being written shares a sector with the one before it.
  return BegunSegment{
      path, scanned->end,
      WriteBackSyncMark(disk, directory, identity) >= scanned->batches.back().batch &&
          !disk.Find(path)->image.has_unsynced()};
}

// The segments of each log, oldest first.
std::vector<std::vector<BegunSegment>> LogsOnDisk(SimDiskCore& disk) {
  std::vector<std::vector<BegunSegment>> logs;
  for (const std::string& parent : disk.List("").value_or(std::vector<std::string>())) {
    const std::string directory = replica::PathIn(parent, "log");
    std::vector<BegunSegment> segments;
    for (const std::string& name : disk.List(directory).value_or(std::vector<std::string>())) {
      const std::optional<uint64_t> sequence = replica::SequenceOf(name);
      if (!sequence) continue;
      if (const auto segment = ReadBegunSegment(disk, directory, *sequence))
        segments.push_back(*segment);
    }
    if (!segments.empty()) logs.push_back(segments);
  }
  return logs;
}

}  // namespace

std::vector<SimDiskCore::DamageSite> PrepareDamageSites(SimDiskCore& disk) {
  std::map<std::string, uint64_t> ends;
  for (const SimDiskCore::DamageSite& site : disk.DamageSites()) ends[site.path] = site.end;
  for (const std::vector<BegunSegment>& log : LogsOnDisk(disk)) {
    for (const BegunSegment& segment : log) {
      uint64_t& end = ends[segment.path];
      end = segment.is_marked ? segment.end : end / kSectorBytes * kSectorBytes;
    }
  }
  std::vector<SimDiskCore::DamageSite> sites;
  for (const auto& [path, end] : ends) {
    if (end > 0) sites.push_back({path, end});
  }
  return sites;
}

bool EraseEndOfLog(SimDiskCore& disk, uint64_t which, uint64_t bytes) {
  const std::vector<std::vector<BegunSegment>> logs = LogsOnDisk(disk);
  if (logs.empty()) return false;
  const BegunSegment& newest = logs[which % logs.size()].back();
  if (!newest.is_marked) return false;
  const uint64_t from = (newest.end - std::min(bytes, newest.end)) / kSectorBytes * kSectorBytes;
  for (uint64_t at = from; at < newest.end; at += kSectorBytes)
    disk.Find(newest.path)->damage.Overwrite(at, "", FaultClass::kLostWrite);
  return true;
}

}  // namespace lockstep::sim
