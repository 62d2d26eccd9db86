#include "framework/store/row_cache.h"

#include <rocksdb/cache.h>
#include <rocksdb/db.h>
#include <rocksdb/table.h>
#include <rocksdb/version.h>
#if ROCKSDB_MAJOR > 7
#include <rocksdb/advanced_cache.h>
#endif

#include "framework/base/check.h"
#include "framework/base/marks.h"
#include "framework/store/rocks_reader.h"

namespace lockstep::store {
namespace {

rocksdb::Cache* BlockCacheOf(rocksdb::DB& db) {
  const auto tables = db.GetOptions().table_factory;
  return tables->GetOptions<rocksdb::BlockBasedTableOptions>()->block_cache.get();
}

#if ROCKSDB_MAJOR > 7
const rocksdb::Cache::CacheItemHelper kRowOwner(rocksdb::CacheEntryRole::kMisc,
                                                [](void* bytes, rocksdb::MemoryAllocator*) {
                                                  delete[] static_cast<char*>(bytes);
                                                });
#endif

}  // namespace

// With the extra byte and a group's prefix, each key is longer than the 16 bytes of a block's.
RowCache::RowCache(rocksdb::DB& db)
    : cache_(BlockCacheOf(db)), prefix_(GroupPrefix(GroupId(cache_->NewId())) + 'r') {}

std::optional<std::string> RowCache::Find(std::string_view key) const {
  rocksdb::Cache::Handle* const entry = cache_->Lookup(ToSlice(PrefixedKey(prefix_, key).bytes()));
  if (entry == nullptr) return std::nullopt;
  marks::Reach({"store.row_from_cache"});
  std::string row(static_cast<const char*>(cache_->Value(entry)), cache_->GetCharge(entry));
  cache_->Release(entry);
  return row;
}

// The charge is the row's size. Insert cannot fail, because the capacity is not strict.
void RowCache::Add(std::string_view key, std::string_view row) const {
  const PrefixedKey whole(prefix_, key);
  char* const copy = new char[row.size()];
  row.copy(copy, row.size());
#if ROCKSDB_MAJOR > 7
  CHECK(cache_->Insert(ToSlice(whole.bytes()), copy, &kRowOwner, row.size()).ok());
#else
  const auto drop = [](const rocksdb::Slice&, void* bytes) { delete[] static_cast<char*>(bytes); };
  CHECK(cache_->Insert(ToSlice(whole.bytes()), copy, row.size(), drop).ok());
#endif
}

}  // namespace lockstep::store
