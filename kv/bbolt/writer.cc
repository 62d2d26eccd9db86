#include "kv/bbolt/writer.h"

#include <limits>
#include <utility>

#include "framework/base/check.h"

namespace lockstep::bbolt {
namespace {

constexpr uint64_t kFreelistAt = 2;
constexpr uint64_t kLeafBytesMax = uint64_t{16} * kPageBytes;

// The first page is the newer one.
Meta MakeMeta(uint64_t page, const Layout& layout) {
  Meta meta{};
  meta.magic = kMagic;
  meta.version = kVersion;
  meta.page_bytes = kPageBytes;
  meta.root.root = layout.root;
  meta.freelist = kFreelistAt;
  meta.page_count = layout.pages;
  meta.transaction = 2 - page;
  meta.checksum = ChecksumOf(meta);
  return meta;
}

size_t BranchBytes(std::string_view key) { return kElementBytes + key.size(); }

}  // namespace

// ---- PageSink

uint64_t PageSink::Begin(uint16_t flags, size_t count, uint64_t bytes) {
  CHECK_LE(count, std::numeric_limits<uint16_t>::max());
  const uint64_t id = pages_;
  const uint64_t pages = PagesOf(bytes, kPageBytes);
  pages_ += pages;
  if (out_ == nullptr) return id;
  end_ = out_->size() + pages * kPageBytes;
  Append(BytesOf(
      PageHeader{id, flags, static_cast<uint16_t>(count), static_cast<uint32_t>(pages - 1)}));
  return id;
}

void PageSink::End() {
  if (out_ == nullptr) return;
  CHECK_LE(out_->size(), end_);
  CHECK_LT(end_ - out_->size(), kPageBytes) << "a page is shorter than announced";
  out_->resize(end_);
}

// ---- TreeWriter

void TreeWriter::Branch::Add(Child child) {
  bytes += BranchBytes(child.key);
  children.push_back(std::move(child));
}

TreeWriter::Child TreeWriter::Branch::TakeLast() {
  Child last = std::move(children.back());
  children.pop_back();
  bytes -= BranchBytes(last.key);
  return last;
}

void TreeWriter::Add(std::string_view key, std::string_view value, uint32_t flags) {
  CHECK(!key.empty() && key.size() <= kKeyBytesMax);
  CHECK(last_key_ < key) << "keys come in order";
  CHECK_LT(value.size(), size_t{std::numeric_limits<int32_t>::max()});
  const uint64_t bytes = kElementBytes + key.size() + value.size();
  if (IsLeafFull(bytes)) WriteLeaf();
  entries_.push_back({std::string(key), flags, static_cast<uint32_t>(value.size())});
  if (!sink_.counts_only()) values_.append(value);
  leaf_bytes_ += bytes;
  last_key_.assign(key);
}

// Rows of a quarter of a page or more would leave much of it empty: their leaf goes on in the pages
// behind it.
bool TreeWriter::IsLeafFull(uint64_t next_bytes) const {
  if (entries_.empty() || leaf_bytes_ + next_bytes < kPageBytes) return false;
  const uint64_t whole = PagesOf(leaf_bytes_, kPageBytes) * kPageBytes;
  return whole - leaf_bytes_ <= whole / 8 || leaf_bytes_ >= kLeafBytesMax;
}

void TreeWriter::WriteLeaf() {
  const uint64_t id = sink_.Begin(kLeafPage, entries_.size(), leaf_bytes_);
  uint64_t position = kElementBytes * entries_.size();
  for (const Entry& entry : entries_) {
    const auto key_bytes = static_cast<uint32_t>(entry.key.size());
    sink_.Append(BytesOf(
        LeafElement{entry.flags, static_cast<uint32_t>(position), key_bytes, entry.value_bytes}));
    position += key_bytes + entry.value_bytes - kElementBytes;
  }
  size_t value_at = 0;
  for (const Entry& entry : entries_) {
    sink_.Append(entry.key);
    if (sink_.counts_only()) continue;
    sink_.Append(std::string_view(values_).substr(value_at, entry.value_bytes));
    value_at += entry.value_bytes;
  }
  sink_.End();
  CHECK_EQ(value_at, values_.size());
  std::string first = entries_.empty() ? std::string() : std::move(entries_.front().key);
  entries_.clear();
  values_.clear();
  leaf_bytes_ = sizeof(PageHeader);
  AddChild(0, {std::move(first), id});
}

void TreeWriter::AddChild(size_t level, Child child) {
  if (levels_.size() == level) levels_.emplace_back();
  Branch& open = levels_[level].open;
  const bool is_full =
      open.children.size() >= 2 && open.bytes + BranchBytes(child.key) >= kPageBytes;
  if (is_full) {
    CHECK(levels_[level].full.children.empty());
    levels_[level].full = std::exchange(open, {});
  }
  open.Add(std::move(child));
  if (open.children.size() < 2 || levels_[level].full.children.empty()) return;
  WriteBranch(level, std::exchange(levels_[level].full, {}));
}

// (Levels move when there is a new one: no reference is kept over this.)
void TreeWriter::WriteBranch(size_t level, Branch branch) {
  const std::vector<Child>& children = branch.children;
  CHECK_GE(children.size(), 2u);
  const uint64_t id = sink_.Begin(kBranchPage, children.size(), branch.bytes);
  uint64_t position = kElementBytes * children.size();
  for (const Child& child : children) {
    const auto key_bytes = static_cast<uint32_t>(child.key.size());
    sink_.Append(BytesOf(BranchElement{static_cast<uint32_t>(position), key_bytes, child.page}));
    position += key_bytes - kElementBytes;
  }
  for (const Child& child : children) sink_.Append(child.key);
  sink_.End();
  levels_[level].has_pages = true;
  AddChild(level + 1, {std::move(branch.children.front().key), id});
}

// A last child that is alone gets a sibling from the page before, or joins it.
void TreeWriter::FinishLevel(size_t level) {
  Branch full = std::exchange(levels_[level].full, {});
  Branch last = std::exchange(levels_[level].open, {});
  if (full.children.size() > 2) {
    Branch pair;
    pair.Add(full.TakeLast());
    pair.Add(last.TakeLast());
    last = std::move(pair);
    WriteBranch(level, std::move(full));
  } else if (!full.children.empty()) {
    full.Add(last.TakeLast());
    last = std::move(full);
  }
  WriteBranch(level, std::move(last));
}

uint64_t TreeWriter::Finish() {
  if (!entries_.empty() || levels_.empty()) WriteLeaf();
  for (size_t level = 0;; ++level) {
    const Level& at = levels_[level];
    const bool is_alone = !at.has_pages && at.full.children.empty() && at.open.children.size() == 1;
    if (is_alone) return at.open.children.front().page;
    FinishLevel(level);
  }
}

// ---- Writer

Writer::Writer(std::string* out, const Layout& layout)
    : sink_(out), buckets_(sink_), layout_(layout) {
  for (uint64_t page = 0; page < kFreelistAt; ++page) {
    sink_.Begin(kMetaPage, 0, sizeof(PageHeader) + sizeof(Meta));
    sink_.Append(BytesOf(MakeMeta(page, layout)));
    sink_.End();
  }
  sink_.Begin(kFreelistPage, 0, sizeof(PageHeader));
  sink_.End();
}

void Writer::BeginBucket(std::string_view name) {
  EndBucket();
  name_.assign(name);
  bucket_ = std::make_unique<TreeWriter>(sink_);
}

void Writer::EndBucket() {
  if (bucket_ == nullptr) return;
  const BucketHeader header{bucket_->Finish(), 0};
  bucket_.reset();
  buckets_.Add(name_, BytesOf(header), kBucketEntry);
}

Layout Writer::Finish() {
  EndBucket();
  const uint64_t root = buckets_.Finish();
  const Layout layout{sink_.pages(), root};
  CHECK(sink_.counts_only() || layout == layout_) << "the second time it was another file";
  return layout;
}

}  // namespace lockstep::bbolt
