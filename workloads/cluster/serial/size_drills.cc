// Long queues, long scans and a full keyspace.
#include <algorithm>
#include <functional>
#include <iterator>
#include <string>
#include <utility>
#include <vector>

#include "framework/base/bytes.h"
#include "framework/base/marks.h"
#include "kv/partitions/backup/chain_writer.h"
#include "kv/partitions/state/versions.h"
#include "sim/backups/backup_bucket.h"
#include "workloads/cluster/serial/drills.h"

namespace lockstep::serial {
namespace {

// Then the random operations reach the same code, and much data would take too many events.
bool HasSmallLimits(Rig& rig) {
  return rig.machine().process().world().rates().small_limits_percent > 0;
}

v1::CommitRequest OneWrite(v1::Write::Op op, const std::string& key,
                           const std::string& value = "") {
  v1::CommitRequest request;
  v1::Write& write = *request.add_writes();
  write.set_op(op);
  write.set_key(key);
  write.set_value(value);
  return request;
}

void WithShortHistory(Stage stage, absl::FunctionRef<void()> work) {
  stage.admin.Set("partitions/history-seconds", 2);
  stage.rig.fiber.SleepFor(Milliseconds(1100));
  work();
  stage.admin.Set("partitions/history-seconds", 3600);
  stage.rig.fiber.SleepFor(Milliseconds(500));
  stage.data.ForgetPast();
}

int64_t PartitionBytes(Rig& rig) {
  int64_t bytes = 0;
  const auto status = rig.Status();
  for (const GroupStatus& group : status.groups())
    bytes += group.keyspace().empty() ? static_cast<int64_t>(group.bytes()) : 0;
  return bytes;
}

// Runs `at_end` after the scan of a first backup, before its hold gets the full TTL. If that
// returns false, the call fails.
ranges::Client ClientWithLateHold(Stage stage, std::function<bool()> at_end) {
  const auto call = [inner = stage.data.Endpoints(), at_end = std::move(at_end)](
                        Fiber& fiber, size_t node, std::string_view method,
                        const std::string& request, MonoTime deadline) mutable {
    const Duration timeout = deadline - fiber.now();
    v1::HoldRequest hold;
    if (at_end && method == ranges::kHoldMethod && hold.ParseFromString(request) &&
        hold.stamp() != 0 && !std::exchange(at_end, nullptr)()) {
      return edge::GrpcResult{Code::kPermissionDenied, "denied", edge::GrpcOutcome::kAnswered, ""};
    }
    return inner.call(fiber, node, method, request, fiber.now() + timeout);
  };
  return {{kNodes, call}, stage.rig.host.random};
}

// A sweep at the end of the first scan must leave the history that the second file needs.
void BackUpBesideSweep(Stage stage) {
  Rig& rig = stage.rig;
  sim::BackupBucket bucket;
  const auto target = bucket.Connect(0);
  const ranges::ChainStore store{*target, std::nullopt};
  const auto extend = [&](ranges::Client& client) {
    return ranges::ChainWriter(client, store, rig.host.random, Seconds(60)).Extend(rig.fiber);
  };
  ranges::Client refused = ClientWithLateHold(stage, [] { return false; });
  rig.Require(!extend(refused).ok(), "a backup succeeds without its hold");
  const auto holds = refused.ListHolds(rig.fiber);
  rig.Require(holds.ok() && holds->all.empty(), "a failed backup leaves a hold");

  ranges::Client late = ClientWithLateHold(stage, [&] {
    stage.data.Send(OneWrite(v1::Write::PUT, "f"));
    WithShortHistory(stage, [&] { rig.fiber.SleepFor(Seconds(3)); });
    return true;
  });
  rig.Require(extend(late).ok(), "a backup fails beside a sweep");
  const auto second = extend(late);
  rig.Require(second.ok(), "a chain ends after its first file: ", second.status().message());
  rig.Require(late.ReleaseHold(rig.fiber, second->hold).ok(), "a backup's hold stays");
}

// RocksDB ignores a request to compact while all files are in level 0. In production the first
// flush ends that; a simulated store may need this many.
void CreateLowerLevel(Stage stage, const v1::CommitRequest& in_last_partition) {
  constexpr int kFlushes = 32;
  Rig& rig = stage.rig;
  const GroupId last = stage.admin.first_partition() + (stage.admin.bounds().size() - 2);
  for (int i = 0; i <= kFlushes; ++i) {
    stage.data.Send(in_last_partition);
    rig.Inside(rig.machine().id(), last, [&](Fiber& own, replica::GroupClient group) {
      CHECK_OK(group.StartCompaction(own, own.now() + rig.timeout));
    });
    rig.fiber.SleepFor(kPromptly);
  }
}

}  // namespace

void ConsumeQueue(Stage stage) {
  Rig& rig = stage.rig;
  if (HasSmallLimits(rig)) return;
  v1::CommitRequest fill;
  for (size_t i = 0; i < ranges::kKeysPerEntry.usual() + 50; ++i)
    fill.add_writes()->set_key(absl::StrCat("d/", 10000 + i));
  stage.data.Send(fill);
  stage.data.Send(OneWrite(v1::Write::DELETE_RANGE, rig.random.Chance(50) ? "a" : "d/", "d/11045"));
  for (int round = 0; round < 5; ++round) {
    v1::ReadRequest read;
    read.set_read_stamp(stage.data.Begin().read_stamp());
    ranges::Span{"d/", "d0"}.CopyTo(*read.add_ranges()->mutable_range());
    const auto rows =
        PlainRows(rig.Ask<v1::ReadResponse>(ranges::kReadMethod, read).ranges(0).rows());
    rig.Require(rows == stage.data.Rows({"d/", "d0"}, ranges::kNewest), "a queue has wrong rows");
    // Among the deleted keys, or elsewhere.
    stage.data.Send(OneWrite(v1::Write::PUT, rig.random.Chance(40) ? "d/11020" : "e"));
    v1::CommitRequest take = OneWrite(v1::Write::DELETE, rows.front().key);
    if (rig.random.Chance(50)) take.add_writes()->set_key("a");
    take.set_read_stamp(read.read_stamp());
    ranges::Span{"d/", rows.front().key + '\0'}.CopyTo(*take.add_read_ranges());
    stage.data.Send(take);
  }
}

void ScanSlowly(Stage stage) {
  Rig& rig = stage.rig;
  v1::CommitRequest overwrite;
  for (const char* key : {"a", "b", "b\1", "c", "c\xff", "d", "e", "f"})
    overwrite.add_writes()->set_key(key);
  WithShortHistory(stage, [&] {
    stage.data.Send(overwrite);
    v1::ReadRequest read;
    read.set_read_stamp(stage.data.Begin().read_stamp());
    read.add_ranges()->set_page_bytes(1);
    std::vector<ranges::Row> rows;
    for (int pages = 0;; ++pages) {
      const v1::RangeRows page = rig.Ask<v1::ReadResponse>(ranges::kReadMethod, read).ranges(0);
      rig.Require(page.rows_size() <= 1, "a page is too large");
      std::ranges::move(PlainRows(page.rows()), std::back_inserter(rows));
      if (!page.has_rest()) break;
      *read.mutable_ranges(0)->mutable_range() = page.rest();
      if (pages >= 6) continue;
      stage.data.Send(overwrite);
      rig.fiber.SleepFor(Milliseconds(800));
      if (rig.random.Chance(20)) rig.ChooseNode();
    }
    rig.Require(rows == stage.data.Rows({}, read.read_stamp()), "a slow scan has wrong rows");
    read.clear_ranges();
    read.add_keys("f");
    rig.Within(Seconds(10), "a finished scan holds the history",
               [&] { return rig.Call(ranges::kReadMethod, read).code == Code::kOutOfRange; });
  });
}

void EmptyFullKeyspace(Stage stage) {
  Rig& rig = stage.rig;
  if (HasSmallLimits(rig)) return;
  constexpr int64_t kRoom = 200'000;
  constexpr int64_t kValueBytes = 20'000;
  const auto clear = OneWrite(v1::Write::DELETE_RANGE, "e/", "e0");
  CreateLowerLevel(stage, clear);
  const int64_t quota = PartitionBytes(rig) + kRoom;
  stage.admin.Set("partitions/quota-bytes", quota);
  int64_t written = 0;
  const auto is_taken = [&] {
    std::string value;
    while (std::ssize(value) < kValueBytes) value += base::BigEndian64(rig.random.Next());
    const auto put = OneWrite(v1::Write::PUT, absl::StrCat("e/", written), value);
    const edge::GrpcResult result = rig.Call(ranges::kCommitMethod, put);
    if (result.code == Code::kResourceExhausted) return false;
    v1::CommitResponse response;
    rig.Require(result.ok() && response.ParseFromString(result.response), "a put fails");
    stage.data.NoteCommit(put, response.stamp());
    written += kValueBytes;
    return true;
  };
  while (is_taken()) rig.Require(written <= quota + kValueBytes, "the quota does not hold");
  stage.data.Send(clear);
  WithShortHistory(stage, [&] {
    rig.Within(Seconds(20), "deleted space does not return",
               [&] { return PartitionBytes(rig) < quota - kRoom / 2; });
  });
  rig.Require(is_taken(), "an emptied keyspace stays full");
  stage.data.Send(clear);
  stage.admin.Set("partitions/quota-bytes", -1);
}

// A page of a scan ends after so many keys, even if all of them are deleted.
void BackUpPastDeletedKeys(Stage stage) {
  constexpr int kKeysPerPage = 4;
  Rig& rig = stage.rig;
  sim::World& world = rig.machine().process().world();
  world.draws().FixLimit("ranges.keys_per_read", kKeysPerPage);
  // The later steps must expect short pages too.
  if (!HasSmallLimits(rig)) world.rates().small_limits_percent = 1;
  v1::CommitRequest fill = OneWrite(v1::Write::PUT, "f");
  for (int i = 0; i < 3 * kKeysPerPage; ++i) fill.add_writes()->set_key(absl::StrCat("d/", i));
  stage.data.Send(fill);
  stage.data.Send(OneWrite(v1::Write::DELETE_RANGE, "d/", "d0"));

  sim::BackupBucket bucket;
  const auto target = bucket.Connect(0);
  const ranges::ChainStore store{*target, std::nullopt};
  ranges::Client client(stage.data.Endpoints(), rig.host.random);
  const auto added =
      ranges::ChainWriter(client, store, rig.host.random, Seconds(60)).Extend(rig.fiber);
  rig.Require(added.ok(), "a backup fails: ", added.status().message());
  const ranges::Stamp at = added->link.until;
  std::vector<ranges::Row> rows;
  const absl::Status replayed =
      ranges::ReplayChain(rig.fiber, store, {added->link}, at, [&](const ranges::Change& change) {
        rows.push_back({change.key, change.value.value_or(""), change.stamp});
        return absl::OkStatus();
      });
  rig.Require(replayed.ok() && rows == stage.data.Rows({}, at), "a backup has wrong rows");
  rig.Require(client.ReleaseHold(rig.fiber, added->hold).ok(), "a backup's hold stays");
  marks::Reach({"backup.past_deleted_keys"});
  if (rig.random.Chance(50)) BackUpBesideSweep(stage);
}

}  // namespace lockstep::serial
