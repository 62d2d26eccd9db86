// SampleStore: a small closed store with random options, whose files can be put back after a test.
#ifndef LOCKSTEP_WORKLOADS_REPLICATION_SAMPLE_STORE_H_
#define LOCKSTEP_WORKLOADS_REPLICATION_SAMPLE_STORE_H_

#include <array>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "framework/store/rocks_store.h"
#include "workloads/replication/checksum_cipher.h"
#include "workloads/replication/failing_files.h"
#include "workloads/replication/tally_machine.h"

namespace lockstep::replication {

using ColumnTables = std::array<Table, machine::kColumnCount>;

inline constexpr GroupId kSampleGroup = GroupId(1);
inline constexpr char kSampleDirectory[] = "/db/";
// Only overwritten and deleted values have this.
inline constexpr std::string_view kOldValueTag = "<old value>";

// Each column was flushed three times, so the next flush may start a compaction.
class SampleStore final {
 public:
  explicit SampleStore(Trial& trial);

  // Runs `work` in a new process. It may call Options, files and offload.
  void InProcess(const std::function<void(Fiber&)>& work);
  // The same each time, but for the numbers of the seal.
  store::RocksStoreOptions Options();
  FailingFiles& files() const { return *files_; }
  runtime::Offload& offload() { return host_.node().environment(ShardId(0)).offload; }

  // Makes the directory what it was at first, durably. REQUIRES: the store is closed.
  void Restore();
  // Creates the file or changes it in place, durably.
  void WriteFile(const std::string& name, std::string_view bytes);

  Host& host() { return host_; }
  sim::SimDiskCore& disk() { return host_.node().disk(); }
  bool is_sealed() const { return options_.seal.cipher != nullptr; }
  bool is_embedded() const { return options_.embedded; }
  const ColumnTables& rows() const { return rows_; }
  // The durable bytes of the files that are there now, by name.
  std::map<std::string, std::string> ReadFiles();

 private:
  absl::Status Fill(Fiber& fiber);
  void SyncNames(std::string_view directory);

  Trial& trial_;
  Host host_;
  const ChecksumCipher cipher_{};
  const bool offloads_ = trial_.OneIn(2);
  store::RocksStoreOptions options_;
  FailingFiles* files_ = nullptr;  // of the running process
  ColumnTables rows_;
  std::map<std::string, std::string> first_files_;
};

absl::StatusOr<ColumnTables> ReadSampleRows(Fiber& fiber, machine::OrderedStore& store);

}  // namespace lockstep::replication

#endif  // LOCKSTEP_WORKLOADS_REPLICATION_SAMPLE_STORE_H_
