#include "docs-memory/hub/field_stamps.h"

#include <algorithm>

#include "docs-memory/store/bookkeeping.h"

namespace lockstep::docs {
namespace {

constexpr size_t kStampedWritesMax = 64;
constexpr size_t kStampedValuesMax = 1024;
constexpr size_t kStampedRemovalsMax = 16;
constexpr size_t kStoreBranchesMax = 16;

std::vector<FieldDigest> DigestsOfLive(MergeRules rules, const Heads& heads) {
  std::vector<FieldDigest> digests;
  for (const Head& head : heads.all) {
    if (!head.deleted) digests.emplace_back(rules, head);
  }
  return digests;
}

bool AnyHolds(const std::vector<FieldDigest>& versions, const FieldValue& value) {
  return std::ranges::any_of(
      versions, [&](const FieldDigest& one) { return one.At(value.first) == value.second; });
}

class StampRecorder final {
 public:
  StampRecorder(FieldStamps& stamps, const StampedChange& change)
      : stamps_(stamps),
        writes_(stamps.writes),
        change_(change),
        edit_(change.edit),
        edited_(stamps.rules, edit_.head),
        before_(DigestsOfLive(stamps.rules, change.before)) {}

  void Run() {
    Heads heads = change_.before;
    heads.Apply(edit_);
    for (const Edit& next : change_.merged) heads.Apply(next);
    FieldWrite write = Describe();
    Place(heads, write);
    if (edit_.head.deleted) stamps_.deleted_ms = write.arrived_ms;
    if (is_upload()) stamps_.NoteLost(change_.viewpoint.trunk, TickOf(write.rev));
    if (std::ranges::all_of(heads.all, &Head::deleted)) {
      writes_ = {FieldWrite()};
    } else if (before_.empty() && (change_.seen.empty() || change_.seen[0].is_deleted())) {
      writes_ = {std::move(write)};
    } else {
      if (!edit_.head.deleted) Add(std::move(write));
      if (!change_.merged.empty() || heads.all.size() == 1) DropReplaced();
      DropAbsent(DigestsOfLive(stamps_.rules, heads));
      FoldOldest();
    }
  }

 private:
  bool is_upload() const { return !change_.viewpoint.upload.none(); }

  FieldWrite Describe() const {
    const bool is_first = edit_.base.none() && edit_.resolves.empty();
    if (is_upload() || (change_.seen.empty() && !is_first))
      return {.rev = edit_.head.rev, .is_opaque = true};
    // After a known loss, the write is later than all lost versions, however fast their clocks.
    const auto lead = static_cast<int64_t>(stamps_.lost_until == 0 ? 0 : kClockSkewMsMax);
    return {
        .rev = edit_.head.rev, .time_ms = edit_.head.time_ms, .arrived_ms = change_.now_ms + lead};
  }

  void Place(const Heads& after, FieldWrite& write) {
    const bool is_reissued = edit_.base.none() && !edit_.resolves.empty();
    const Revision base = is_reissued ? std::ranges::max(edit_.resolves) : edit_.base;
    const StoreBranch* const parent = stamps_.BranchEndingIn(base);
    const Head* const winner = change_.before.winner();
    const bool replaces_all = change_.merged.empty() && after.all.size() == 1;
    write.merged = TickOf(write.rev);
    if (replaces_all || (winner != nullptr && winner->rev == edit_.base && parent == nullptr))
      return;
    write.merged = change_.merged.empty() ? TickOf(after.winner()->rev) + 1
                                          : TickOf(change_.merged[0].head.rev);
    if (is_upload()) return;
    const auto is_own = [&](const StoreBranch& one) {
      return StoreOf(one.last.node) == StoreOf(write.rev.node);
    };
    StoreBranch branch{base, write.rev, write.rev, change_.viewpoint.trunk,
                       change_.viewpoint.doubt};
    if (parent != nullptr && is_own(*parent)) {
      branch.base = parent->base;
      branch.first = parent->first;
    }
    write.branch = branch.first;
    std::vector<StoreBranch>& branches = stamps_.branches;
    // A store's revisions rise, so a later branch is that of a copy, which may go on.
    std::erase_if(branches,
                  [&](const StoreBranch& one) { return is_own(one) && one.last < write.rev; });
    branches.push_back(branch);
    if (branches.size() <= kStoreBranchesMax) return;
    stamps_.dropped_branch = std::max(stamps_.dropped_branch, TickOf(branches[0].last));
    branches.erase(branches.begin());
  }

  void Add(FieldWrite write) {
    const FieldDigest base = change_.seen.empty() ? FieldDigest() : change_.seen[0];
    // A later upload may be of another lost history, so the values that both have are stamped
    // again. They keep its tick, or an upload from between the two would win over them.
    const auto later = is_upload() ? stamps_.OpaqueAfter(write.rev) : std::vector<Revision>();
    FieldWrite shared = write;
    if (!later.empty()) shared.rev = std::ranges::max(later);
    shared.rev.node = write.rev.node;
    const auto add = [&](const FieldValue& value) {
      const bool is_held = AnyHolds(before_, value);
      // To choose among conflicting values writes none.
      const bool is_kept =
          is_held ? AnyHolds(change_.seen, value) : base.At(value.first) == value.second;
      if (is_kept && !write.is_opaque) return;
      if (is_held && value.second != kNoFieldHash && stamps_.WritesOf(value)[0] == writes_.data())
        writes_[0].values.insert(value);
      (is_held && !later.empty() ? shared : write).values.insert(value);
    };
    for (const FieldValue& value : edited_.Values()) add(value);
    for (const auto& [key, hash] : base.Values()) {
      // The removal of a tag conflicts with nothing.
      if (edited_.At(key) == kNoFieldHash && key != FieldDigest::KeyOfTag(hash))
        add({key, kNoFieldHash});
    }
    writes_.push_back(std::move(shared));
    writes_.push_back(std::move(write));
  }

  // Of several writes of one value, those that the author has replaced no longer keep it.
  void DropReplaced() {
    const uint64_t text = FieldDigest::KeyOfPath({"text"});
    const auto is_replaced = [&](const FieldValue& value) {
      const bool is_text = stamps_.rules == MergeRules::kMemory &&
                           (value.first == text || value.first == FieldDigest::kContent);
      return (is_text || !edit_.head.deleted) && edited_.At(value.first) != value.second &&
             AnyHolds(change_.seen, value) && stamps_.WritesOf(value).size() > 1;
    };
    for (FieldWrite& write : writes_) {
      if (change_.viewpoint.Of(write) == Sight::kSeen) std::erase_if(write.values, is_replaced);
    }
  }

  void DropAbsent(const std::vector<FieldDigest>& live) {
    size_t removals = 0;
    for (size_t i = writes_.size(); i-- > 0;) {
      std::erase_if(writes_[i].values, [&](const FieldValue& value) {
        if (!AnyHolds(live, value)) return true;
        if (value.second != kNoFieldHash || ++removals <= kStampedRemovalsMax) return false;
        stamps_.dropped_removal = std::max(stamps_.dropped_removal, writes_[i].merged);
        return true;
      });
    }
    const auto is_empty = [](const FieldWrite& write) { return write.values.empty(); };
    writes_.erase(std::remove_if(writes_.begin() + 1, writes_.end(), is_empty), writes_.end());
  }

  // The first write takes over the second one's values, and becomes opaque.
  void FoldOldest() {
    for (;;) {
      size_t count = 0;
      for (size_t i = 1; i < writes_.size(); ++i) count += writes_[i].values.size();
      if (writes_.size() <= kStampedWritesMax && count <= kStampedValuesMax) break;
      writes_[0].values.merge(writes_[1].values);
      writes_[0] = {.merged = std::max(writes_[0].merged, writes_[1].merged),
                    .is_opaque = true,
                    .values = std::move(writes_[0].values)};
      writes_.erase(writes_.begin() + 1);
    }
    std::erase_if(writes_[0].values, [this](const FieldValue& value) {
      return value.second != kNoFieldHash && stamps_.WritesOf(value).size() == 1;
    });
  }

  FieldStamps& stamps_;
  std::vector<FieldWrite>& writes_;
  const StampedChange& change_;
  const Edit& edit_;
  const FieldDigest edited_;
  const std::vector<FieldDigest> before_;
};

}  // namespace

Sight Viewpoint::Of(const FieldWrite& write) const {
  const auto is_write = [&](const Revision& rev) { return IsSameWrite(rev, write.rev); };
  if (write.merged <= trunk || branches.contains(write.branch) ||
      std::ranges::any_of(versions, is_write))
    return Sight::kSeen;
  const bool may_include = TickOf(write.rev) <= doubt && !Predates(write.arrived_ms);
  return write.is_opaque || may_include ? Sight::kDoubtful : Sight::kUnseen;
}

bool Viewpoint::Predates(int64_t arrived_ms) const {
  return !upload.none() && std::cmp_less(upload.ms, arrived_ms);
}

bool Viewpoint::MayFollow(const FieldWrite& write) const {
  const uint64_t tick = write.rev.none() ? write.merged : TickOf(write.rev);
  return tick < TickOf(upload) && Of(write) != Sight::kUnseen;
}

FieldStamps FieldStamps::Begin(MergeRules rules, uint64_t epoch, const Heads& heads) {
  FieldStamps stamps{.rules = rules, .epoch = epoch};
  if (!std::ranges::all_of(heads.all, &Head::deleted))
    stamps.writes[0] = {.merged = TickOf(heads.winner()->rev), .is_opaque = true};
  return stamps;
}

std::vector<const FieldWrite*> FieldStamps::WritesOf(const FieldValue& value) const {
  std::vector<const FieldWrite*> found;
  for (const FieldWrite& write : writes) {
    if (write.values.contains(value)) found.push_back(&write);
  }
  if (found.empty()) found.push_back(writes.data());
  return found;
}

std::vector<const FieldWrite*> FieldStamps::WritesOfContent(const Head& version) const {
  const auto text = FindField(version.document, "text");
  if (rules == MergeRules::kMemory && text)
    return WritesOf({FieldDigest::kContent, HashOfField(*text)});
  std::vector<const FieldWrite*> all;
  all.reserve(writes.size());
  for (const FieldWrite& write : writes) all.push_back(&write);
  return all;
}

Sight FieldStamps::SightOf(const Viewpoint& viewpoint, const FieldValue& value) const {
  const bool is_missing = value.second == kNoFieldHash;
  Sight worst = is_missing && dropped_removal > viewpoint.trunk ? Sight::kDoubtful : Sight::kSeen;
  for (const FieldWrite* write : WritesOf(value)) {
    // An insertion does not write the fields that it lacks.
    if (!is_missing || write->values.contains(value)) worst = std::max(worst, viewpoint.Of(*write));
  }
  return worst;
}

std::vector<Revision> FieldStamps::OpaqueAfter(const Revision& rev) const {
  std::vector<Revision> later;
  for (const FieldWrite& write : writes) {
    if (write.is_opaque && write.branch.none() && write.rev > rev) later.push_back(write.rev);
  }
  return later;
}

const StoreBranch* FieldStamps::BranchEndingIn(const Revision& rev) const {
  const auto found = std::ranges::find_if(
      branches, [&](const StoreBranch& branch) { return IsSameWrite(branch.last, rev); });
  return found == branches.end() ? nullptr : &*found;
}

void FieldStamps::See(const Revision& rev, uint64_t author, bool is_known,
                      Viewpoint& viewpoint) const {
  if (const StoreBranch* branch = BranchEndingIn(rev)) {
    viewpoint.trunk = std::max(viewpoint.trunk, branch->trunk);
    viewpoint.doubt = std::max(viewpoint.doubt, branch->doubt);
    for (; branch != nullptr && viewpoint.branches.insert(branch->first).second;
         branch = BranchEndingIn(branch->base))
      viewpoint.versions.push_back(branch->base);
    return;
  }
  const uint64_t tick = TickOf(rev);
  uint64_t trunk = !is_known && tick <= lost_until ? std::min(tick, lost_after) : tick;
  const uint64_t store = StoreOf(rev.node);
  const bool is_own = store != 0 && store == StoreOf(author);
  if (is_own && tick <= dropped_branch) trunk = 0;
  // A copy of a store may go on from the middle of its branch, or from an earlier one.
  for (const StoreBranch& branch : branches) {
    if (StoreOf(branch.last.node) != store || rev > branch.last) continue;
    if (is_own || rev >= branch.first) trunk = rev == branch.base ? branch.trunk : 0;
  }
  viewpoint.trunk = std::max(viewpoint.trunk, trunk);
  if (trunk < tick) viewpoint.doubt = std::max(viewpoint.doubt, tick);
}

void FieldStamps::NoteLost(uint64_t after, uint64_t until) {
  lost_after = lost_until == 0 ? after : std::min(lost_after, after);
  lost_until = std::max(lost_until, until);
}

void FieldStamps::EnterEpoch(uint64_t next, const Heads& heads, int64_t now_ms) {
  if (std::exchange(epoch, next) == next) return;
  NoteLost(TickOf(heads.winner()->rev), TickOf({RevisionMsLimit(now_ms), UINT16_MAX, 0}));
  for (FieldWrite& write : writes) write.arrived_ms = 0;
  deleted_ms = 0;
}

void FieldStamps::Record(const StampedChange& change) { StampRecorder(*this, change).Run(); }

}  // namespace lockstep::docs
