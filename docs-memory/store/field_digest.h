// A version of a document as the fields that merge independently, and their hashes.
//
// A three-way merge only compares values with the ancestor's, so hashes can stand in for it. Stores
// and hub replicas of all releases must compute the same ones (docs/formats.md).
#ifndef LOCKSTEP_DOCS_MEMORY_STORE_FIELD_DIGEST_H_
#define LOCKSTEP_DOCS_MEMORY_STORE_FIELD_DIGEST_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "docs-memory/bson/value.h"
#include "docs-memory/store/heads.h"

namespace lockstep::docs {

enum class MergeRules : uint8_t { kFields = 1, kMemory = 2 };

using MergePath = std::vector<std::string>;

struct SplitVersion final {
  // In the document's order. An embedded document is an empty one, followed by its fields. So are a
  // memory's tags, with an empty array. A memory's text is the document {at, text, clockAt}.
  std::vector<std::pair<MergePath, Value>> fields;
  Document vector;  // a memory's {vector, vectorLength, vectorModel}
};
SplitVersion SplitForMerge(MergeRules rules, std::string_view document);

// The hash of a missing field.
inline constexpr uint64_t kNoFieldHash = 0;
uint64_t HashOfField(ValueRef value);

class FieldDigest final {
 public:
  static constexpr size_t kChangesMax = 1024;
  static constexpr uint64_t kContent = 1;  // the key of content()

  static uint64_t KeyOfPath(const MergePath& path);
  static uint64_t KeyOfTag(uint64_t hash);

  // Of a deleted document.
  FieldDigest() = default;
  // `version` has the names of the wire (portable.h).
  FieldDigest(MergeRules rules, const Head& version);

  bool is_deleted() const { return content() == kNoFieldHash; }
  // What a deletion conflicts with: a memory's text, or else the whole document.
  uint64_t content() const { return At(kContent); }
  uint64_t vector() const { return At(kVector); }
  int64_t expires_ms() const { return static_cast<int64_t>(At(kExpiry)); }
  uint64_t Of(const MergePath& path) const { return At(KeyOfPath(path)); }
  uint64_t At(uint64_t key) const;
  // The keys and hashes of the fields and of the content.
  std::vector<std::pair<uint64_t, uint64_t>> Values() const;

  // The hashes in which `base` differs. Nothing if there are more than kChangesMax.
  std::optional<std::string> EncodeBase(const FieldDigest& base) const;
  // Nothing if the bytes are malformed. Of a deletion's base, only content() and `text` are known.
  std::optional<FieldDigest> DecodeBase(std::string_view bytes) const;

 private:
  static constexpr uint64_t kVector = 2;
  static constexpr uint64_t kExpiry = 3;

  std::map<uint64_t, uint64_t> hashes_;  // by the hash of the path, or by one of the keys above
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_STORE_FIELD_DIGEST_H_
