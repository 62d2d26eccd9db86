// ScopeIndex: an inverted index in RAM over the memories of one scope, with the fields that ranking
// needs. It only proposes ids; callers read the documents from their snapshot.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_SCOPE_INDEX_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_SCOPE_INDEX_H_

#include <array>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/btree_set.h"
#include "docs-memory/memory/memory.h"
#include "docs-memory/memory/probe_map.h"
#include "docs-memory/memory/tiers.h"
#include "docs-memory/store/catalog.h"

namespace lockstep::docs::memory {

// The number of one version of a memory. It depends on the order of arrival, so ranking ignores it.
using Slot = uint32_t;
inline constexpr Slot kNoSlot = UINT32_MAX;

// A set of terms as a Bloom filter with one bit per term.
struct TermSketch final {
  std::array<uint64_t, 2> bits = {};

  static TermSketch Of(std::string_view term);
  void Add(const TermSketch& other) { bits = {bits[0] | other.bits[0], bits[1] | other.bits[1]}; }
  bool Contains(const TermSketch& other) const {
    return (other.bits[0] & ~bits[0]) == 0 && (other.bits[1] & ~bits[1]) == 0;
  }
  // An estimate of the Jaccard index.
  Fraction Overlap(const TermSketch& other) const;
};

// Replaced versions stay, so that one index serves readers of different snapshots. Not thread-safe.
class ScopeIndex final {
 public:
  struct Entry final {
    Sequence added = 0;
    Sequence removed = UINT64_MAX;
    int64_t expires_ms = INT64_MAX;
    int64_t at_ms = 0;
    uint32_t words = 0;
    Slot previous = kNoSlot;  // in its thread
    Slot next = kNoSlot;
    int16_t importance = 0;
    int16_t trust = 0;
    std::optional<Tier> pinned_tier = {};
    bool has_key = false;  // or `validUntil`: either makes it a fact with a period
    bool has_thread = false;
    bool has_author = false;
    bool is_question = false;
    bool mentions_time = false;
    uint8_t first_person_words = 0;  // "I", "me" and "my"; saturates
    bool has_local_date = false;     // `at` is a day or a time without a zone, read as UTC
  };
  struct Posting final {
    Slot slot = 0;
    uint16_t count = 0;
    bool is_author = false;  // the term is part of the author's name
  };
  using Postings = std::vector<Posting>;  // by slot

  explicit ScopeIndex(std::shared_ptr<const CollectionInfo> collection);
  ScopeIndex(const ScopeIndex&) = delete;
  ScopeIndex& operator=(const ScopeIndex&) = delete;

  // Ids are keys (KeyOf). REQUIRES: sequences never fall, and the id has no current version.
  void Add(std::string id, const Memory& memory, Sequence sequence);
  // Does nothing if the id has no current version.
  void Remove(std::string_view id, Sequence sequence);
  // Frees what only speeds up a bulk load.
  void FinishLoad();

  // The terms of a text, in the word form of the collection's text index, and its SymbolWords.
  std::vector<std::string> TermsIn(std::string_view text) const;
  // Null if no version has the term.
  const Postings* Find(std::string_view term) const;
  std::vector<const Postings*> FindPrefix(std::string_view prefix) const;
  // The last version that was added up to `sequence`, or kNoSlot.
  Slot SlotOf(std::string_view id, Sequence sequence) const;

  const WordForm& form() const { return form_; }
  Slot slots() const { return static_cast<Slot>(entries_.size()); }
  const Entry& entry(Slot slot) const { return entries_[slot]; }
  const TermSketch& sketch(Slot slot) const { return sketches_[slot]; }
  const std::string& id(Slot slot) const { return identities_[slot].id; }
  // Of the current versions.
  uint64_t memories() const { return memories_; }
  uint64_t words() const { return words_; }
  // An estimate of the RAM in use.
  size_t bytes() const;

 private:
  friend class SegmentBuilder;

  struct Identity final {
    std::string id;
    Moment moment;
    Slot replaced = kNoSlot;
  };
  struct Term final {
    Postings postings;
    TermSketch sketch;
    bool is_about_time = false;
    bool is_first_person = false;
  };
  struct TurnOrder {  // btree_set derives from it
    const std::deque<Identity>* identities;
    bool operator()(Slot a, Slot b) const;
  };

  uint32_t Intern(const std::string& term);
  // These three extend the last entry.
  void AddText(std::string_view text);
  void AddTerm(uint32_t number);
  void JoinThread(const Memory& memory);

  const std::shared_ptr<const CollectionInfo> collection_;
  std::vector<Path> paths_;
  WordForm form_;
  std::vector<Entry> entries_;
  std::vector<TermSketch> sketches_;
  std::deque<Identity> identities_;  // a deque, because `newest_` points into it
  ProbeMap<std::string_view, Slot> newest_;
  std::vector<Term> terms_;
  ProbeMap<std::string, uint32_t> term_numbers_;
  // During a bulk load: the terms of each token between spaces, which saves most of the stemming.
  ProbeMap<std::string, std::vector<uint32_t>> known_tokens_;
  bool is_loading_ = true;
  std::map<std::array<std::string, 2>, absl::btree_set<Slot, TurnOrder>> threads_;
  uint64_t memories_ = 0;
  uint64_t words_ = 0;
  size_t postings_ = 0;
};

// An index as one reader sees it.
struct IndexSnapshot final {
  const ScopeIndex& index;
  Sequence sequence = 0;
  int64_t now_ms = 0;  // for expiry

  bool Has(Slot slot) const {
    const ScopeIndex::Entry& entry = index.entry(slot);
    return entry.added <= sequence && sequence < entry.removed && now_ms < entry.expires_ms;
  }
};

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_SCOPE_INDEX_H_
