// The write-ahead log as a start finds it. An input is lines, so that it can be written by hand:
//   write GROUP COUNT        so many entries, synced as one batch
//   elect GROUP              the next term; its entries replace the group's last one
//   compact GROUP            nobody needs the group's entries any more
//   restart                  a new process, and a new segment
//   mark                     the same, and from now on the log writes its sync mark
//   flip FILE OFFSET BITS    damage, of the files in order of their names
//   cut FILE SIZE
//   batch SEED               another batch with a good checksum, of records that nobody would write
//   body BYTES               the same with any bytes
//   file BYTES               a segment of any bytes
// Whatever is found, the log opens or says why not. What only damage was done to opens as it was
// at some time, or not at all.
#include <algorithm>
#include <cstdint>
#include <iterator>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "framework/base/check.h"
#include "framework/log/log_format.h"
#include "framework/log/log_names.h"
#include "framework/log/log_repair.h"
#include "framework/wire/codec.h"
#include "tests/framework/log/log_test_support.h"
#include "workloads/replication/arbitrary.h"

namespace {

using namespace lockstep;           // NOLINT(google-build-using-namespace)
using namespace lockstep::replica;  // NOLINT(google-build-using-namespace)

constexpr size_t kLinesMax = 60;
constexpr size_t kInputBytesMax = size_t{64} * 1024;
constexpr uint64_t kGroups = 3;
using Files = std::map<std::string, std::string>;
const LogIdentity kIdentity{ClusterId(7), NodeId(3), ShardId(0)};

LogOptions SmallSegments() {
  LogOptions options;
  options.segment_bytes = 2048;
  options.prewrite_chunk_bytes = 512;
  return options;
}

class LogFuzz final {
 public:
  LogFuzz() {
    CHECK_OK(bench_.Start());
    NoteState();
  }

  void Do(const std::string& line) {
    const std::vector<std::string> words = absl::StrSplit(line, absl::MaxSplits(' ', 1));
    const std::string& what = words[0];
    const std::string rest = words.size() > 1 ? words[1] : "";
    uint64_t numbers[3] = {};
    size_t count = 0;
    for (const absl::string_view word : absl::StrSplit(rest, absl::MaxSplits(' ', 3))) {
      if (count == 3 || !absl::SimpleAtoi(word, &numbers[count])) break;
      ++count;
    }
    if (what == "flip") return Flip(numbers[0], numbers[1], static_cast<char>(numbers[2]));
    if (what == "cut") return Cut(numbers[0], numbers[1]);
    if (what == "file") return AddFile(rest);
    if (what == "batch") return AddBatch(BodyOf(numbers[0]));
    if (what == "body") return AddBatch(rest);
    if (files_) return;  // what is damaged is not written to
    if (what == "mark") bench_.options.mark_sync_delay = Milliseconds(1);
    if (what == "restart" || what == "mark") CHECK_OK(bench_.Start());
    if (what == "write") Write(1 + numbers[0] % kGroups, numbers[1] % 5);
    if (what == "elect") Elect(1 + numbers[0] % kGroups);
    if (what == "compact") Compact(1 + numbers[0] % kGroups);
  }

  void Finish() {
    const Files& files = Damaged();
    LogBench found(SmallSegments());
    found.disk.SetContents(files);
    const absl::Status opened = found.Open();
    CHECK(opened.ok() || absl::IsDataLoss(opened) || absl::IsFailedPrecondition(opened))
        << opened.ToString();
    if (opened.ok() && !is_foreign_) CHECK(states_.contains(TextOf(found.recovered)));
    if (!absl::IsDataLoss(opened)) return;
    found.disk.SetContents(files);
    absl::Status repaired;
    found.InFiber(
        [&](Fiber& fiber) { repaired = RepairLog(fiber, found.disk, "wal", kIdentity).status(); });
    if (!repaired.ok()) return;
    const absl::Status again = found.Open();
    CHECK(again.ok()) << "a repaired log does not open: " << again.ToString();
  }

 private:
  struct Group final {
    uint64_t term = 1;
    uint64_t last = 0;
    uint64_t compacted = 0;
  };

  void Write(uint64_t id, uint64_t more) {
    Group& group = groups_[id];
    const uint64_t first = group.last + 1;
    group.last += 1 + more;
    bench_.Append(GroupId(id), Entries(++writes_, group.term, first, group.last));
    NoteState();
  }
  void Elect(uint64_t id) {
    Group& group = groups_[id];
    ++group.term;
    if (group.last > group.compacted) --group.last;
    Write(id, 0);
  }
  void Compact(uint64_t id) {
    Group& group = groups_[id];
    if (group.last == group.compacted) return;
    group.compacted = group.last;
    bench_.log->Compact(GroupId(id), Meta(group.last, group.term));
    bench_.log->RecordCompactions();
    NoteState();
  }
  // What a start would find now.
  void NoteState() {
    bench_.Pump();
    LogBench copy(SmallSegments());
    copy.disk.SetContents(bench_.disk.Contents());
    CHECK_OK(copy.Open());
    states_.insert(TextOf(copy.recovered));
  }

  // The files of a process that is gone.
  Files& Damaged() {
    if (!files_) {
      extent_ = bench_.log->segments().empty() ? SegmentExtent{} : bench_.log->segments().back();
      next_batch_ = bench_.log->last_batch() + 1;
      bench_.Kill();
      files_ = bench_.disk.Contents();
    }
    return *files_;
  }
  std::string* FileAt(uint64_t place) {
    Files& files = Damaged();
    if (files.empty()) return nullptr;
    return &std::next(files.begin(), static_cast<ptrdiff_t>(place % files.size()))->second;
  }
  void Flip(uint64_t file, uint64_t offset, char bits) {
    std::string* const bytes = FileAt(file);
    if (bytes == nullptr || bytes->empty()) return;
    char& one = (*bytes)[offset % bytes->size()];
    one = static_cast<char>(one ^ bits);
  }
  void Cut(uint64_t file, uint64_t size) {
    std::string* const bytes = FileAt(file);
    if (bytes != nullptr) bytes->resize(std::min<uint64_t>(size, bytes->size()));
  }
  void AddFile(const std::string& bytes) {
    is_foreign_ = true;
    Damaged()[PathIn("wal", SegmentName(extent_.sequence + 1))] = bytes;
  }

  static std::string BodyOf(uint64_t seed) {
    std::string body;
    wire::EncodeLogBatch(wire::Arbitrary(seed).Batch(), seed % 3, &body);
    return body;
  }
  void AddBatch(std::string body) {
    Files& files = Damaged();
    if (extent_.sequence == 0) return;
    is_foreign_ = true;
    body.resize((body.size() + kLogAlignment - 1) / kLogAlignment * kLogAlignment);
    const uint64_t seed = PlaceSeed(kIdentity, extent_.sequence, extent_.used_bytes);
    const BatchHeader header = MakeBatchHeader(seed, next_batch_++, body);
    std::string& file = files[PathIn("wal", SegmentName(extent_.sequence))];
    file.resize(extent_.used_bytes);
    file.append(reinterpret_cast<const char*>(&header), sizeof(header));
    file.append(body);
    extent_.used_bytes = file.size();
  }

  LogBench bench_{SmallSegments()};
  std::map<uint64_t, Group> groups_;
  std::set<std::string> states_;  // that a start would have found at some time
  uint64_t writes_ = 0;
  std::optional<Files> files_;  // once there was damage
  SegmentExtent extent_;        // of the newest segment, then
  uint64_t next_batch_ = 0;
  bool is_foreign_ = false;  // something is in it that no log of ours wrote
};

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size > kInputBytesMax) return 0;
  const std::string text(reinterpret_cast<const char*>(data), size);
  LogFuzz log;
  size_t lines = 0;
  for (const std::string& line : std::vector<std::string>(absl::StrSplit(text, '\n'))) {
    if (++lines > kLinesMax) break;
    log.Do(line);
  }
  log.Finish();
  return 0;
}
