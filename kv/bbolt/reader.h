// Reading bbolt databases of unknown origin: whatever the bytes are, there is an answer or an
// error.
#ifndef LOCKSTEP_KV_BBOLT_READER_H_
#define LOCKSTEP_KV_BBOLT_READER_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/types/span.h"
#include "framework/fiber/scheduler.h"
#include "framework/runtime/byte_source.h"
#include "kv/bbolt/format.h"

namespace lockstep::bbolt {

using Source = runtime::ByteSource;

// The pages of a database, each read once at most: what is linked into a circle comes to an end.
class Pages final {
 public:
  // INVALID_ARGUMENT: this is no bbolt database. DATA_LOSS: it is damaged, or cut short. Suspends.
  static absl::StatusOr<Pages> Open(Fiber& fiber, Source& source);

  // The page with all that belongs to it, without what fills it up. DATA_LOSS: it is not there, or
  // no branch or leaf, or was read before. Suspends.
  absl::StatusOr<std::string> Read(Fiber& fiber, uint64_t page);

  const Meta& meta() const { return meta_; }

 private:
  Pages(Source& source, const Meta& meta) : source_(&source), meta_(meta) {}

  Source* source_;
  Meta meta_;
  std::vector<bool> read_;  // by number
};

// The entries of one bucket in their order. Holds one page of each level.
class Cursor final {
 public:
  // `root`: a page, or 0 and then `inlined` is the bucket's only one. Borrows the pages.
  Cursor(Pages& pages, uint64_t root, std::string inlined);

  // Moves on to the next entry, at first to the first. False: there is none. DATA_LOSS: a page is
  // damaged, or the keys are not in order. Suspends.
  absl::StatusOr<bool> Next(Fiber& fiber);
  // Valid until the next move. REQUIRES: Next returned true.
  std::string_view key() const { return key_; }
  std::string_view value() const { return value_; }
  bool is_bucket() const { return is_bucket_; }

 private:
  struct Place final {
    std::string page;
    size_t count = 0;  // of elements
    size_t next = 0;
    bool is_leaf = false;
  };

  absl::Status Enter(std::string page);
  absl::Status EnterChild(Fiber& fiber);
  absl::Status ReadEntry();

  Pages* pages_;
  uint64_t root_;
  std::string inlined_;
  bool has_begun_ = false;
  std::vector<Place> path_;  // from the root to the leaf
  std::string last_key_;
  std::string_view key_;
  std::string_view value_;
  bool is_bucket_ = false;
};

struct Bucket final {
  std::string name;
  uint64_t root = 0;
  std::string inlined;
};

// A database as a list of buckets, each of which can be walked once.
class Database final {
 public:
  // Errors as Pages::Open. DATA_LOSS also: more buckets than anybody has in a database of etcd.
  // Suspends.
  static absl::StatusOr<Database> Open(Fiber& fiber, Source& source);

  // In the order of their names.
  const std::vector<Bucket>& buckets() const { return buckets_; }
  // Null: there is none.
  const Bucket* Find(std::string_view name) const;
  // Borrows the database.
  Cursor Walk(const Bucket& bucket) { return Cursor(pages_, bucket.root, bucket.inlined); }
  const Meta& meta() const { return pages_.meta(); }

 private:
  explicit Database(Pages pages) : pages_(std::move(pages)) {}

  Pages pages_;
  std::vector<Bucket> buckets_;
};

}  // namespace lockstep::bbolt

#endif  // LOCKSTEP_KV_BBOLT_READER_H_
