// FailingFiles: RocksDB's files, in which chosen calls fail with a chosen errno.
#ifndef LOCKSTEP_WORKLOADS_REPLICATION_FAILING_FILES_H_
#define LOCKSTEP_WORKLOADS_REPLICATION_FAILING_FILES_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace rocksdb {
class Env;
}

namespace lockstep::replication {

enum class FileCall : uint8_t {
  kOpen,
  kRead,
  kStat,
  kList,
  kOpenDirectory,
  kDelete,
  // The rest may need space.
  kCreate,
  kAppend,
  kSync,
  kRename,
  kSyncDirectory,
};
inline bool NeedsSpace(FileCall call) { return call >= FileCall::kCreate; }

struct FileFault final {
  // What else fails after the first call. A lack of space hits only calls that need some.
  enum class Spread : uint8_t { kNothing, kSameCalls, kAllCalls };

  FileCall call = FileCall::kRead;
  uint64_t spared = 0;  // so many of these calls succeed first
  int error = 0;
  Spread spread = Spread::kNothing;
  std::string path_part = {};  // other paths are not hit
};

// A call that fails has no effect.
class FailingFiles final {
 public:
  // `base` outlives this.
  explicit FailingFiles(rocksdb::Env& base);
  FailingFiles(const FailingFiles&) = delete;
  FailingFiles& operator=(const FailingFiles&) = delete;
  ~FailingFiles();

  rocksdb::Env& env() const { return *env_; }
  // Calls are counted, and may fail, from Arm until Heal.
  void Arm(std::optional<FileFault> fault);
  void Heal() { is_armed_ = false; }
  // Counts a call, and returns its errno or 0.
  int ErrorOf(FileCall call, const std::string& path);

  const std::map<FileCall, uint64_t>& counts() const { return counts_; }
  const std::vector<std::string>& failed_paths() const { return failed_paths_; }

 private:
  bool Hits(FileCall call, uint64_t earlier_calls) const;

  const std::unique_ptr<rocksdb::Env> env_;
  bool is_armed_ = false;
  std::optional<FileFault> fault_;
  std::map<FileCall, uint64_t> counts_;
  std::vector<std::string> failed_paths_;
};

}  // namespace lockstep::replication

#endif  // LOCKSTEP_WORKLOADS_REPLICATION_FAILING_FILES_H_
