#include "docs-memory/hub/field_merge.h"

#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <utility>

#include "docs-memory/bson/compare.h"
#include "docs-memory/bson/document_builder.h"
#include "framework/base/check.h"

namespace lockstep::docs {
namespace {

class FieldMerger final {
 public:
  explicit FieldMerger(const FieldMerge& merge) : merge_(merge), base_(merge.seen[0]) {
    for (size_t i = 0; i < merge.versions.size(); ++i) Load(merge.versions[i], i);
    if (!merge.edited.deleted) Load(merge.edited, merge.versions.size());
  }

  std::optional<std::vector<Head>> Run() {
    size_t count = 1;
    for (auto& [path, field] : fields_) {
      field.values = MergeField(path, field.values);
      count = std::max(count, field.values.size());
    }
    std::vector<Head> merged(count);
    for (size_t rank = 0; rank < count; ++rank) {
      merged[rank].document = WithVector(Assemble(top_, rank)).bytes();
      merged[rank].expires_ms = MergeExpiry();
    }
    if (has_orphan_) return std::nullopt;
    // The fields of an embedded document decide a conflict over its existence.
    merged.erase(std::unique(merged.begin(), merged.end()), merged.end());
    return merged;
  }

 private:
  using Slot = std::optional<Value>;  // nothing: the field is missing
  using Slots = std::vector<Slot>;
  using Origin = std::pair<int64_t, Revision>;
  struct Field final {
    Slots values;  // one for each version and for the edit; after the merge, the distinct ones
    std::vector<MergePath> children;
  };

  static uint64_t Hash(const Slot& slot) { return slot ? HashOfField(*slot) : kNoFieldHash; }
  static bool Has(const Slots& values, uint64_t hash) {
    return std::ranges::count(values, hash, Hash) > 0;
  }
  static bool Outranks(const Slot& a, const Slot& b) {
    const int order = a && b ? Compare(*a, *b) : 0;
    return order != 0 ? order > 0 : Hash(a) > Hash(b);
  }
  static Slot TextOf(const Slot& dated) {
    const auto text = dated ? FindField(dated->ref(), "text") : std::nullopt;
    return text ? Slot(*text) : std::nullopt;
  }
  static FieldValue Stamped(const MergePath& path, const Slot& value) {
    return {FieldDigest::KeyOfPath(path), Hash(value)};
  }
  // Unless the user gives a date, a store dates each new text after all that it has pulled. Such a
  // date identifies the write. 0: there is none.
  int64_t DateOfWrite(const MergePath& path, const Slot& value) const {
    if (!value || !IsMemoryField(path, "text")) return 0;
    const auto at = FindField(value->ref(), "clockAt");
    return at && at->is(Type::kDate) && at == FindField(value->ref(), "at") ? at->int64() : 0;
  }
  // Of a value that is equal to one that the author had.
  Sight SightOf(const MergePath& path, const Slot& value) const {
    Sight sight = merge_.stamps.SightOf(merge_.viewpoint, Stamped(path, value));
    // Equal corrections keep only one of their dates.
    const Slot text = IsMemoryField(path, "text") ? TextOf(value) : std::nullopt;
    if (text && FindField(merge_.edited.document, "text") != text->ref())
      sight = std::max(sight, SightOfText(Hash(text)));
    return sight == Sight::kDoubtful && DateOfWrite(path, value) != 0 ? Sight::kSeen : sight;
  }
  Sight SightOfText(uint64_t text) const {
    return merge_.stamps.SightOf(merge_.viewpoint, {FieldDigest::kContent, text});
  }
  bool HasSeenText(uint64_t text) const {
    return std::ranges::count(merge_.seen, text, &FieldDigest::content) > 0 &&
           SightOfText(text) == Sight::kSeen;
  }
  // Conflicting values are ordered by their last writes. So those of one write stay together, and
  // the order of the pushes does not choose the winner.
  Origin OriginOf(const MergePath& path, const Slot& value) const {
    Origin last;
    const FieldValue stamped = Stamped(path, value);
    for (const FieldWrite* write : merge_.stamps.WritesOf(stamped))
      last = std::max(last, Origin(write->time_ms, write->rev));
    return last;
  }
  bool IsMemoryField(const MergePath& path, std::string_view name) const {
    return merge_.rules == MergeRules::kMemory && path[0] == name;
  }

  void Load(const Head& version, size_t index) {
    SplitVersion split = SplitForMerge(merge_.rules, version.document);
    for (auto& [path, value] : split.fields) {
      Field& field = fields_[path];
      if (field.values.empty()) {
        const MergePath parent(path.begin(), path.end() - 1);
        (parent.empty() ? top_ : fields_.at(parent).children).push_back(path);
        field.values.resize(merge_.versions.size() + 1);
      }
      field.values[index] = std::move(value);
    }
    vectors_.emplace_back(&version, std::move(split.vector));
  }

  Slots MergeField(const MergePath& path, const Slots& loaded) const {
    Slots values;
    for (size_t i = 0; i < merge_.versions.size(); ++i) {
      if (!Has(values, Hash(loaded[i]))) values.push_back(loaded[i]);
    }
    if (merge_.lacks_ancestor && !merge_.edited.deleted) {
      AddUploaded(path, loaded.back(), values);
    } else if (IsMemoryField(path, "text")) {
      MergeText(path, loaded.back(), values);
    } else if (!merge_.edited.deleted) {
      Assign(path, loaded.back(), values);
    }
    // No user chooses a position, so nobody could resolve a conflict in it.
    if (values.empty() || IsMemoryField(path, "position")) values.resize(1);
    return values;
  }

  void Assign(const MergePath& path, const Slot& edited, Slots& values) const {
    std::set<uint64_t> seen;
    for (const FieldDigest& version : merge_.seen) {
      if (&version == &base_ || !version.is_deleted()) seen.insert(version.Of(path));
    }
    const bool is_seen = seen.contains(Hash(edited));
    if (is_seen && seen.size() == 1) return KeepUnchanged(path, edited, values);
    const bool is_tag = IsMemoryField(path, "tags");
    if (is_tag && Hash(edited) == base_.Of(path) && values.size() == 1) return;
    // Two authors who resolve one conflict in opposite ways still disagree.
    const bool is_decided =
        !is_tag && seen.size() > 1 &&
        !std::ranges::all_of(seen, [&](uint64_t hash) { return Has(values, hash); });
    const bool is_contested =
        is_decided && (is_seen || OverrulesChoice(path, edited, seen, values));
    const auto sight = [&](const Slot& value) {
      if (is_contested || !seen.contains(Hash(value))) return Sight::kUnseen;
      return is_tag && !value ? Sight::kSeen : SightOf(path, value);
    };
    // Adding a tag wins over a concurrent removal.
    if (is_tag && !edited && values[0] && SightOf(path, values[0]) == Sight::kUnseen) return;
    const bool follows_winner = values.empty() || sight(values[0]) != Sight::kUnseen;
    const bool was_held = Has(values, Hash(edited));
    std::erase_if(values, [&](const Slot& value) { return sight(value) == Sight::kSeen; });
    if (merge_.is_upload() && !follows_winner) return AddUploaded(path, edited, values);
    std::erase_if(values, [&](const Slot& value) { return Hash(value) == Hash(edited); });
    values.insert(values.begin(), edited);
    if (merge_.is_on_winner || merge_.is_upload()) return;
    Origin own = was_held ? OriginOf(path, edited) : Origin();
    if (!is_seen) own = std::max(own, {merge_.edited.time_ms, merge_.edited.rev});
    std::ranges::sort(values, Outranks);
    // The first resolution has dropped the writes of the other value.
    if (is_contested && !was_held) return;
    std::ranges::stable_sort(values, std::greater(), [&](const Slot& value) {
      if (Hash(value) == Hash(edited)) return own;
      return sight(value) == Sight::kDoubtful ? Origin() : OriginOf(path, value);
    });
  }

  // Another author has chosen among the conflicting values, which stamps no write. This one has
  // decided the same conflict with a new value, or with a new date for another of its texts.
  bool OverrulesChoice(const MergePath& path, const Slot& edited, const std::set<uint64_t>& seen,
                       const Slots& values) const {
    const auto is_chosen = [&](const Slot& value) {
      return seen.contains(Hash(value)) && SightOf(path, value) == Sight::kSeen;
    };
    if (merge_.is_upload() || !std::ranges::all_of(values, is_chosen)) return false;
    // On a branch, the author's conflict may have been with a change of its own that merged well.
    return merge_.viewpoint.branches.empty() ||
           (IsMemoryField(path, "text") &&
            std::ranges::count(merge_.seen, Hash(TextOf(edited)), &FieldDigest::content) > 0);
  }

  // The lost versions before an upload may have changed the field and changed it back.
  void KeepUnchanged(const MergePath& path, const Slot& value, Slots& values) const {
    if (merge_.is_upload() && value && DateOfWrite(path, value) == 0 && !Has(values, Hash(value)))
      values.push_back(value);
  }

  // An upload's value wins only if it can have replaced the winning one before the restore.
  void AddUploaded(const MergePath& path, const Slot& uploaded, Slots& values) const {
    if (Has(values, Hash(uploaded))) return;
    const int64_t own = DateOfWrite(path, uploaded);
    const int64_t other = DateOfWrite(path, values[0]);
    // Revisions do not order two lost histories. Dates do, unless a clock was ahead of the hub's.
    const uint64_t newest_ms = std::max(merge_.edited.rev.ms, merge_.versions[0].rev.ms);
    const bool are_dated = own != other && std::min(own, other) > 0 &&
                           std::cmp_less_equal(std::max(own, other), newest_ms);
    const auto follows = [&](const FieldWrite* write) {
      const Viewpoint& viewpoint = merge_.viewpoint;
      if (!are_dated || viewpoint.Of(*write) == Sight::kSeen) return viewpoint.MayFollow(*write);
      return own > other && !viewpoint.Predates(write->arrived_ms);
    };
    const bool wins =
        std::ranges::any_of(merge_.stamps.WritesOf(Stamped(path, values[0])), follows);
    values.insert(wins ? values.begin() : values.end(), uploaded);
  }

  void MergeText(const MergePath& path, const Slot& edited, Slots& values) const {
    if (merge_.edited.deleted) {
      std::erase_if(values, [&](const Slot& value) {
        return TextOf(value) && HasSeenText(Hash(TextOf(value)));
      });
      return;
    }
    if (merge_.is_text_forgotten) {
      values = {edited};
      return;
    }
    // Any `revise` of an imported memory writes down its date, which is no change of the text.
    const auto is_undated_base = [&](const Slot& value) {
      const Slot text = TextOf(value);
      return text && merge_.seen.size() == 1 &&
             HashOfField(Document{{"text", *text}}.ref()) == base_.Of(path);
    };
    if (!is_undated_base(edited)) {
      // Assign replaces the undated text itself.
      std::erase_if(values, [&](const Slot& value) {
        return is_undated_base(value) && Hash(value) != base_.Of(path) &&
               HasSeenText(base_.content());
      });
    } else if (std::ranges::none_of(values, is_undated_base)) {
      return KeepUnchanged(path, edited, values);
    }
    Assign(path, edited, values);
    PutCorrectionsFirst(path, edited, values);
    // The same correction on two devices differs only in its date.
    const uint64_t text = Hash(TextOf(edited));
    if (text == kNoFieldHash || text == base_.content()) return;
    const auto is_same = [&](const Slot& value) { return Hash(TextOf(value)) == text; };
    const auto first = std::ranges::find_if(values, is_same);
    if (first != values.end())
      values.erase(std::remove_if(first + 1, values.end(), is_same), values.end());
  }

  // A new date for the old text conflicts with a correction, but must not hide it.
  void PutCorrectionsFirst(const MergePath& path, const Slot& edited, Slots& values) const {
    if (merge_.seen.size() != 1 || merge_.is_upload() || Hash(edited) == base_.Of(path)) return;
    const auto has_old_text = [&](const Slot& value) {
      return Hash(TextOf(value)) == base_.content();
    };
    const auto is_redated = [&](const Slot& value) {
      return has_old_text(value) && Hash(value) != base_.Of(path);
    };
    if (std::ranges::none_of(values, is_redated) || !HasSeenText(base_.content())) return;
    std::ranges::stable_partition(values, [&](const Slot& value) {
      return !has_old_text(value) &&
             (Hash(value) == Hash(edited) || SightOf(path, value) == Sight::kUnseen);
    });
  }

  // A policy sets the expiry with every write, so two changes are no conflict: the later holds.
  int64_t MergeExpiry() const {
    const int64_t current = merge_.versions[0].expires_ms;
    const int64_t edited = merge_.edited.expires_ms;
    if (merge_.edited.deleted || edited == base_.expires_ms()) return current;
    if (current == base_.expires_ms()) return edited;
    return current == 0 || edited == 0 ? 0 : std::max(current, edited);
  }

  Document Assemble(const std::vector<MergePath>& paths, size_t rank) {
    DocumentBuilder document;
    for (const MergePath& path : paths) {
      const Slot value = ValueAt(path, rank);
      if (value && IsMemoryField(path, "text")) {
        document.AddAll(Document::FromBytes(std::string(value->ref().bytes)));
      } else if (value) {
        document.Add(path.back(), *value);
      }
    }
    return document.Build();
  }

  Value AssembleTags(const std::vector<MergePath>& paths, size_t rank) {
    std::vector<Value> tags;
    for (const MergePath& path : paths) {
      if (Slot tag = ValueAt(path, rank)) tags.push_back(*std::move(tag));
    }
    std::ranges::sort(tags, [](const Value& a, const Value& b) { return Outranks(b, a); });
    return BuildArray(tags);
  }

  Slot ValueAt(const MergePath& path, size_t rank) {
    const Field& field = fields_.at(path);
    const Slot& value = field.values[rank < field.values.size() ? rank : 0];
    if (field.children.empty()) return value;
    Value inner = IsMemoryField(path, "tags") ? AssembleTags(field.children, rank)
                                              : Value(Assemble(field.children, rank));
    if (CountElements(inner) == 0) return value;
    has_orphan_ = has_orphan_ || (value && value->type() != inner.type());
    return inner;
  }

  // Only a version with the same text has a vector that fits it.
  Document WithVector(const Document& document) const {
    const bool replaces_vector =
        !merge_.edited.deleted &&
        FindField(merge_.edited.document, "text") == document.Find("text") &&
        HashOfField(vectors_.back().second.ref()) != base_.vector();
    Document best;
    for (const auto& [version, vector] : vectors_) {
      if (FindField(version->document, "text") != document.Find("text")) continue;
      const bool is_old = HashOfField(vector.ref()) == base_.vector();
      if (is_old && (replaces_vector || !best.empty())) continue;
      if (Compare(vector.ref(), best.ref()) > 0) best = vector;
    }
    DocumentBuilder whole;
    whole.AddAll(document);
    whole.AddAll(best);
    return whole.Build();
  }

  const FieldMerge& merge_;
  const FieldDigest& base_;
  std::map<MergePath, Field> fields_;
  std::vector<MergePath> top_;
  std::vector<std::pair<const Head*, Document>> vectors_;  // the edit's comes last
  bool has_orphan_ = false;
};

}  // namespace

std::optional<std::vector<Head>> MergeFields(const FieldMerge& merge) {
  CHECK(!merge.versions.empty() && !merge.seen.empty());
  return FieldMerger(merge).Run();
}

}  // namespace lockstep::docs
