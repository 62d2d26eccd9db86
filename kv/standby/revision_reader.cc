#include "kv/standby/revision_reader.h"

#include <iterator>
#include <string>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"

namespace lockstep::kv {

bool RevisionReader::HasWholeRevision() const {
  return !events_.empty() && (!is_in_fragment_ || events_.back().kv().mod_revision() !=
                                                      events_.front().kv().mod_revision());
}

absl::Status RevisionReader::Take(const std::string& bytes) {
  etcdserverpb::WatchResponse response;
  if (!response.ParseFromString(bytes) || response.header().cluster_id() != cluster_)
    return absl::UnavailableError("etcd: a watch's response is malformed, or of another cluster");
  if (response.compact_revision() > 0) {
    return absl::OutOfRangeError(
        absl::StrCat("etcd has compacted up to revision ", response.compact_revision(),
                     " or was restored, and the standby still needs revision ", next_));
  }
  if (response.canceled())
    return absl::UnavailableError("etcd: it has cancelled the watch: " + response.cancel_reason());
  if (response.events().empty()) return absl::OkStatus();
  for (mvccpb::Event& event : *response.mutable_events()) events_.push_back(std::move(event));
  is_in_fragment_ = response.fragment();
  return absl::OkStatus();
}

absl::StatusOr<std::vector<StandbyVersion>> RevisionReader::Next(Fiber& fiber, MonoTime deadline) {
  std::vector<StandbyVersion> versions;
  for (std::string bytes; !HasWholeRevision();) {
    if (!watch_->Read(fiber, &bytes, deadline)) {
      if (watch_->is_done()) return EtcdSource::FailureOf(*watch_);
      return versions;
    }
    RETURN_IF_ERROR(Take(bytes));
  }
  for (; !events_.empty() && events_.front().kv().mod_revision() == next_; events_.pop_front()) {
    StandbyVersion& version = versions.emplace_back();
    version.set_revision(next_);
    version.set_sub_revision(std::ssize(versions) - 1);
    version.set_is_deletion(events_.front().type() == mvccpb::Event::DELETE);
    version.mutable_kv()->Swap(events_.front().mutable_kv());
  }
  if (versions.empty())
    return absl::NotFoundError(absl::StrCat("etcd: its watch has left out revision ", next_));
  ++next_;
  return versions;
}

}  // namespace lockstep::kv
