#include "framework/node/directory/identity.h"

#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "framework/base/check.h"
#include "framework/base/checksum.h"
#include "framework/base/costly_checks.h"
#include "framework/base/status_macros.h"
#include "framework/node/directory/identity_fit.h"
#include "framework/node/encryption/node_cipher.h"
#include "framework/wire/frames.h"

namespace lockstep::replica {
namespace {

absl::Status Differs(const char* what, uint64_t found, uint64_t expected, const char* advice) {
  return absl::FailedPreconditionError(
      absl::StrFormat("the data directory belongs to %s %x, this node is configured for %x: %s",
                      what, found, expected, advice));
}

std::string BodyFor(const Identity& identity) {
  return absl::StrFormat(
      "lockstep %d cluster %016x node %016x shards %d directory %016x initial %s",
      identity.format_version, identity.cluster.value(), identity.node.value(),
      identity.shard_count, identity.directory,
      absl::BytesToHexString(EncodeMembers(identity.initial)));
}

std::string PathOf(const std::string& directory) {
  return absl::StrCat(directory, "/", kIdentityName);
}

absl::Status Damaged() {
  return absl::DataLossError(
      "the file IDENTITY is damaged: restore it, or this node from its peers");
}

constexpr char kUnfinishedBody[] = "unfinished restore";
constexpr uint64_t kRestoredBit = uint64_t{1} << 63;
constexpr uint64_t kOriginBits = 0xffffffff;

absl::Status UnfinishedRestore() {
  return absl::FailedPreconditionError(
      "a restore or --force-new-cluster did not finish in this data directory; run the same "
      "command again");
}

absl::Status Parse(const std::string& body, Identity* identity) {
  if (body == kUnfinishedBody) return UnfinishedRestore();
  const std::vector<std::string> words = absl::StrSplit(body, ' ');
  uint64_t cluster = 0;
  uint64_t node = 0;
  // (Versions 1 and 2 ended with the shards. They are not read, but told apart from damage.)
  if ((words.size() != 8 && words.size() != 12) || words[0] != "lockstep" ||
      !absl::SimpleAtoi(words[1], &identity->format_version) ||
      !absl::SimpleHexAtoi(words[3], &cluster) || !absl::SimpleHexAtoi(words[5], &node) ||
      !absl::SimpleAtoi(words[7], &identity->shard_count)) {
    return Damaged();
  }
  identity->cluster = ClusterId(cluster);
  identity->node = NodeId(node);
  if (words.size() == 8) return absl::OkStatus();
  auto initial = DecodeMembers(absl::HexStringToBytes(words[11]));
  if (!absl::SimpleHexAtoi(words[9], &identity->directory) || !initial.ok()) return Damaged();
  identity->initial = *std::move(initial);
  return absl::OkStatus();
}

}  // namespace

std::string ShardPath(ShardId shard) { return absl::StrCat("shard-", shard.value()); }

uint32_t FormatOf(uint32_t protocol_version) {
  if (protocol_version < wire::kAgreeingVersion) return Identity::kFormatVersionMin;
  if (protocol_version < wire::kLeasesAndUsersVersion) return 4;
  return protocol_version;
}

std::string EncodeIdentity(const Identity& identity) { return WithSum(BodyFor(identity)); }

absl::Status DecodeIdentity(const std::string& text, Identity* identity) {
  const absl::StatusOr<std::string> body = BodyOf(text);
  return body.ok() ? Parse(*body, identity) : Damaged();
}

absl::StatusOr<Identity> ReadIdentity(Fiber& fiber, runtime::Disk& disk,
                                      const std::string& directory) {
  ASSIGN_OR_RETURN(const std::string body, TwinFile(disk, PathOf(directory)).Read(fiber));
  Identity identity;
  RETURN_IF_ERROR(Parse(body, &identity));
  return identity;
}

absl::Status CheckIdentityFiles(Fiber& fiber, runtime::Disk& disk, const std::string& directory) {
  return TwinFile(disk, PathOf(directory)).Check(fiber);
}

ClusterId RestoredCluster(ClusterId origin, std::string_view content) {
  for (uint64_t seed = origin.value();; ++seed) {
    const ClusterId id(kRestoredBit | (base::Checksum64(content, seed) & ~kOriginBits) |
                       (origin.value() & kOriginBits));
    if (id == origin) continue;
    if (base::AreCostlyChecksOn())
      CHECK(IsRestoredFrom(id, origin)) << "a node would refuse its restored data directory";
    return id;
  }
}

bool IsRestoredFrom(ClusterId restored, ClusterId origin) {
  return restored != origin && (restored.value() & kRestoredBit) != 0 &&
         ((restored.value() ^ origin.value()) & kOriginBits) == 0;
}

absl::Status ReplaceIdentity(Fiber& fiber, runtime::Disk& disk, const std::string& directory,
                             const std::optional<Identity>& identity) {
  return TwinFile(disk, PathOf(directory))
      .Write(fiber, identity ? BodyFor(*identity) : kUnfinishedBody);
}

bool IsUnfinishedRestore(const absl::Status& status) { return status == UnfinishedRestore(); }

absl::StatusOr<bool> IsClaimed(Fiber& fiber, runtime::Disk& disk, const std::string& directory) {
  return disk.Exists(fiber, PathOf(directory));
}

absl::Status CheckIdentityFits(const Identity& found, const Identity& expected) {
  RETURN_IF_ERROR(
      CheckKeyFitsFormat(found.format_version, IsEncryptedFormat(expected.format_version)));
  if (found.format_version > expected.format_version) {
    return absl::FailedPreconditionError(
        absl::StrCat("the data directory has format version ", BaseFormat(found.format_version),
                     ", this program reads up to ", BaseFormat(expected.format_version),
                     ": use the newer program"));
  }
  if (found.format_version < Identity::kFormatVersionMin) {
    return absl::FailedPreconditionError(absl::StrCat(
        "the data directory has format version ", found.format_version,
        ", this program reads from ", Identity::kFormatVersionMin,
        " on. It was written before Lockstep 0.2.0 and cannot be upgraded: serve it with the "
        "program that wrote it, and copy its keys to a new cluster"));
  }
  if (found.cluster != expected.cluster && !IsRestoredFrom(found.cluster, expected.cluster)) {
    return Differs("cluster", found.cluster.value(), expected.cluster.value(),
                   "check --initial-cluster and --initial-cluster-token, or choose another "
                   "--data-dir");
  }
  if (found.node != expected.node) {
    return Differs("member", found.node.value(), expected.node.value(),
                   "check --name and --initial-advertise-peer-urls, or choose another --data-dir");
  }
  if (found.shard_count != expected.shard_count) {
    return absl::FailedPreconditionError(
        absl::StrCat("the data directory is laid out for ", found.shard_count, " shard(s), not ",
                     expected.shard_count, ": the number of shards of a node cannot be changed"));
  }
  return absl::OkStatus();
}

absl::StatusOr<Identity> ClaimDirectory(Fiber& fiber, runtime::Disk& disk,
                                        const std::string& directory, const Identity& wanted) {
  RETURN_IF_ERROR(disk.CreateDirectory(fiber, directory));
  ASSIGN_OR_RETURN(const bool claimed, IsClaimed(fiber, disk, directory));
  TwinFile file(disk, PathOf(directory));
  Identity identity = wanted;
  if (claimed) {
    ASSIGN_OR_RETURN(const std::string body, file.Read(fiber));
    RETURN_IF_ERROR(Parse(body, &identity));
    RETURN_IF_ERROR(CheckIdentityFits(identity, wanted));
    RETURN_IF_ERROR(file.Mend(fiber).status());
  } else {
    CHECK_NE(wanted.directory, 0u);
    identity.format_version =
        FormatWithEncryption(Identity::kFormatVersionMin, IsEncryptedFormat(wanted.format_version));
    RETURN_IF_ERROR(file.Write(fiber, BodyFor(identity)));
  }
  // Also when the files were there: the process that wrote them may have died before it came to
  // this.
  RETURN_IF_ERROR(disk.SyncDirectory(fiber, directory));
  RETURN_IF_ERROR(disk.SyncDirectory(fiber, ""));
  return identity;
}

absl::Status RaiseFormat(Fiber& fiber, TwinFile& file, uint32_t format) {
  ASSIGN_OR_RETURN(const std::string body, file.Read(fiber));
  Identity identity;
  RETURN_IF_ERROR(Parse(body, &identity));
  if (BaseFormat(identity.format_version) >= format) return absl::OkStatus();
  identity.format_version =
      FormatWithEncryption(format, IsEncryptedFormat(identity.format_version));
  return file.Write(fiber, BodyFor(identity));
}

}  // namespace lockstep::replica
