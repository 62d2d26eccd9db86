#include "framework/replica/hash_history.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <iterator>

#include "framework/base/check.h"
#include "framework/base/random.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/members/keys.h"

namespace lockstep::replica {
namespace {

// An idle group keeps one block, and a node may have thousands of groups.
constexpr limits::Tunable<size_t> kHistoryBlockBytes{"digest.history_block_bytes", size_t{8} * 1024,
                                                     1, 512};
constexpr size_t kHistoryBytesMax = size_t{32} * 1024 * 1024;

// Index, the two hashes, and their origins.
using HashesRow = std::array<uint64_t, 5>;

}  // namespace

absl::Status HashHistory::Load(Fiber& fiber, const machine::StoreView& view, raft::Index applied) {
  ASSIGN_OR_RETURN(const auto stored, view.Get(fiber, machine::Column::kSystem, kHashesKey));
  HashesRow row{};
  if (stored && stored->size() == sizeof(row)) std::memcpy(row.data(), stored->data(), sizeof(row));
  if (row[0] == applied.value()) {
    Reset({raft::Index(row[3]), raft::Index(row[4])}, {applied, row[1], row[2]});
  } else {
    Reset({applied, applied}, {applied});
  }
  return absl::OkStatus();
}

void HashHistory::FinishBatch(machine::StoreTransaction& store) const {
  const HashesRow row = {newest_.index.value(), newest_.writes, newest_.results,
                         origins_.writes.value(), origins_.results.value()};
  store.Put(machine::Column::kSystem, kHashesKey,
            {reinterpret_cast<const char*>(row.data()), sizeof(row)});
}

void HashHistory::Reset(wire::HashOrigins origins, wire::StateHashes hashes) {
  origins_ = origins;
  newest_ = hashes;
  blocks_.assign(1, {hashes.index, {}, {}});
  full_bytes_ = 0;
  ++generation_;
  RememberNewest({});
}

void HashHistory::Add(const EntryDigest& digest, std::string_view agreed) {
  const raft::Index index = newest_.index + 1;
  if (agreed == kRestartHashes) return Reset({index, index}, {index});
  // Mix64 is a bijection, so later entries that are equal keep a difference.
  newest_ = {index, base::Mix64(newest_.writes + digest.writes),
             base::Mix64(newest_.results + digest.result)};
  if (digest.is_refused || agreed == kRestartResultHash) {
    origins_.results = index;
    newest_.results = 0;
  }
  RememberNewest(digest.keys);
}

void HashHistory::RememberNewest(std::string_view keys) {
  if (const Block& last = blocks_.back(); last.bytes() >= kHistoryBlockBytes()) {
    full_bytes_ += last.bytes();
    Block& next = blocks_.emplace_back();
    next.first = newest_.index;
    next.values.reserve(last.values.size() + last.values.size() / 8);
    next.keys.reserve(last.keys.size() + last.keys.size() / 8);
    Trim(newest_.index, kHistoryBytesMax);
  }
  Block& block = blocks_.back();
  block.keys.append(keys);
  block.values.push_back({newest_.writes, newest_.results, block.keys.size()});
}

void HashHistory::Trim(raft::Index index, size_t bytes_kept) {
  while (full_bytes_ > bytes_kept && blocks_[1].first <= index) {
    full_bytes_ -= blocks_.front().bytes();
    blocks_.pop_front();
  }
}

const HashHistory::Block& HashHistory::BlockOf(raft::Index index) const {
  return *std::prev(
      std::partition_point(blocks_.begin(), blocks_.end(),
                           [index](const Block& block) { return block.first <= index; }));
}

std::optional<wire::StateHashes> HashHistory::At(raft::Index index) const {
  if (index < oldest() || index > newest_.index) return std::nullopt;
  const Block& block = BlockOf(index);
  const Value& value = block.values[index - block.first];
  return wire::StateHashes{index, value.writes, value.results};
}

std::string_view HashHistory::KeysAt(raft::Index index) const {
  CHECK_GT(index, oldest());
  CHECK_LE(index, newest_.index);
  const Block& block = BlockOf(index);
  const size_t at = index - block.first;
  const size_t begin = at == 0 ? 0 : block.values[at - 1].keys_end;
  return std::string_view(block.keys).substr(begin, block.values[at].keys_end - begin);
}

}  // namespace lockstep::replica
