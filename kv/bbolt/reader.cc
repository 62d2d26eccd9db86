#include "kv/bbolt/reader.h"

#include <algorithm>
#include <array>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"

namespace lockstep::bbolt {
namespace {

constexpr uint32_t kPageBytesMin = 512;
constexpr uint32_t kPageBytesMax = 64 * 1024;
// Of one page with all that belongs to it, so of a value: far more than etcd takes.
constexpr uint64_t kRunBytesMax = uint64_t{256} << 20;
constexpr size_t kLevelsMax = 64;
constexpr size_t kBucketsMax = 1000;

absl::Status Damaged(const std::string& what) {
  return absl::DataLossError(absl::StrCat("the database is damaged: ", what));
}

absl::Status BadPage(uint64_t page, std::string_view what) {
  return Damaged(absl::StrCat("page ", page, " ", absl::string_view(what.data(), what.size())));
}

// The meta page at that place, if there is a whole one.
absl::StatusOr<std::optional<Meta>> ReadMeta(Fiber& fiber, Source& source, uint64_t offset) {
  std::array<char, sizeof(PageHeader) + sizeof(Meta)> bytes{};
  if (source.size() < offset + bytes.size()) return std::optional<Meta>();
  RETURN_IF_ERROR(source.Read(fiber, offset, absl::MakeSpan(bytes)));
  const auto meta = ReadAt<Meta>({bytes.data(), bytes.size()}, sizeof(PageHeader));
  const bool is_whole = meta.magic == kMagic && meta.version == kVersion &&
                        meta.checksum == ChecksumOf(meta) && meta.page_bytes >= kPageBytesMin &&
                        meta.page_bytes <= kPageBytesMax &&
                        (meta.page_bytes & (meta.page_bytes - 1)) == 0;
  return is_whole ? std::optional<Meta>(meta) : std::nullopt;
}

// The newer of the two that are whole. Without the first one nobody says where the second is.
absl::StatusOr<std::optional<Meta>> FindMeta(Fiber& fiber, Source& source) {
  ASSIGN_OR_RETURN(std::optional<Meta> newest, ReadMeta(fiber, source, 0));
  const uint32_t first = newest ? newest->page_bytes : kPageBytesMin;
  const uint32_t last = newest ? newest->page_bytes : kPageBytesMax;
  for (uint64_t offset = first; offset <= last; offset *= 2) {
    ASSIGN_OR_RETURN(const std::optional<Meta> other, ReadMeta(fiber, source, offset));
    if (!other || other->page_bytes != offset) continue;
    if (!newest || other->transaction > newest->transaction) newest = other;
  }
  return newest;
}

// Where the content of an element is, of those of a page, which come one after the other.
struct Content final {
  std::string_view key;
  std::string_view value;
  uint64_t page = 0;   // of a branch
  uint32_t flags = 0;  // of a leaf
};

Content ContentAt(std::string_view page, size_t index, bool is_leaf) {
  const size_t at = sizeof(PageHeader) + kElementBytes * index;
  if (!is_leaf) {
    const auto element = ReadAt<BranchElement>(page, at);
    return {page.substr(at + element.position, element.key_bytes), {}, element.page, 0};
  }
  const auto element = ReadAt<LeafElement>(page, at);
  const size_t value_at = at + element.position + element.key_bytes;
  return {page.substr(at + element.position, element.key_bytes),
          page.substr(value_at, element.value_bytes), 0, element.flags};
}

// How long the page is by what its elements say, if that makes sense: nothing lies between them, so
// that a wrong length shows at the next one.
std::optional<uint64_t> ContentEnd(std::string_view page, const PageHeader& header) {
  uint64_t end = sizeof(PageHeader) + kElementBytes * header.count;
  if (end > page.size()) return std::nullopt;
  for (size_t i = 0; i < header.count; ++i) {
    const size_t at = sizeof(PageHeader) + kElementBytes * i;
    if (header.flags == kLeafPage) {
      const auto element = ReadAt<LeafElement>(page, at);
      if (at + element.position != end || element.flags > kBucketEntry) return std::nullopt;
      end += uint64_t{element.key_bytes} + element.value_bytes;
    } else {
      const auto element = ReadAt<BranchElement>(page, at);
      if (at + element.position != end) return std::nullopt;
      end += element.key_bytes;
    }
    if (end > page.size()) return std::nullopt;
  }
  return end;
}

}  // namespace

// ---- Pages

absl::StatusOr<Pages> Pages::Open(Fiber& fiber, Source& source) {
  ASSIGN_OR_RETURN(const std::optional<Meta> meta, FindMeta(fiber, source));
  if (!meta) {
    return absl::InvalidArgumentError(
        "this is no database of bbolt: neither of its first two pages says so");
  }
  const uint64_t there = source.size() / meta->page_bytes;
  if (meta->page_count > there) {
    return absl::DataLossError(absl::StrCat("the database is cut short: it has ", there, " of ",
                                            meta->page_count, " pages"));
  }
  Pages pages(source, *meta);
  pages.read_.resize(meta->page_count);
  return pages;
}

absl::StatusOr<std::string> Pages::Read(Fiber& fiber, uint64_t page) {
  if (page < 2 || page >= meta_.page_count) return BadPage(page, "does not exist");
  std::string bytes(meta_.page_bytes, '\0');
  RETURN_IF_ERROR(source_->Read(fiber, page * meta_.page_bytes, absl::MakeSpan(bytes)));
  const auto header = ReadAt<PageHeader>(bytes, 0);
  if (header.id != page) return BadPage(page, "is another one");
  if (header.flags != kLeafPage && header.flags != kBranchPage) {
    return BadPage(page, "holds no keys");
  }
  const uint64_t run = uint64_t{header.overflow} + 1;
  if (run > meta_.page_count - page || run * meta_.page_bytes > kRunBytesMax) {
    return BadPage(page, "is too long");
  }
  for (uint64_t i = 0; i < run; ++i) {
    if (read_[page + i]) return BadPage(page + i, "belongs to two others");
    read_[page + i] = true;
  }
  if (run > 1) {
    const size_t first = bytes.size();
    bytes.resize(run * meta_.page_bytes);
    RETURN_IF_ERROR(source_->Read(fiber, page * meta_.page_bytes + first,
                                  absl::MakeSpan(&bytes[first], bytes.size() - first)));
  }
  const std::optional<uint64_t> end = ContentEnd(bytes, header);
  // (Old versions of bbolt add an empty page to content that fills its pages exactly.)
  const bool fits = end && (PagesOf(*end, meta_.page_bytes) == run ||
                            (*end % meta_.page_bytes == 0 && *end / meta_.page_bytes + 1 == run));
  if (!fits) return BadPage(page, "has lengths that are wrong");
  bytes.resize(*end);
  return bytes;
}

// ---- Cursor

Cursor::Cursor(Pages& pages, uint64_t root, std::string inlined)
    : pages_(&pages), root_(root), inlined_(std::move(inlined)) {}

absl::Status Cursor::Enter(std::string page) {
  if (path_.size() == kLevelsMax) return Damaged("it has too many levels");
  const auto header = ReadAt<PageHeader>(page, 0);
  path_.push_back({std::move(page), header.count, 0, header.flags == kLeafPage});
  return absl::OkStatus();
}

absl::Status Cursor::EnterChild(Fiber& fiber) {
  Place& branch = path_.back();
  const Content child = ContentAt(branch.page, branch.next++, /*is_leaf=*/false);
  const std::string first(child.key);
  ASSIGN_OR_RETURN(std::string page, pages_->Read(fiber, child.page));
  const auto header = ReadAt<PageHeader>(page, 0);
  // (An empty page may be left over from a deletion.)
  if (header.count > 0 && ContentAt(page, 0, header.flags == kLeafPage).key < first) {
    return BadPage(child.page, "begins before the key that leads to it");
  }
  return Enter(std::move(page));
}

absl::Status Cursor::ReadEntry() {
  Place& leaf = path_.back();
  const Content entry = ContentAt(leaf.page, leaf.next++, /*is_leaf=*/true);
  if (entry.key <= last_key_) return Damaged("keys are not in order");
  if (entry.key.size() > kKeyBytesMax) return Damaged("a key is too long");
  last_key_.assign(entry.key);
  key_ = entry.key;
  value_ = entry.value;
  is_bucket_ = entry.flags == kBucketEntry;
  return absl::OkStatus();
}

absl::StatusOr<bool> Cursor::Next(Fiber& fiber) {
  if (!std::exchange(has_begun_, true)) {
    if (root_ == 0) {
      RETURN_IF_ERROR(Enter(std::move(inlined_)));
    } else {
      ASSIGN_OR_RETURN(std::string page, pages_->Read(fiber, root_));
      RETURN_IF_ERROR(Enter(std::move(page)));
    }
  }
  while (!path_.empty()) {
    const Place& at = path_.back();
    if (at.next == at.count) {
      path_.pop_back();
    } else if (at.is_leaf) {
      RETURN_IF_ERROR(ReadEntry());
      return true;
    } else {
      RETURN_IF_ERROR(EnterChild(fiber));
    }
  }
  return false;
}

// ---- Database

namespace {

absl::StatusOr<Bucket> ParseBucket(std::string_view name, std::string_view value) {
  Bucket bucket{std::string(name), 0, {}};
  if (value.size() < sizeof(BucketHeader)) return Damaged("a bucket without a page");
  bucket.root = ReadAt<BucketHeader>(value, 0).root;
  if (bucket.root != 0) return bucket;
  bucket.inlined = std::string(value.substr(sizeof(BucketHeader)));
  if (bucket.inlined.size() < sizeof(PageHeader)) return Damaged("a bucket without a page");
  const auto header = ReadAt<PageHeader>(bucket.inlined, 0);
  if (header.flags != kLeafPage || ContentEnd(bucket.inlined, header) != bucket.inlined.size()) {
    return Damaged("a bucket with a malformed page");
  }
  return bucket;
}

}  // namespace

absl::StatusOr<Database> Database::Open(Fiber& fiber, Source& source) {
  ASSIGN_OR_RETURN(Pages pages, Pages::Open(fiber, source));
  if (pages.meta().root.root == 0) return Damaged("its list of buckets has no page");
  Database database(std::move(pages));
  Cursor cursor(database.pages_, database.meta().root.root, {});
  for (;;) {
    ASSIGN_OR_RETURN(const bool has_entry, cursor.Next(fiber));
    if (!has_entry) return database;
    if (!cursor.is_bucket()) return Damaged("an entry beside the buckets");
    if (database.buckets_.size() == kBucketsMax) return Damaged("too many buckets");
    ASSIGN_OR_RETURN(Bucket bucket, ParseBucket(cursor.key(), cursor.value()));
    database.buckets_.push_back(std::move(bucket));
  }
}

const Bucket* Database::Find(std::string_view name) const {
  const auto found = std::find_if(buckets_.begin(), buckets_.end(),
                                  [&](const Bucket& bucket) { return bucket.name == name; });
  return found == buckets_.end() ? nullptr : &*found;
}

}  // namespace lockstep::bbolt
