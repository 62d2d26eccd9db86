#include "sim/cluster/atlas.h"

#include <algorithm>
#include <string>
#include <string_view>

#include "framework/base/check.h"
#include "sim/cluster/exemptions.h"
#include "sim/cluster/log_damage.h"

namespace lockstep::sim {
namespace {

bool IsOfLog(std::string_view path) { return path.find("/log/") != std::string_view::npos; }
bool IsOfState(std::string_view path) {
  return path.find("/db") != std::string_view::npos || path.ends_with(".snap");
}
// Of these files there is a copy, which is not damaged.
bool IsKeptTwice(std::string_view path) {
  return path.ends_with("/IDENTITY") || path.ends_with("/PEERS") || path.ends_with("/STARTS") ||
         path.ends_with("/GROUPS");
}

bool MayHaveCorruptLog(const SimDiskCore& disk) {
  return std::ranges::any_of(disk.Find("")->entries, [&](const auto& shard) {
    const InodeRef log = disk.Find(shard.first + "/log");
    // A power loss may bring a deleted segment back.
    return log != nullptr && (HasCorruptSectors(*log) || log->entries != log->durable_entries);
  });
}

}  // namespace

Atlas::Atlas(World& world, const std::vector<SimNode*>& nodes)
    : world_(world),
      nodes_(nodes),
      victims_(nodes.size()),
      hurt_(nodes.size()),
      spoiled_(nodes.size()),
      lost_(nodes.size()),
      dependent_(nodes.size()),
      log_damages_(nodes.size()) {
  const bool beyond = world.rates().beyond_budget != 0;
  const size_t budget = beyond ? nodes.size() : (nodes.size() - 1) / 2;
  // The first of a shuffled list.
  std::vector<size_t> order(nodes.size());
  for (size_t i = 0; i < order.size(); ++i) order[i] = i;
  for (size_t i = 0; i < budget; ++i) {
    const uint64_t pick = world.draws().Range("atlas.victim", i, i, order.size() - 1, i);
    std::swap(order[i], order[pick]);
    victims_[order[i]] = true;
  }
}

std::vector<size_t> Atlas::QuorumWithout(const std::vector<bool>& left_out) const {
  std::vector<size_t> intact;
  for (size_t target = 0; target < nodes_.size(); ++target) {
    if (!spoiled_[target] && !hurt_[target] && !left_out[target]) intact.push_back(target);
  }
  if (intact.size() * 2 <= nodes_.size()) intact.clear();
  return intact;
}

std::vector<size_t> Atlas::Intact() const { return QuorumWithout(spoiled_); }

std::vector<size_t> Atlas::SelfReliant() const { return QuorumWithout(dependent_); }

std::vector<size_t> Atlas::Mendable() const {
  std::vector<size_t> mendable = Intact();
  if (mendable.empty() || IsStuck()) return {};
  for (size_t target = 0; target < nodes_.size(); ++target) {
    if (Hurt(target)) mendable.push_back(target);
  }
  std::sort(mendable.begin(), mendable.end());
  return mendable;
}

bool Atlas::IsStuck() const {
  size_t able = 0;
  for (size_t target = 0; target < nodes_.size(); ++target) {
    if (!lost_[target] && !dependent_[target]) ++able;
  }
  return able * 2 <= nodes_.size();
}

void Atlas::Misdirect(size_t target) {
  CHECK(MaySpoil(target));
  nodes_[target]->disk().set_misdirects(true);
}

bool Atlas::Damage(size_t target, uint64_t count) {
  CHECK(MaySpoil(target));
  SimDiskCore& disk = nodes_[target]->disk();
  const std::vector<SimDiskCore::DamageSite> sites = PrepareDamageSites(disk);
  if (sites.empty()) return false;
  // The log must survive one more fault once its corrupt segment has been replaced.
  if (!MayHaveCorruptLog(disk)) log_damages_[target] = 0;
  Draws& draws = world_.draws();
  const uint64_t key = KeyOf(target, count);
  if (draws.Chance("atlas.log_end", key, kMillion / 4) &&
      EraseEndOfLog(disk, count, draws.Range("atlas.log_end_bytes", key, 1, 4096, 1))) {
    hurt_[target] = true;
    marks::Reach(kMarkFileCorrupted);
    marks::Reach(kMarkLogCorrupted);
    if (++log_damages_[target] > 1) spoiled_[target] = true;
    return true;
  }
  const SimDiskCore::DamageSite& site =
      sites[draws.Range("atlas.file", key, 0, sites.size() - 1, 0) % sites.size()];
  const uint64_t offset = draws.Range("atlas.offset", key, 0, site.end - 1, 0) % site.end;
  const bool unreadable = draws.Chance("atlas.unreadable", key, 40 * (kMillion / 100));
  const bool loses_write = !unreadable && draws.Chance("atlas.lost_write", key, kMillion / 3);
  const auto bit = static_cast<uint32_t>(draws.Range("atlas.bit", key, 0, 7, 0));
  disk.Spoil(site.path, offset,
             unreadable    ? SimDiskCore::Damage::kUnreadable
             : loses_write ? SimDiskCore::Damage::kLostWrite
                           : SimDiskCore::Damage::kFlipBit,
             bit);
  // No write can be lost where nothing was overwritten.
  if (!HasCorruptSectors(*disk.Find(site.path))) return true;
  hurt_[target] = true;
  marks::Reach(kMarkFileCorrupted);
  marks::Sometimes(IsOfLog(site.path), kMarkLogCorrupted);
  marks::Sometimes(IsOfState(site.path), kMarkStateCorrupted);
  // The batch behind the log's first damage tells every vote that may be lost with it; a second
  // damage may hit just that one.
  if (IsOfLog(site.path)) ++log_damages_[target];
  const bool is_mendable = IsOfLog(site.path) || IsOfState(site.path) || IsKeptTwice(site.path);
  if (log_damages_[target] > 1 || !is_mendable) {
    spoiled_[target] = true;
  }
  return true;
}

void Atlas::Spoil(size_t target) {
  CHECK(MaySpoil(target));
  spoiled_[target] = true;
}

bool Atlas::HasDamage() const {
  return std::ranges::count(hurt_, true) + std::ranges::count(spoiled_, true) > 0;
}

void Atlas::Lose(size_t target) {
  CHECK(MaySpoil(target));
  spoiled_[target] = lost_[target] = true;
  world_.CountFault(FaultClass::kNodeLost);
}

}  // namespace lockstep::sim
