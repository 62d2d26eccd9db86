#include "kv/backup/etcd_snapshot.h"

#include <algorithm>
#include <boost/json.hpp>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/bytes.h"
#include "framework/base/crc32c.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/edge/tls/digest.h"
#include "kv/proto/rpc.pb.h"

namespace lockstep::kv {
namespace {

constexpr limits::Tunable<size_t> kDigestReadBytes{"kv.snapshot_digest_read_bytes", 1 << 20, 512,
                                                   8192};
// A database is whole sectors.
constexpr uint64_t kSectorBytes = 512;

absl::Status BadRow(std::string_view bucket, std::string_view what) {
  return absl::DataLossError(absl::StrCat("the snapshot is damaged: in its bucket ",
                                          absl::string_view(bucket.data(), bucket.size()), " ",
                                          absl::string_view(what.data(), what.size())));
}

std::string MemberName(std::string_view id, std::string_view json) {
  boost::system::error_code error;
  const boost::json::value member = boost::json::parse({json.data(), json.size()}, error);
  const boost::json::value* name =
      !error && member.is_object() ? member.get_object().if_contains("name") : nullptr;
  if (name == nullptr || !name->is_string()) return std::string(id);
  return std::string(name->get_string());
}

}  // namespace

// ---- The checksum behind the database

bool HasDigest(uint64_t file_bytes) { return file_bytes % kSectorBytes == edge::kSha256Bytes; }

absl::Status SnapshotDigest::Check() const {
  if (stored.empty() || stored == actual) return absl::OkStatus();
  return absl::DataLossError(
      "the snapshot is damaged: its SHA-256 is not the one at its end. Take another copy of it, or "
      "save a new one");
}

absl::StatusOr<SnapshotDigest> ReadDigest(Fiber& fiber, bbolt::Source& file) {
  SnapshotDigest digest;
  if (HasDigest(file.size())) digest.stored.resize(edge::kSha256Bytes);
  const uint64_t end = file.size() - digest.stored.size();
  edge::RunningSha256 running;
  std::string buffer;
  for (uint64_t at = 0; at < end; at += buffer.size()) {
    buffer.resize(std::min<uint64_t>(kDigestReadBytes(), end - at));
    RETURN_IF_ERROR(file.Read(fiber, at, absl::MakeSpan(&buffer[0], buffer.size())));
    running.Add(buffer);
  }
  digest.actual = running.Finish();
  if (digest.stored.empty()) return digest;
  RETURN_IF_ERROR(file.Read(fiber, end, absl::MakeSpan(&digest.stored[0], digest.stored.size())));
  return digest;
}

// ---- EtcdSnapshot

absl::StatusOr<EtcdSnapshot> EtcdSnapshot::Open(Fiber& fiber, bbolt::Source& file) {
  ASSIGN_OR_RETURN(bbolt::Database database, bbolt::Database::Open(fiber, file));
  if (database.Find(kEtcdKeyBucket) == nullptr || database.Find("meta") == nullptr) {
    return absl::InvalidArgumentError(
        "this is a database of bbolt, but none of etcd: it has no buckets for keys and their "
        "metadata");
  }
  return EtcdSnapshot(std::move(database));
}

absl::Status EtcdSnapshot::VisitBucket(Fiber& fiber, std::string_view name, VisitEntry visit) {
  const bbolt::Bucket* const bucket = database_.Find(name);
  if (bucket == nullptr) return absl::OkStatus();
  bbolt::Cursor cursor = database_.Walk(*bucket);
  for (;;) {
    ASSIGN_OR_RETURN(const bool has_entry, cursor.Next(fiber));
    if (!has_entry) return absl::OkStatus();
    if (cursor.is_bucket()) return BadRow(name, "there is another bucket");
    RETURN_IF_ERROR(visit(cursor.key(), cursor.value()));
  }
}

absl::StatusOr<EtcdFacts> EtcdSnapshot::ReadFacts(Fiber& fiber) {
  EtcdFacts facts;
  RETURN_IF_ERROR(VisitBucket(fiber, "meta", [&](std::string_view key, std::string_view value) {
    if (key != "scheduledCompactRev" && key != "finishedCompactRev") return absl::OkStatus();
    // (Revision 0 can be compacted, and says nothing.)
    if (value.size() < 8) return BadRow("meta", "a revision is cut short");
    const auto revision = static_cast<int64_t>(base::ReadBigEndian(value.substr(0, 8)));
    facts.compacted = std::max(facts.compacted, revision);
    return absl::OkStatus();
  }));
  RETURN_IF_ERROR(VisitBucket(fiber, "members", [&](std::string_view id, std::string_view json) {
    facts.members.push_back(MemberName(id, json));
    return absl::OkStatus();
  }));
  RETURN_IF_ERROR(VisitBucket(fiber, "lease", [&](std::string_view, std::string_view value) {
    const std::optional<EtcdLease> lease = DecodeEtcdLease(value);
    if (!lease) return BadRow("lease", "a row is no lease");
    facts.leases.push_back(*lease);
    return absl::OkStatus();
  }));
  RETURN_IF_ERROR(VisitBucket(fiber, "alarm", [&](std::string_view key, std::string_view) {
    etcdserverpb::AlarmMember alarm;
    if (!alarm.ParseFromArray(key.data(), static_cast<int>(key.size()))) {
      return BadRow("alarm", "a row is no alarm");
    }
    facts.alarms.push_back({alarm.memberid(), static_cast<int>(alarm.alarm())});
    return absl::OkStatus();
  }));
  RETURN_IF_ERROR(
      VisitBucket(fiber, "authUsers", [&](std::string_view name, std::string_view value) {
        absl::StatusOr<User> user = DecodeUser(value);
        if (!user.ok()) return BadRow("authUsers", "a row is no user");
        facts.users.emplace(name, *std::move(user));
        return absl::OkStatus();
      }));
  RETURN_IF_ERROR(
      VisitBucket(fiber, "authRoles", [&](std::string_view name, std::string_view value) {
        absl::StatusOr<Role> role = DecodeRole(value);
        if (!role.ok()) return BadRow("authRoles", "a row is no role");
        facts.roles.emplace(name, *std::move(role));
        return absl::OkStatus();
      }));
  RETURN_IF_ERROR(VisitBucket(fiber, "auth", [&](std::string_view key, std::string_view value) {
    if (key == "authEnabled") facts.auth.is_on = value == "\x01";
    if (key == "authRevision" && value.size() == 8) {
      facts.auth.revision = base::ReadBigEndian(value);
    }
    return absl::OkStatus();
  }));
  return facts;
}

absl::Status EtcdSnapshot::VisitRows(Fiber& fiber, VisitRow visit) {
  mvccpb::KeyValue row;
  return VisitBucket(
      fiber, kEtcdKeyBucket, [&](std::string_view key, std::string_view value) -> absl::Status {
        ASSIGN_OR_RETURN(const EtcdRowPlace place, DecodeEtcdRowKey(key));
        if (!row.ParseFromArray(value.data(), static_cast<int>(value.size()))) {
          return BadRow(kEtcdKeyBucket, absl::StrCat("the row of revision ", place.revision.main,
                                                     " is no version of a key"));
        }
        return visit(place, row);
      });
}

absl::StatusOr<EtcdSnapshot::Status> EtcdSnapshot::ReadStatus(Fiber& fiber) {
  Status status;
  status.bytes = database_.meta().page_count * database_.meta().page_bytes;
  base::Crc32c hash;
  for (const bbolt::Bucket& bucket : database_.buckets()) {
    hash.Add(bucket.name);
    RETURN_IF_ERROR(VisitBucket(fiber, bucket.name,
                                [&](std::string_view key, std::string_view value) -> absl::Status {
                                  hash.Add(key);
                                  hash.Add(value);
                                  ++status.rows;
                                  if (bucket.name != kEtcdKeyBucket) return absl::OkStatus();
                                  ASSIGN_OR_RETURN(const EtcdRowPlace place, DecodeEtcdRowKey(key));
                                  status.revision = place.revision.main;
                                  return absl::OkStatus();
                                }));
  }
  status.hash = hash.value();
  return status;
}

}  // namespace lockstep::kv
