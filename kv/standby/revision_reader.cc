#include "kv/standby/revision_reader.h"

#include <iterator>
#include <string>

#include "absl/strings/str_cat.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "google/protobuf/io/coded_stream.h"
#include "google/protobuf/wire_format_lite.h"

namespace lockstep::kv {
namespace {

// Measured at the leader, which holds a change as an event, in an entry and in the store's batch.
constexpr size_t kMemoryPerChange = 512;
constexpr size_t kCopiesOfChange = 5;

size_t CountEvents(const std::string& response) {
  using WireFormat = google::protobuf::internal::WireFormatLite;
  google::protobuf::io::CodedInputStream input(reinterpret_cast<const uint8_t*>(response.data()),
                                               static_cast<int>(response.size()));
  size_t events = 0;
  for (uint32_t tag = input.ReadTag(); tag != 0 && WireFormat::SkipField(&input, tag);
       tag = input.ReadTag()) {
    if (WireFormat::GetTagFieldNumber(tag) == etcdserverpb::WatchResponse::kEventsFieldNumber)
      ++events;
  }
  return events;
}

}  // namespace

absl::Status RevisionLimit::Refusal() const {
  return absl::ResourceExhaustedError(absl::StrCat(
      "etcd's revision ", exceeded_by, " changes so many keys that it needs more than ",
      memory_bytes_max >> 20,
      " MiB of memory, half of --memory-limit. Restart all members with a higher limit before etcd "
      "compacts it, and the standby goes on"));
}

bool RevisionReader::HasWholeRevision() const {
  return !events_.empty() && (!is_in_fragment_ || events_.back().kv().mod_revision() !=
                                                      events_.front().kv().mod_revision());
}

absl::Status RevisionReader::Take(const std::string& bytes) {
  // Parsed events take many times their bytes. The next watch gets them in fragments.
  if (!uses_fragments_ && CountEvents(bytes) * kMemoryPerChange > limit_.memory_bytes_max)
    return absl::AbortedError("etcd: a watch's response has too many events");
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
  for (mvccpb::Event& event : *response.mutable_events()) {
    has_exceeded_limit_ = !Add(std::move(event));
    if (has_exceeded_limit_) break;
  }
  is_in_fragment_ = response.fragment() && !has_exceeded_limit_;
  return absl::OkStatus();
}

bool RevisionReader::Add(mvccpb::Event event) {
  const int64_t revision = event.kv().mod_revision();
  const auto is_last = [&] {
    return !events_.empty() && events_.back().kv().mod_revision() == revision;
  };
  if (!is_last()) last_memory_bytes_ = 0;
  last_memory_bytes_ +=
      kMemoryPerChange + kCopiesOfChange * (event.kv().key().size() + event.kv().value().size());
  if (last_memory_bytes_ <= limit_.memory_bytes_max) {
    events_.push_back(std::move(event));
    return true;
  }
  marks::Reach({"standby.revision_exceeds_memory"});
  while (is_last()) events_.pop_back();
  limit_.exceeded_by = revision;
  return false;
}

absl::StatusOr<std::vector<StandbyVersion>> RevisionReader::Next(Fiber& fiber, MonoTime deadline) {
  std::vector<StandbyVersion> versions;
  for (std::string bytes; !HasWholeRevision();) {
    if (has_exceeded_limit_) return limit_.Refusal();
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
