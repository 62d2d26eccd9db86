#include "kv/partitions/state/versions.h"

#include "framework/base/status_macros.h"

namespace lockstep::ranges {

machine::Iterator& Versions::rows() {
  if (rows_ == nullptr) rows_ = view_.NewIterator(kVersions);
  return *rows_;
}

absl::StatusOr<std::optional<Version>> Versions::Current(std::string_view prefix) {
  if (!rows().Valid()) RETURN_IF_ERROR(rows().status());
  if (!rows().Valid() || !rows().key().starts_with(prefix)) return std::optional<Version>();
  ASSIGN_OR_RETURN(const Version version,
                   DecodeVersion(rows().key().substr(prefix.size()), rows().value()));
  return std::optional(version);
}

void Versions::Cover(std::string_view key, Stamp at, std::optional<Version>& version) const {
  if (version && tombstones_ != nullptr) version = tombstones_->Cover(key, *version, at);
}

absl::StatusOr<std::optional<Version>> Versions::Find(Fiber& fiber, std::string_view key,
                                                      Stamp at) {
  const std::string first = VersionKey(key, at);
  rows().Seek(fiber, first);
  ASSIGN_OR_RETURN(std::optional<Version> version,
                   Current(std::string_view(first).substr(0, first.size() - sizeof(Stamp))));
  Cover(key, at, version);
  return version;
}

absl::StatusOr<std::optional<Stamp>> Versions::WrittenBy(Fiber& fiber, std::string_view key,
                                                         std::string_view id) {
  const std::string prefix = RowsOf(key);
  for (rows().Seek(fiber, prefix);; rows().Next(fiber)) {
    ASSIGN_OR_RETURN(const std::optional<Version> version, Current(prefix));
    // A transaction commits after the stamp in its id.
    if (!version || version->stamp < StampOfId(id)) return std::optional<Stamp>();
    if (version->id == id) return std::optional(version->stamp);
  }
}

absl::Status Versions::Walk(Fiber& fiber, const Span& span, Stamp at, Visit visit) {
  for (rows().Seek(fiber, RowsOf(span.begin)); rows().Valid();) {
    ASSIGN_OR_RETURN(const RowPlace place, SplitRowKey(rows().key()));
    if (!span.EndsAfter(place.key)) break;
    const std::string prefix = RowsOf(place.key);
    ASSIGN_OR_RETURN(std::optional<Version> version, Current(prefix));
    if (version->stamp > at) {
      ASSIGN_OR_RETURN(version, Find(fiber, place.key, at));
    } else {
      Cover(place.key, at, version);
    }
    if (!visit(place.key, version)) break;
    if (!version) continue;  // the iterator is at the next key
    // Most keys have one version, and a step is cheaper than a seek.
    rows().Next(fiber);
    if (rows().Valid() && rows().key().starts_with(prefix)) {
      rows().Seek(fiber, RowsBehind(place.key));
    }
  }
  return rows().status();
}

absl::Status Versions::WalkBackward(Fiber& fiber, const Span& span, Stamp at, Visit visit) {
  std::string before = RowsOf(span.end.empty() ? std::string(kKeyBytesMax + 1, '\xff') : span.end);
  for (rows().SeekBefore(fiber, before); rows().Valid(); rows().SeekBefore(fiber, before)) {
    ASSIGN_OR_RETURN(const RowPlace place, SplitRowKey(rows().key()));
    if (place.key < span.begin) break;
    ASSIGN_OR_RETURN(const std::optional<Version> version, Find(fiber, place.key, at));
    if (!visit(place.key, version)) break;
    before = RowsOf(place.key);
  }
  return rows().status();
}

}  // namespace lockstep::ranges
