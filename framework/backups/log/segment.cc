#include "framework/backups/log/segment.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/bytes.h"
#include "framework/base/check.h"
#include "framework/base/checksum.h"
#include "framework/base/status_macros.h"

namespace lockstep::backups {
namespace {

constexpr uint64_t kSegmentVersion = 1;
constexpr uint64_t kTimeMax = uint64_t{1} << 62;  // in 2116
constexpr std::string_view kSegmentMagic = "LKSTSEGM";
// The magic, the length and the checksum.
constexpr size_t kSegmentHeaderBytes = 24;
// Far more than a writer puts into one, so that a damaged length allocates little.
constexpr uint64_t kSegmentBodyBytesMax = uint64_t{256} << 20;
// Encrypting more at once would stall the clients of the same thread.
constexpr size_t kSegmentPieceBytes = size_t{512} << 10;

absl::Status NamingSegmentFile(const SegmentFileName& name, const absl::Status& status) {
  const std::string file = name.ToString();
  if (status.ok() || status.message().find(file) != absl::string_view::npos) return status;
  return {status.code(), absl::StrCat(file, ": ", status.message())};
}

}  // namespace

std::string Segment::Encode() const {
  replica::MemberWriter out;
  out.U64(kSegmentVersion);
  out.U64(history);
  out.U64(branch);
  out.U64(sequence);
  out.U64(static_cast<uint64_t>(until.ns));
  out.List(groups, [&](const Group& group) {
    group.part.Write(out);
    out.U8(group.hosted ? 1 : 0);
    if (!group.hosted) return;
    out.List(group.hosted->voters, [&](NodeId voter) { out.U64(voter.value()); });
    out.String(group.hosted->spec);
    out.U8(group.is_stamped ? 1 : 0);
  });
  out.U64(build);
  out.U64(static_cast<uint64_t>(stamp));
  out.List(clock, [&](const replica::ClockReading& one) {
    for (const int64_t number : {one.time.ns, one.stamp, one.bound})
      out.U64(static_cast<uint64_t>(number));
  });
  out.U64(catalog.value());
  return out.Take();
}

absl::StatusOr<Segment> Segment::Decode(std::string_view bytes) {
  replica::MemberReader in(bytes);
  if (const uint64_t version = in.U64(); version > kSegmentVersion) {
    return absl::FailedPreconditionError(absl::StrCat(
        "the segment has format ", version, ", which this program cannot read; use a newer one"));
  }
  Segment segment{
      in.U64(), static_cast<uint32_t>(in.U64()), in.U64(), {static_cast<int64_t>(in.U64())}};
  std::set<GroupId> ids;
  in.List([&] {
    Group& group = segment.groups.emplace_back(replica::ArchivePart::Read(in), std::nullopt);
    ids.insert(group.part.group);
    if (in.U8() == 0) return;
    group.hosted = replica::HostedGroup{group.part.group, {}, {}};
    in.List([&] { group.hosted->voters.emplace_back(in.U64()); });
    group.hosted->spec = in.String();
    group.is_stamped = in.U8() != 0;
  });
  segment.build = in.U64();
  // No sum or difference of these may overflow.
  const auto read_time = [&] { return static_cast<int64_t>(std::min(in.U64(), kTimeMax)); };
  segment.stamp = read_time();
  in.List([&] { segment.clock.push_back({{read_time()}, read_time(), read_time()}); });
  segment.catalog = GroupId(in.U64());
  if (!in.done() || ids.size() != segment.groups.size())
    return absl::DataLossError("a segment is malformed");
  return segment;
}

const Segment::Group* Segment::Find(GroupId group) const {
  const auto found =
      std::ranges::find(groups, group, [](const Group& one) { return one.part.group; });
  return found == groups.end() ? nullptr : &*found;
}

absl::StatusOr<SegmentFileReader> SegmentFileReader::Open(Fiber& fiber, Target& target,
                                                          const Key& key,
                                                          const SegmentFileName& name) {
  auto file = target.Open(fiber, name.ToString());
  if (!file.ok()) return NamingSegmentFile(name, file.status());
  auto content = Decrypt(fiber, *std::move(file), name.ToString(), key);
  if (!content.ok()) return NamingSegmentFile(name, content.status());
  return SegmentFileReader(name, *std::move(content));
}

absl::StatusOr<std::string> SegmentFileReader::Take(Fiber& fiber, uint64_t bytes) {
  if (bytes > content_->size() - offset_) return absl::DataLossError("the file is truncated");
  std::string taken(bytes, '\0');
  for (size_t at = 0; at < taken.size(); at += kSegmentPieceBytes) {
    RETURN_IF_ERROR(
        content_->Read(fiber, offset_ + at, absl::MakeSpan(taken).subspan(at, kSegmentPieceBytes)));
  }
  offset_ += bytes;
  return taken;
}

absl::StatusOr<Segment> SegmentFileReader::ReadSegment(Fiber& fiber) {
  ASSIGN_OR_RETURN(const std::string header, Take(fiber, kSegmentHeaderBytes));
  const uint64_t length = base::ReadBigEndian(std::string_view(header).substr(8, 8));
  if (!header.starts_with(kSegmentMagic) || length > kSegmentBodyBytesMax)
    return absl::DataLossError("the file is damaged (bad segment header)");
  ASSIGN_OR_RETURN(const std::string body, Take(fiber, length));
  if (base::Checksum64(body) != base::ReadBigEndian(std::string_view(header).substr(16)))
    return absl::DataLossError("the file is damaged (checksum mismatch)");
  ASSIGN_OR_RETURN(Segment segment, Segment::Decode(body));
  const bool is_last = next_sequence_ == name_.last;
  if (segment.history != name_.branch.id.history || segment.branch != name_.branch.id.random ||
      segment.sequence != next_sequence_ ||
      (is_last && (segment.until != name_.until || offset_ != content_->size())))
    return absl::DataLossError("the file has other segments than its name says");
  ++next_sequence_;
  return segment;
}

absl::StatusOr<Segment> SegmentFileReader::Next(Fiber& fiber) {
  CHECK(name_.Has(next_sequence_));
  absl::StatusOr<Segment> segment = ReadSegment(fiber);
  if (!segment.ok()) return NamingSegmentFile(name_, segment.status());
  return segment;
}

absl::Status VerifySegmentFile(Fiber& fiber, Target& target, const Key& key,
                               const SegmentFileName& name) {
  ASSIGN_OR_RETURN(SegmentFileReader reader, SegmentFileReader::Open(fiber, target, key, name));
  while (name.Has(reader.next_sequence())) RETURN_IF_ERROR(reader.Next(fiber).status());
  return absl::OkStatus();
}

absl::Status StoreSegmentFile(
    Fiber& fiber, Target& target, const Key& key, runtime::Random& random,
    const SegmentFileName& name,
    absl::FunctionRef<absl::StatusOr<std::string>(uint64_t sequence)> encoded) {
  const auto produce = [&](Fiber& own, const replica::BackupOutput& output) -> absl::Status {
    for (uint64_t sequence = name.first; sequence <= name.last; ++sequence) {
      ASSIGN_OR_RETURN(const std::string body, encoded(sequence));
      RETURN_IF_ERROR(output(own, std::string(kSegmentMagic) + base::BigEndian64(body.size()) +
                                      base::BigEndian64(base::Checksum64(body))));
      for (size_t at = 0; at < body.size(); at += kSegmentPieceBytes) {
        RETURN_IF_ERROR(output(own, std::string_view(body).substr(at, kSegmentPieceBytes)));
        own.Yield();
      }
    }
    return absl::OkStatus();
  };
  RETURN_IF_ERROR(Store(fiber, target, name.ToString(), key, random, produce));
  absl::Status read = VerifySegmentFile(fiber, target, key, name);
  // With credentials that can only write, each attempt would leave another file. A merged file
  // stays, because another leader may have read it and deleted its sources.
  if (IsUnreadable(read) || (absl::IsPermissionDenied(read) && name.count() == 1))
    target.Remove(fiber, name.ToString()).IgnoreError();
  return read;
}

absl::Status StoreMarker(Fiber& fiber, Target& target, runtime::Random& random,
                         const std::string& name) {
  return Store(fiber, target, name, std::nullopt, random,
               [](Fiber& own, const replica::BackupOutput& output) {
                 return output(own, "The name of this file says all.\n");
               });
}

}  // namespace lockstep::backups
