// The rows under the state machine: restarts, sweeps, sizes and corruption.
#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "kv/state/mvcc/key_codec.h"
#include "kv/state/mvcc/record.h"
#include "kv/state/mvcc/stored_bytes.h"
#include "kv/state/tunables.h"
#include "workloads/cluster/conformance/machine_script.h"

namespace lockstep::mixed {
namespace {

using machine::Column;

std::vector<machine::Row> RowsOf(MachineScript& script, const machine::StoreView& view,
                                 Column column) {
  return script.ValueOf(view.ReadRows(script.fiber(), column, "", SIZE_MAX));
}

std::vector<machine::Row> VersionRows(MachineScript& script) {
  auto rows = RowsOf(script, *script.rows->Snapshot(), Column::kIndex);
  std::erase_if(rows,
                [](const machine::Row& row) { return row.key.front() != kv::kRevisionPrefix; });
  return rows;
}

void RestartMachine(MachineScript& script) {
  script.Reload();
  ReadWholeMachine(script);
}

void PinView(MachineScript& script) {
  script.old_view = script.rows->Snapshot();
  script.old_model = script.model;
}

// Only the changes since the compaction stay, and the versions that they start from.
void SweepAll(MachineScript& script) {
  const size_t before = VersionRows(script).size();
  size_t sweeps = 1;
  for (; script.Apply({}, kv::EncodeCommand(CommandKind::kSweep, "")) != Answer(); ++sweeps)
    script.Require(sweeps <= before / kv::kSweepChanges(), "sweeps come to an end");
  std::set<std::string> alive;
  int64_t later = 0;
  for (const mvccpb::Event& event : script.events) {
    if (event.kv().mod_revision() >= script.compacted()) {
      ++later;
    } else if (event.type() == mvccpb::Event::PUT) {
      alive.insert(event.kv().key());
    } else {
      alive.erase(event.kv().key());
    }
  }
  script.Expect(std::ssize(VersionRows(script)), std::ssize(alive) + later);
}

void CountStoredBytes(MachineScript& script) {
  constexpr int64_t kVersionOverhead = 16;
  constexpr int64_t kLeaseBytes = 28;
  int64_t left = kLeaseBytes * std::ssize(script.model.keys().LeaseTtls());
  for (const machine::Row& row : VersionRows(script))
    left += std::ssize(row.key) + std::ssize(row.value) + kVersionOverhead;
  for (const machine::Row& row : RowsOf(script, *script.rows->Snapshot(), Column::kPrimary)) {
    if (row.key.starts_with('\0') && script.model.auth().revision() > 1)
      left += std::ssize(row.key) + std::ssize(row.value);
  }
  kv::StoredBytesPage page;
  while (page.next.main <= script.revision()) {
    const kv::Revision from = page.next;
    page = script.ValueOf(
        kv::DecodeStoredBytesPage(script.Query(kMember, kv::EncodeStoredBytesQuery(from)).body));
    script.Require(page.next > from, "a page makes progress");
    left -= page.version_bytes;
  }
  script.Expect(page.other_bytes, left);
}

// Whether other rows refer to this one, so that a lost write of it can be detected.
bool IsCrossChecked(const MachineScript& script, Column column, const std::string& key,
                    bool exists) {
  if (column != Column::kIndex)
    return column == Column::kHistory || key.front() == kv::kUserKeyPrefix;
  if (key.front() != kv::kRevisionPrefix) return !key.starts_with("li") && !key.starts_with("lg");
  return !exists || kv::DecodeRevisionKey(key)->main >= script.compacted();
}

// Garbles a row, deletes it, or brings back an older one. The transaction is not committed.
void CorruptRow(MachineScript& script) {
  const auto copy = script.rows->Begin();
  const Column column = script.OneOf({Column::kPrimary, Column::kIndex, Column::kHistory});
  const bool is_stale = script.Chance(40);
  const auto rows = RowsOf(script, is_stale ? *script.old_view : *copy, column);
  if (rows.empty()) return;
  const machine::Row& row = rows[script.Below(1 + script.Below(rows.size()))];
  if (is_stale || script.Chance(50)) {
    if (!IsCrossChecked(script, column, row.key, !is_stale)) return;
    if (is_stale && script.ValueOf(copy->Get(script.fiber(), column, row.key)) == row.value) return;
    is_stale ? copy->Put(column, row.key, row.value) : copy->Delete(column, row.key);
  } else {
    if (row.value.empty() || row.key.ends_with("authkey")) return;
    const bool is_cut = row.key.front() != '\0' && script.Chance(70);
    copy->Put(
        column, row.key,
        is_cut ? row.value.substr(0, script.Below(column == Column::kHistory ? 2 : 4)) : kGarbage);
  }
  const auto fresh = std::make_unique<kv::KvMachine>();
  script.Require(!fresh->Load(script.fiber(), *copy).ok() ||
                     !fresh->CheckInvariants(script.fiber(), *copy).ok(),
                 "corruption is detected in row " + row.key);
}

// The row stays well-formed, but contradicts the others.
void CorruptVersion(MachineScript& script) {
  const auto alive = script.model.Rows(AllKeysAt());
  if (alive.empty()) return;
  const auto copy = script.rows->Begin();
  const std::string key = kv::PrimaryKey(alive[script.Below(alive.size())].key());
  const std::string row = script.ValueOf(copy->Get(script.fiber(), Column::kPrimary, key)).value();
  kv::Newest newest = script.ValueOf(kv::DecodeNewest(row));
  kv::Record& record = newest.record;
  if (script.Chance(20)) {
    ++newest.older_count;
  } else if (script.Chance(20)) {
    record.value = kGarbage;
    record.unread_bytes = 0;
  } else if (record.unread_bytes > 0 && script.Chance(30)) {
    ++record.unread_bytes;
  } else {
    --*script.OneOf({&record.create, &record.version, &record.lease});
  }
  copy->Put(Column::kPrimary, key, kv::EncodeNewest(newest));
  script.Require(!script.machine->CheckInvariants(script.fiber(), *copy).ok(),
                 "a changed version is detected");
}

// A read that needs a lost or misplaced version fails. It never gives a wrong answer.
void ReadWithoutVersion(MachineScript& script) {
  const auto versions = VersionRows(script);
  if (versions.empty() || script.model.HasAlarm(pb::CORRUPT)) return;
  const machine::Row& row = versions[script.Below(versions.size())];
  const kv::Revision at = script.ValueOf(kv::DecodeRevisionKey(row.key));
  kv::Change change = script.ValueOf(kv::DecodeChange(row.value, at));
  change.key = "misplaced";
  change.record.value = kGarbage;
  const auto copy = script.rows->Begin();
  script.Chance(50) ? copy->Delete(Column::kIndex, row.key)
                    : copy->Put(Column::kIndex, row.key, kv::EncodeChange(change, at));
  const auto result = std::make_unique<kv::KvMachine>()->Query(
      script.fiber(), kv::EncodeCommand(CommandKind::kRange, AllKeysAt(at.main)), *copy);
  if (!absl::IsDataLoss(result.status()))
    script.Expect(FromOutcome(script.ValueOf(result)),
                  script.model.keys().Range(AllKeysAt(at.main)));
}

}  // namespace

std::vector<MachineStep> MachineStorage() {
  return {{4, RestartMachine}, {15, PinView},       {5, SweepAll},          {5, CountStoredBytes},
          {25, CorruptRow},    {5, CorruptVersion}, {5, ReadWithoutVersion}};
}

}  // namespace lockstep::mixed
