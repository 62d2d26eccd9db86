// Rows that only a bug could write. Whatever reads a malformed row must fail with DATA_LOSS or give
// the right answer, and the check of invariants must notice rows that contradict each other.
#include <algorithm>

#include "kv/state/lease/lease_rows.h"
#include "kv/state/mvcc/key_codec.h"
#include "kv/state/mvcc/record.h"
#include "kv/state/mvcc/stored_bytes.h"
#include "workloads/cluster/conformance/machine_work.h"

namespace lockstep::mixed {
namespace {

using machine::Column;

struct RowDamage final {
  Column column;
  std::vector<machine::Row> rows;
  bool adds_rows = false;
};

std::vector<machine::Row> RowsWithPrefix(MachineScript& script, Column column,
                                         std::string_view prefix) {
  auto rows =
      script.ValueOf(script.rows->Snapshot()->ReadRows(script.fiber(), column, prefix, SIZE_MAX));
  std::erase_if(rows, [&](const machine::Row& row) { return !row.key.starts_with(prefix); });
  return rows;
}

// Values keep their sizes, because some answers depend on those.
RowDamage DrawRowDamage(MachineScript& script) {
  const auto garble = [](std::string& value) { std::ranges::fill(value, kGarbage[0]); };
  const auto some = [&](Column column, std::string_view prefix, const auto& change) {
    RowDamage damage{column, RowsWithPrefix(script, column, prefix)};
    const size_t spared_percent = script.OneOf<size_t>({0, 50, 90});
    std::erase_if(damage.rows, [&](const machine::Row&) { return script.Chance(spared_percent); });
    for (machine::Row& row : damage.rows) {
      const std::string key = row.key;
      change(row);
      damage.adds_rows = row.key != key;
    }
    return damage;
  };
  const auto in_value = [&](machine::Row& row) { garble(row.value); };
  switch (script.Below(11)) {
    case 0:
    case 1:
      return some(Column::kPrimary, "k", in_value);
    case 2:
      return some(Column::kPrimary, "k", [&](machine::Row& row) {
        kv::Newest newest = script.ValueOf(kv::DecodeNewest(row.value));
        const std::string older(newest.older.size(), kGarbage[0]);
        newest.older = older;
        row.value = kv::EncodeNewest(newest);
      });
    case 3:
    case 4:
      return some(Column::kIndex, "r", in_value);
    case 5:
    case 6:
      return some(Column::kIndex, "r", [](machine::Row& row) { row.key += kGarbage; });
    case 7:
      return some(Column::kHistory, "", in_value);
    case 8:
      return some(Column::kHistory, "",
                  [&](machine::Row& row) { row.key.resize(1 + script.Below(row.key.size() - 1)); });
    case 9:
      return some(Column::kPrimary, kv::kHeadKey, in_value);
    default:
      return some(Column::kPrimary, std::string_view("\0user", 5), in_value);
  }
}

// The machine is loaded before the damage, as that of a running member is.
absl::StatusOr<std::string> RunOnDamage(MachineScript& script, const MachineWork& work,
                                        const std::vector<RowDamage>& damages) {
  const auto twin = std::make_unique<kv::KvMachine>(script.limits);
  const auto discarded = script.rows->Begin();
  script.ExpectOk(twin->Load(script.fiber(), *discarded));
  for (const RowDamage& damage : damages) {
    for (const machine::Row& row : damage.rows) discarded->Put(damage.column, row.key, row.value);
  }
  return work(*twin, *discarded);
}

MachineWork StoredBytesWork(MachineScript& script) {
  script.NoteRequest("a count of stored bytes", "");
  return [&script](kv::KvMachine& twin, machine::StoreTransaction& rows) {
    return twin.Query(script.fiber(), OnBehalfOf(kMember, kv::EncodeStoredBytesQuery({})), rows);
  };
}

void ReadMalformedRows(MachineScript& script) {
  const RowDamage damage = DrawRowDamage(script);
  for (int left = 4; left > 0 && !damage.rows.empty(); --left) {
    const MachineWork work = script.Chance(35)                       ? DrawCommandWork(script)
                             : !damage.adds_rows && script.Chance(5) ? StoredBytesWork(script)
                                                                     : DrawQueryWork(script);
    const auto found = RunOnDamage(script, work, {damage});
    if (absl::IsDataLoss(found.status())) continue;
    script.Require(script.ValueOf(found) == script.ValueOf(RunOnDamage(script, work, {})),
                   "DATA_LOSS or the right answer, with the row " + ShowBytes(damage.rows[0].key));
  }
}

absl::Status LoadAndCheck(MachineScript& script, const machine::StoreView& view) {
  const auto fresh = std::make_unique<kv::KvMachine>();
  absl::Status loaded = fresh->Load(script.fiber(), view);
  return loaded.ok() ? fresh->CheckInvariants(script.fiber(), view) : loaded;
}

// Each scan ends at the last row of its kind, so a later release can add rows behind them.
void ReadBesideUnknownRows(MachineScript& script) {
  const std::vector<RowDamage> unknown = {
      {Column::kPrimary, {{std::string(kv::kUserKeysEnd), kGarbage}}},
      {Column::kIndex, {{std::string(kv::kRevisionsEnd), kGarbage}}}};
  const MachineWork work = script.Chance(20)   ? DrawCommandWork(script)
                           : script.Chance(10) ? StoredBytesWork(script)
                                               : DrawQueryWork(script);
  script.Require(script.ValueOf(RunOnDamage(script, work, unknown)) ==
                     script.ValueOf(RunOnDamage(script, work, {})),
                 "the same answer beside unknown rows");
  if (script.Chance(85)) return;
  const auto discarded = script.rows->Begin();
  for (const RowDamage& one : unknown) discarded->Put(one.column, one.rows[0].key, kGarbage);
  script.ExpectOk(LoadAndCheck(script, *discarded));
}

// Each of these returns what it has forged, or null if the store has no row for that.

const char* ForgeChange(MachineScript& script, machine::StoreTransaction& rows) {
  const auto changes = RowsWithPrefix(script, Column::kIndex, "r");
  if (changes.empty()) return nullptr;
  const machine::Row& row = changes[script.Below(changes.size())];
  const kv::Revision at = script.ValueOf(kv::DecodeRevisionKey(row.key));
  kv::Change change = script.ValueOf(kv::DecodeChange(row.value, at));
  kv::Head head = script.machine->head();
  const auto put = [&](const char* what) {
    rows.Put(Column::kIndex, row.key, kv::EncodeChange(change, at));
    return what;
  };
  switch (script.Below(7)) {
    case 0:
      rows.Put(Column::kIndex, kv::RevisionKey({head.revision + 1, 0}), row.value);
      return "a change in the future";
    case 1:
      head.gap = {at.main - 1, at.main + 1};
      kv::WriteHead(head, rows);
      return "a change at a skipped revision";
    case 2:
      if (head.time_ms == 0 || at.main < head.timed_from) return nullptr;
      change.time_ms = script.OneOf<int64_t>({0, head.time_ms + 1});
      return put("a time out of order");
    case 3:
      change.key = "forged";
      return put("a change of another key");
    case 4:
      rows.Put(Column::kIndex, row.key + kGarbage, row.value);
      return "a malformed revision";
    default:
      break;
  }
  if (change.is_tombstone) {
    if (script.Chance(60)) change.previous.reset();
    if (change.previous || (at.main > head.compacted && script.Chance(50))) change.block.reset();
    return put("a tombstone of nothing");
  }
  if (script.Chance(30)) {
    // A varint of ten bytes is a negative age.
    rows.Put(Column::kIndex, row.key,
             std::string(1, '\x20') +
                 kv::EncodeBlock({std::max<int64_t>(1, change.time_ms), -1}, "\x01\x01k"));
    return "a key that is created after its change";
  }
  *script.OneOf({&change.record.version, &change.record.create}) = 0;
  return put("an impossible version");
}

const char* ForgeNewest(MachineScript& script, machine::StoreTransaction& rows) {
  const auto keys = RowsWithPrefix(script, Column::kPrimary, "k");
  if (keys.empty()) return nullptr;
  const machine::Row& row = keys[script.Below(keys.size())];
  kv::Newest newest = script.ValueOf(kv::DecodeNewest(row.value));
  const kv::Revision at = newest.record.mod;
  const kv::Revision earlier{at.main - 1, 0};
  if (script.Chance(30)) {
    const kv::Change deletion{true,    earlier,
                              earlier, std::string_view(row.key).substr(1),
                              {},      script.machine->head().time_ms};
    rows.Put(Column::kIndex, kv::RevisionKey(at), kv::EncodeChange(deletion, at));
    return "a deleted key that exists";
  }
  if (script.Chance(25)) {
    rows.Put(Column::kIndex, kv::RevisionKey(at), kGarbage);
    return "a malformed newest change";
  }
  const std::string older = script.Chance(50) ? kGarbage : std::string(2 * kv::kOlderMax, '\1');
  newest.older = older;
  newest.older_count = kv::kOlderMax;
  rows.Put(Column::kPrimary, row.key, kv::EncodeNewest(newest));
  return "a wrong list of older versions";
}

const char* ForgeBlock(MachineScript& script, machine::StoreTransaction& rows) {
  // Each older revision is one less, with the sub-revision 1.
  const size_t older = script.OneOf<size_t>({1, kv::kOlderMax + 1});
  const kv::Revision oldest{20 - static_cast<int64_t>(older), script.Between(0, 1)};
  const std::string key = script.Chance(25) ? "forged" : kv::HistoryKey("forged", oldest);
  rows.Put(Column::kHistory, key, kv::EncodeBlock({20, 0}, std::string(2 * older, '\1')));
  return "a block of no key";
}

const char* ForgeLease(MachineScript& script, machine::StoreTransaction& rows) {
  const int64_t time = script.machine->head().lease_time;
  if (time == kv::kNeverLeased) return nullptr;
  if (script.Chance(25)) {
    kv::PutLeaseGrace({time + 1, 1}, rows);
    return "an outage in the future";
  }
  if (script.Chance(40)) {
    rows.Put(Column::kIndex, script.OneOf({"li", "lk"}), std::string(16, '\1'));
    return "a lease without an id";
  }
  for (const mvccpb::KeyValue& row : script.model.Rows(AllKeysAt())) {
    if (row.lease() == 0) continue;
    kv::DeleteLeaseRow(row.lease(), rows);
    return "a lost lease";
  }
  return nullptr;
}

const char* ForgeScalar(MachineScript& script, machine::StoreTransaction& rows) {
  if (script.Chance(40)) {
    rows.Put(Column::kPrimary, std::string_view("\0alarm", 6), "1");
    return "an alarm without a member";
  }
  std::string head(16, '\0');
  head[0] = static_cast<char>(script.Between(0, 1));
  head[8] = 2;
  rows.Put(Column::kPrimary, kv::kHeadKey, head);
  return "a compaction in the future";
}

void ForgeRow(MachineScript& script) {
  const auto forge = script.OneOf(
      {ForgeChange, ForgeChange, ForgeChange, ForgeNewest, ForgeBlock, ForgeLease, ForgeScalar});
  const auto discarded = script.rows->Begin();
  const char* const what = forge(script, *discarded);
  if (what == nullptr) return;
  script.NoteRequest(what, "");
  script.Require(!LoadAndCheck(script, *discarded).ok(), "a forged row is detected");
}

}  // namespace

std::vector<MachineStep> MachineDamage() {
  return {{12, ReadMalformedRows}, {5, ReadBesideUnknownRows}, {10, ForgeRow}};
}

}  // namespace lockstep::mixed
