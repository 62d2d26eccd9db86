#include "kv/api/snapshot_messages.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/edge/tls/digest.h"
#include "kv/backup/etcd_export.h"
#include "kv/state/mvcc/proto_fields.h"
#include "kv/state/standby/standby_row.h"

namespace lockstep::kv {
namespace {

// As etcd's.
constexpr limits::Tunable<size_t> kBlobBytes{"kv.snapshot_blob_bytes", size_t{32} * 1024, 512,
                                             8192};
// [rpc.proto] SnapshotResponse
constexpr char kRemainingBytesTag = NumberTag(2);
constexpr char kBlobTag = BytesTag(3);

// Cuts the file into blobs. On the stack of the fiber that reads the state.
class BlobWriter final {
 public:
  BlobWriter(Fiber& fiber, const replica::GivePiece& give, uint64_t bytes)
      : fiber_(fiber), give_(give), left_(bytes) {}

  absl::Status Add(std::string_view bytes) {
    while (!bytes.empty()) {
      const size_t taken = std::min(bytes.size(), kBlobBytes() - blob_.size());
      blob_.append(bytes.substr(0, taken));
      bytes.remove_prefix(taken);
      if (blob_.size() == kBlobBytes()) RETURN_IF_ERROR(Send());
    }
    return absl::OkStatus();
  }

  absl::Status Finish() {
    if (!blob_.empty()) RETURN_IF_ERROR(Send());
    return Give(hash_.Finish());
  }

 private:
  absl::Status Send() {
    hash_.Add(blob_);
    left_ -= blob_.size();
    absl::Status given = Give(blob_);
    blob_.clear();
    return given;
  }

  absl::Status Give(std::string_view blob) {
    std::string message;
    AppendField(kRemainingBytesTag, static_cast<int64_t>(left_), message);
    AppendField(kBlobTag, blob, message);
    return give_(fiber_, std::move(message));
  }

  Fiber& fiber_;
  const replica::GivePiece& give_;
  uint64_t left_;
  std::string blob_;
  edge::RunningSha256 hash_;
};

}  // namespace

replica::StateReader SnapshotMessages(std::string peer_scheme) {
  return [peer_scheme = std::move(peer_scheme)](Fiber& fiber, const machine::StoreView& view,
                                                const replica::GivePiece& give) -> absl::Status {
    ASSIGN_OR_RETURN(const StandbyState standby, ReadStandbyState(fiber, view));
    if (standby.phase() == StandbyState::LOADING)
      return absl::UnavailableError("this standby has not loaded all of etcd's snapshot yet");
    EtcdExport state(view, peer_scheme);
    ASSIGN_OR_RETURN(const uint64_t bytes, state.Measure(fiber));
    BlobWriter blobs(fiber, give, bytes);
    RETURN_IF_ERROR(
        state.Write(fiber, [&blobs](std::string_view part) { return blobs.Add(part); }));
    return blobs.Finish();
  };
}

}  // namespace lockstep::kv
