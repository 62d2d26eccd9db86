#include "docs-memory/store/field_digest.h"

#include <algorithm>
#include <span>

#include "docs-memory/bson/document_builder.h"
#include "docs-memory/store/record.h"
#include "framework/base/checksum.h"

namespace lockstep::docs {
namespace {

// Deeper documents, and those under longer names, are single values. Each field copies its path.
constexpr size_t kMergeDepthMax = 8;
constexpr size_t kMergeNameBytesMax = 64;
constexpr size_t kDigestEntryBytes = 16;
// `at` comes first, so that the later of two texts sorts higher. The last three say how to read it.
constexpr std::string_view kTextFields[] = {"at", "text", "clockAt", "timedAt", "localAt"};
constexpr std::string_view kVectorFields[] = {"vector", "vectorLength", "vectorModel"};

Document GroupOfFields(std::string_view document, std::span<const std::string_view> names) {
  DocumentBuilder group;
  for (const std::string_view name : names) {
    if (const auto value = FindField(document, name)) group.Add(name, *value);
  }
  return group.Build();
}

void SplitField(MergePath path, const Element& field, SplitVersion& split) {
  path.emplace_back(field.name);
  const bool descends = field.value.is(Type::kDocument) && path.size() < kMergeDepthMax &&
                        field.name.size() <= kMergeNameBytesMax;
  split.fields.emplace_back(path, descends ? Value(Document()) : Value(field.value));
  if (!descends) return;
  ElementReader reader(field.value);
  for (Element inner; reader.Next(&inner);) SplitField(path, inner, split);
}

void SplitTags(ValueRef tags, SplitVersion& split) {
  const bool is_set = tags.is(Type::kArray);
  split.fields.emplace_back(MergePath{"tags"}, is_set ? Value::Array({}) : Value(tags));
  if (!is_set) return;
  ElementReader reader(tags);
  for (Element tag; reader.Next(&tag);)
    split.fields.emplace_back(MergePath{"tags", BigEndian64(HashOfField(tag.value))}, tag.value);
}

}  // namespace

SplitVersion SplitForMerge(MergeRules rules, std::string_view document) {
  SplitVersion split;
  const bool is_memory = rules == MergeRules::kMemory;
  if (is_memory) split.vector = GroupOfFields(document, kVectorFields);
  bool has_text = false;
  ElementReader reader(document);
  for (Element field; reader.Next(&field);) {
    if (is_memory && std::ranges::count(kTextFields, field.name) > 0) {
      if (!std::exchange(has_text, true))
        split.fields.emplace_back(MergePath{"text"}, GroupOfFields(document, kTextFields));
    } else if (is_memory && field.name == "tags") {
      SplitTags(field.value, split);
    } else if (!split.vector.Find(field.name)) {
      SplitField({}, field, split);
    }
  }
  return split;
}

uint64_t HashOfField(ValueRef value) {
  return base::Checksum64(value.bytes, static_cast<uint64_t>(value.type)) | 1;
}

FieldDigest::FieldDigest(MergeRules rules, const Head& version) {
  if (version.deleted) return;
  const SplitVersion split = SplitForMerge(rules, version.document);
  uint64_t whole = 0;  // independent of the order of fields, which a merge may change
  for (const auto& [path, value] : split.fields) {
    const uint64_t hash = hashes_[KeyOfPath(path)] = HashOfField(value);
    whole += base::Checksum64(BigEndian64(hash), KeyOfPath(path));
  }
  const auto text = FindField(version.document, "text");
  hashes_[kContent] = rules == MergeRules::kMemory && text ? HashOfField(*text) : whole | 1;
  hashes_[kVector] = HashOfField(split.vector.ref());
  hashes_[kExpiry] = static_cast<uint64_t>(version.expires_ms);
}

uint64_t FieldDigest::KeyOfPath(const MergePath& path) {
  uint64_t hash = 0;
  for (const std::string& name : path) hash = base::Checksum64(name, hash);
  return hash;
}

uint64_t FieldDigest::KeyOfTag(uint64_t hash) { return KeyOfPath({"tags", BigEndian64(hash)}); }

std::vector<std::pair<uint64_t, uint64_t>> FieldDigest::Values() const {
  std::vector<std::pair<uint64_t, uint64_t>> values;
  for (const auto& [key, hash] : hashes_) {
    if (key != kVector && key != kExpiry && hash != kNoFieldHash) values.emplace_back(key, hash);
  }
  return values;
}

uint64_t FieldDigest::At(uint64_t key) const {
  const auto found = hashes_.find(key);
  return found == hashes_.end() ? kNoFieldHash : found->second;
}

std::optional<std::string> FieldDigest::EncodeBase(const FieldDigest& base) const {
  if (is_deleted()) {
    const uint64_t text = KeyOfPath({"text"});
    return BigEndian64(kContent) + BigEndian64(base.content()) + BigEndian64(text) +
           BigEndian64(base.At(text));
  }
  std::map<uint64_t, uint64_t> all = base.hashes_;
  for (const auto& [key, hash] : hashes_) all.try_emplace(key, kNoFieldHash);
  std::erase_if(all, [this](const auto& entry) { return At(entry.first) == entry.second; });
  if (all.size() > kChangesMax) return std::nullopt;
  std::string bytes;
  for (const auto& [key, hash] : all) bytes.append(BigEndian64(key)).append(BigEndian64(hash));
  return bytes;
}

std::optional<FieldDigest> FieldDigest::DecodeBase(std::string_view bytes) const {
  if (bytes.size() % kDigestEntryBytes != 0 || bytes.size() > kChangesMax * kDigestEntryBytes)
    return std::nullopt;
  FieldDigest base = *this;
  for (; !bytes.empty(); bytes.remove_prefix(kDigestEntryBytes))
    base.hashes_[FromBigEndian(bytes.substr(0, 8))] = FromBigEndian(bytes.substr(8, 8));
  return base;
}

}  // namespace lockstep::docs
