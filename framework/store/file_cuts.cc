#include "framework/store/file_cuts.h"

#include <rocksdb/sst_partitioner.h>

#include <string_view>

#include "framework/store/rocks_reader.h"

namespace lockstep::store {
namespace {

// A service whose keys begin with any byte, or a thousand groups, must not get a file for each.
constexpr int kFileCutsMax = 8;

std::string_view KindOfRow(const rocksdb::Slice& key) {
  return key.ToStringView().substr(0, kPrefixBytes + 1);
}

class FileCuts final : public rocksdb::SstPartitioner {
 public:
  const char* Name() const override { return "lockstep.FileCuts"; }
  rocksdb::PartitionerResult ShouldPartition(const rocksdb::PartitionerRequest& at) override {
    if (cuts_ == kFileCutsMax || KindOfRow(*at.prev_user_key) == KindOfRow(*at.current_user_key))
      return rocksdb::kNotRequired;
    ++cuts_;
    return rocksdb::kRequired;
  }
  bool CanDoTrivialMove(const rocksdb::Slice& first, const rocksdb::Slice& last) override {
    return KindOfRow(first) == KindOfRow(last);
  }

 private:
  int cuts_ = 0;
};

class FileCutsFactory final : public rocksdb::SstPartitionerFactory {
 public:
  const char* Name() const override { return "lockstep.FileCutsFactory"; }
  std::unique_ptr<rocksdb::SstPartitioner> CreatePartitioner(
      const rocksdb::SstPartitioner::Context&) const override {
    return std::make_unique<FileCuts>();
  }
};

}  // namespace

std::shared_ptr<rocksdb::SstPartitionerFactory> CutsBetweenKindsOfRows() {
  return std::make_shared<FileCutsFactory>();
}

}  // namespace lockstep::store
