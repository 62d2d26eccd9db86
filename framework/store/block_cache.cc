#include "framework/store/block_cache.h"

#include <rocksdb/cache.h>
#if __has_include(<rocksdb/advanced_cache.h>)
#include <rocksdb/advanced_cache.h>  // defines Cache since RocksDB 8
#endif

#include <algorithm>

namespace lockstep::store {
namespace {

// Each shard has a mutex. It must also hold the filters of several files after the cache has
// shrunk.
int CacheShardBits(size_t bytes) { return bytes >= size_t{1} << 30 ? 6 : 4; }

}  // namespace

// Half is for indexes, filters and blocks that were hit again, so a scan does not evict them.
BlockCache::BlockCache(size_t bytes_max)
    : bytes_max_(bytes_max),
      cache_(rocksdb::NewLRUCache(bytes_max, CacheShardBits(bytes_max),
                                  /*strict_capacity_limit=*/false, /*high_pri_pool_ratio=*/0.5)) {}

size_t BlockCache::capacity() const { return cache_->GetCapacity(); }

size_t BlockCache::used_bytes() const { return cache_->GetUsage(); }

void BlockCache::SetCapacity(size_t bytes) { cache_->SetCapacity(std::min(bytes, bytes_max_)); }

}  // namespace lockstep::store
