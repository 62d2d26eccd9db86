// BoltBuilder: bbolt files in shapes that only other programs write. It shares no logic with
// kv/bbolt.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_TOOLS_BOLT_BUILDER_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_TOOLS_BOLT_BUILDER_H_

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "kv/bbolt/reader.h"
#include "workloads/cluster/conformance/script.h"

namespace lockstep::mixed {

using BoltContent = std::map<std::string, std::map<std::string, std::string>>;

// A reader must refuse each of these as data loss.
enum class BoltFlaw : uint8_t {
  kNone,
  kNoRoot,
  kLinkToMeta,
  kLinkPastEnd,
  kSharedPage,
  kHighSeparator,
  kTooDeep,
  kSparePage,
  kHighCount,
  kLongValue,
  kGap,
  kUnknownFlags,
  kPlainEntry,
  kShortBucket,
  kShortInlinePage,
  kInlineBranch,
  kLongInlinePage,
  kCount
};

class BoltBuilder final {
 public:
  explicit BoltBuilder(Script& script, BoltFlaw flaw = BoltFlaw::kNone)
      : script_(script), flaw_(flaw) {}

  // Call it once.
  std::string Build(const BoltContent& content);
  // Whether the file had a place for the flaw.
  bool is_flawed() const { return is_flawed_; }

 private:
  struct Item final {
    std::string key;
    std::string value{};
    uint32_t flags = 0;
    uint64_t child = 0;
  };

  bool Plants(BoltFlaw flaw) {
    return flaw == flaw_ && script_.Chance(70) && !std::exchange(is_flawed_, true);
  }
  uint64_t pages() const { return file_.size() / page_bytes_; }
  std::string Encode(uint16_t flags, const std::vector<Item>& items);
  uint64_t AddPage(uint16_t flags, const std::vector<Item>& items);
  uint64_t AddTree(const std::vector<Item>& items, int level = 1);
  std::string AddBucket(const std::vector<Item>& items);
  void WriteMetas(uint64_t root);

  Script& script_;
  const BoltFlaw flaw_;
  const uint32_t page_bytes_ = script_.Chance(3) ? 65536 : 512u << script_.Below(4);
  std::string file_ = std::string(size_t{2} * page_bytes_, '\0');
  bool is_flawed_ = false;
};

// A file in which one read fails, unless `good_reads` is negative.
struct FailingFile final : bbolt::Source {
  explicit FailingFile(std::string_view content, int64_t good_reads = -1)
      : bytes(content), left(good_reads) {}
  absl::Status Read(Fiber& fiber, uint64_t offset, absl::Span<char> into) override;
  uint64_t size() const override { return bytes.size(); }

  std::string_view bytes;
  int64_t left;
  bool has_failed = false;
};

// With the product's reader.
absl::StatusOr<BoltContent> ReadBolt(Fiber& fiber, bbolt::Source& file);

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_TOOLS_BOLT_BUILDER_H_
