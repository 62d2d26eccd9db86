#include "workloads/cluster/conformance/tools/bolt_builder.h"

#include <algorithm>

#include "framework/base/status_macros.h"

namespace lockstep::mixed {

std::string BoltBuilder::Encode(uint16_t flags, const std::vector<Item>& items) {
  using enum BoltFlaw;
  const auto count = static_cast<uint16_t>(Plants(kHighCount) ? UINT16_MAX : items.size());
  std::string page(bbolt::BytesOf(bbolt::PageHeader{0, flags, count, 0}));
  std::string data;
  for (size_t left = items.size(); const Item& item : items) {
    if (Plants(kGap)) data += '-';
    const auto position = static_cast<uint32_t>(left-- * bbolt::kElementBytes + data.size());
    const auto key_bytes = static_cast<uint32_t>(item.key.size());
    if (flags == bbolt::kBranchPage) {
      page += bbolt::BytesOf(bbolt::BranchElement{position, key_bytes, item.child});
    } else {
      const auto value_bytes =
          static_cast<uint32_t>(Plants(kLongValue) ? UINT32_MAX : item.value.size());
      page += bbolt::BytesOf(bbolt::LeafElement{Plants(kUnknownFlags) ? 2 : item.flags, position,
                                                key_bytes, value_bytes});
    }
    data.append(item.key).append(item.value);
  }
  return page + data;
}

uint64_t BoltBuilder::AddPage(uint16_t flags, const std::vector<Item>& items) {
  std::string page = Encode(flags, items);
  auto header = bbolt::ReadAt<bbolt::PageHeader>(page, 0);
  header.id = pages();
  // Old versions add a page to content that fills its pages exactly.
  header.overflow = static_cast<uint32_t>((page.size() - script_.Below(2)) / page_bytes_);
  if (Plants(BoltFlaw::kSparePage))
    header.overflow = static_cast<uint32_t>(page.size() / page_bytes_ + 1);
  page.replace(0, sizeof(header), bbolt::BytesOf(header));
  page.resize((size_t{header.overflow} + 1) * page_bytes_);
  file_ += page;
  return header.id;
}

uint64_t BoltBuilder::AddTree(const std::vector<Item>& items, int level) {
  using enum BoltFlaw;
  if (items.empty() || level == 4 || script_.Chance(50)) {
    uint64_t page = AddPage(bbolt::kLeafPage, items);
    if (items.empty() || page_bytes_ > 1024) return page;
    constexpr int kDeepest = 64;
    int levels = script_.Chance(2) ? kDeepest : level;
    if (Plants(kTooDeep)) levels = kDeepest + 1;
    for (; levels > level; --levels)
      page = AddPage(bbolt::kBranchPage, {{.key = items[0].key, .child = page}});
    return page;
  }
  std::vector<Item> children;
  for (auto first = items.begin(); first != items.end();) {
    // A deletion can leave an empty page.
    const auto end = first + (script_.Chance(10) ? 0 : script_.Between(1, items.end() - first));
    Item link{.key = first->key, .child = AddTree({first, end}, level + 1)};
    if (Plants(kLinkToMeta)) link.child = script_.Below(2);
    if (Plants(kLinkPastEnd)) link.child = UINT32_MAX;
    if (first != end && Plants(kHighSeparator)) link.key += '\0';
    if (Plants(kSharedPage))
      children.insert(children.end(), 2, {.key = link.key, .child = AddTree({})});
    children.push_back(std::move(link));
    first = end;
  }
  return AddPage(bbolt::kBranchPage, children);
}

std::string BoltBuilder::AddBucket(const std::vector<Item>& items) {
  using enum BoltFlaw;
  const bool is_inline = script_.Chance(items.empty() ? 98 : 40);
  std::string value(bbolt::BytesOf(bbolt::BucketHeader{is_inline ? 0 : AddTree(items), 0}));
  if (Plants(kShortBucket)) value.pop_back();
  if (!is_inline || value.size() < sizeof(bbolt::BucketHeader)) return value;
  std::string page = Encode(Plants(kInlineBranch) ? bbolt::kBranchPage : bbolt::kLeafPage, items);
  if (Plants(kShortInlinePage)) page.resize(sizeof(bbolt::PageHeader) - 1);
  if (Plants(kLongInlinePage)) page += '-';
  return value + page;
}

// The other meta page leads to no bucket. It is older, or not valid.
void BoltBuilder::WriteMetas(uint64_t root) {
  const bbolt::Meta current{bbolt::kMagic,      bbolt::kVersion, page_bytes_, 0, {root, 0},
                            bbolt::kNoFreelist, pages(),         7,           0};
  bbolt::Meta other = current;
  other.root.root = 1;
  const size_t place = script_.Below(2);
  const size_t kind = script_.Below(5);
  other.transaction = kind < 2 ? 6 : 8;
  if (kind == 2) ++other.magic;
  if (kind == 3) ++other.version;
  if (kind == 4)
    other.page_bytes = script_.OneOf({256u, 131072u, 1000u, place == 0 ? 2 * page_bytes_ : 0});
  for (const size_t page : {0, 1}) {
    bbolt::Meta meta = page == place ? current : other;
    meta.checksum = bbolt::ChecksumOf(meta);
    file_.replace(page * page_bytes_ + sizeof(bbolt::PageHeader), sizeof(meta),
                  bbolt::BytesOf(meta));
  }
}

std::string BoltBuilder::Build(const BoltContent& content) {
  std::vector<Item> buckets;
  for (const auto& [name, entries] : content) {
    std::vector<Item> items;
    items.reserve(entries.size());
    for (const auto& [key, value] : entries) items.push_back({key, value});
    const uint32_t flags = Plants(BoltFlaw::kPlainEntry) ? 0 : bbolt::kBucketEntry;
    buckets.push_back({name, AddBucket(items), flags});
  }
  WriteMetas(Plants(BoltFlaw::kNoRoot) ? 0 : AddTree(buckets));
  return std::move(file_);
}

absl::Status FailingFile::Read(Fiber& /*fiber*/, uint64_t offset, absl::Span<char> into) {
  CHECK_LE(offset + into.size(), bytes.size());
  bytes.copy(into.data(), into.size(), offset);
  if (left-- != 0) return absl::OkStatus();
  has_failed = true;
  return absl::UnavailableError("injected");
}

absl::StatusOr<BoltContent> ReadBolt(Fiber& fiber, bbolt::Source& file) {
  ASSIGN_OR_RETURN(bbolt::Database database, bbolt::Database::Open(fiber, file));
  BoltContent content;
  for (const bbolt::Bucket& bucket : database.buckets()) {
    auto& entries = content[bucket.name];
    for (bbolt::Cursor cursor = database.Walk(bucket);;) {
      ASSIGN_OR_RETURN(const bool has_entry, cursor.Next(fiber));
      if (!has_entry) break;
      entries.emplace(cursor.key(), cursor.value());
    }
  }
  return content;
}

}  // namespace lockstep::mixed
