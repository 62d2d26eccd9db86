#include "kv/partitions/backup/change_file.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/bytes.h"
#include "framework/base/checksum.h"
#include "framework/base/status_macros.h"
#include "kv/partitions/proto/limit_checks.h"
#include "kv/partitions/proto/ranges.pb.h"

namespace lockstep::ranges {
namespace {

constexpr std::string_view kChangeFileMagic = "LKSTFEED";
constexpr char kChangeFileVersion = 1;
constexpr size_t kLengthBytes = 4;
constexpr size_t kWordBytes = 8;
constexpr size_t kFrameBytesMax = 8 * kPageBytesMax;

}  // namespace

std::string ChangeFileWriter::Frame(std::string_view body) {
  checksum_ = base::Checksum64(body, checksum_);
  std::string frame;
  base::AppendBigEndian(body.size(), kLengthBytes, frame);
  base::AppendBigEndian(checksum_, kWordBytes, frame);
  frame += body;
  return frame;
}

std::string ChangeFileWriter::Begin(const ChangeFileHeader& header) {
  std::string body(1, kChangeFileVersion);
  for (const uint64_t word : {header.chain, header.cluster, static_cast<uint64_t>(header.after),
                              static_cast<uint64_t>(header.until)}) {
    body += base::BigEndian64(word);
  }
  return std::string(kChangeFileMagic) + Frame(body);
}

std::string ChangeFileWriter::Add(const std::vector<Change>& changes) {
  if (changes.empty()) return "";
  v1::ChangesResponse page;
  for (const Change& change : changes) {
    v1::Change& added = *page.add_changes();
    added.set_key(change.key);
    added.set_value(change.value.value_or(""));
    added.set_stamp(change.stamp);
    added.set_deleted(!change.value);
  }
  CHECK_LE(page.ByteSizeLong(), kFrameBytesMax);
  return Frame(page.SerializeAsString());
}

absl::Status ChangeFileReader::Corrupt(const char* why) const {
  return absl::DataLossError(
      absl::StrCat("corrupt or truncated near byte ", offset_, " (", why, ")"));
}

absl::StatusOr<std::string> ChangeFileReader::ReadBytes(Fiber& fiber, uint64_t count) {
  if (count > kFrameBytesMax || count > file_.size() - offset_) return Corrupt("incomplete record");
  std::string bytes(count, '\0');
  if (count > 0) RETURN_IF_ERROR(file_.Read(fiber, offset_, absl::MakeSpan(bytes)));
  offset_ += count;
  return bytes;
}

absl::StatusOr<std::string> ChangeFileReader::ReadFrame(Fiber& fiber) {
  ASSIGN_OR_RETURN(const std::string head, ReadBytes(fiber, kLengthBytes + kWordBytes));
  ASSIGN_OR_RETURN(std::string body,
                   ReadBytes(fiber, base::ReadBigEndian(head.substr(0, kLengthBytes))));
  checksum_ = base::Checksum64(body, checksum_);
  if (checksum_ != base::ReadBigEndian(head.substr(kLengthBytes)))
    return Corrupt("checksum mismatch");
  return body;
}

absl::StatusOr<ChangeFileHeader> ChangeFileReader::ReadHeader(Fiber& fiber) {
  ASSIGN_OR_RETURN(const std::string magic, ReadBytes(fiber, kChangeFileMagic.size()));
  if (magic != kChangeFileMagic) return Corrupt("not a file of lockstep ranges backup");
  const absl::StatusOr<std::string> frame = ReadFrame(fiber);
  RETURN_IF_ERROR(frame.status());
  const std::string& body = *frame;
  if (!body.empty() && !body.starts_with(kChangeFileVersion))
    return absl::FailedPreconditionError("unknown format version: use a newer lockstep");
  if (body.size() != 1 + 4 * kWordBytes) return Corrupt("malformed header");
  const auto word = [&](size_t i) {
    return base::ReadBigEndian(body.substr(1 + i * kWordBytes, kWordBytes));
  };
  header_ = {word(0), word(1), static_cast<Stamp>(word(2)), static_cast<Stamp>(word(3))};
  return header_;
}

absl::Status ChangeFileReader::ReadChanges(Fiber& fiber, const TakeChange& take) {
  for (std::pair<std::string, Stamp> last;;) {
    ASSIGN_OR_RETURN(const std::string body, ReadFrame(fiber));
    if (body.empty())
      return offset_ == file_.size() ? absl::OkStatus() : Corrupt("data after the end");
    v1::ChangesResponse page;
    if (!page.ParseFromString(body)) return Corrupt("malformed page");
    for (v1::Change& one : *page.mutable_changes()) {
      const auto before = std::exchange(last, {one.key(), one.stamp()});
      if (last <= before || one.stamp() <= header_.after || one.stamp() > header_.until ||
          !CheckWrite(v1::Write::PUT, one.key(), one.value()).ok()) {
        return Corrupt("invalid change");
      }
      Change change{std::move(*one.mutable_key()), std::nullopt, one.stamp()};
      if (!one.deleted()) change.value = std::move(*one.mutable_value());
      RETURN_IF_ERROR(take(std::move(change)));
    }
  }
}

}  // namespace lockstep::ranges
