#include "docs-memory/memory/scope_index.h"

#include <algorithm>
#include <bit>
#include <iterator>
#include <tuple>
#include <utility>

#include "docs-memory/memory/dates.h"
#include "docs-memory/memory/index_reader.h"
#include "docs-memory/memory/wording.h"
#include "docs-memory/query/text.h"
#include "docs-memory/store/walk.h"
#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/base/tunable.h"

namespace lockstep::docs::memory {
namespace {

constexpr size_t kKnownTokenBytesMax = 32;
constexpr limits::Tunable<size_t> kKnownTokensMax{"memory.cached_tokens", 200'000, 0, 8};
constexpr std::string_view kTimeWords =
    "yesterday today tomorrow tonight ago last next recently since week weekend month year monday "
    "tuesday wednesday thursday friday saturday sunday";

}  // namespace

TermSketch TermSketch::Of(std::string_view term) {
  const size_t bit = std::hash<std::string_view>()(term) % 128;
  TermSketch sketch;
  sketch.bits[bit / 64] = uint64_t{1} << (bit % 64);
  return sketch;
}

Fraction TermSketch::Overlap(const TermSketch& other) const {
  const int shared =
      std::popcount(bits[0] & other.bits[0]) + std::popcount(bits[1] & other.bits[1]);
  const int all = std::popcount(bits[0] | other.bits[0]) + std::popcount(bits[1] | other.bits[1]);
  return shared * int{kOne} / std::max(all, 1);
}

bool ScopeIndex::TurnOrder::operator()(Slot a, Slot b) const {
  const Identity& first = (*identities)[a];
  const Identity& second = (*identities)[b];
  return std::tie(first.moment, first.id, a) < std::tie(second.moment, second.id, b);
}

ScopeIndex::ScopeIndex(std::shared_ptr<const CollectionInfo> collection)
    : collection_(std::move(collection)), paths_{*ParsePath("text")}, form_(kWordForm) {
  for (const IndexDefinition& index : collection_->indexes) {
    if (!index.is_text) continue;
    paths_ = index.Paths();
    form_ = index.options.words;
  }
  for (const std::string& term : TermsIn(kTimeWords)) {
    const uint32_t number = Intern(term);
    terms_[number].is_about_time = true;
  }
  for (const std::string& term : TermsIn("I me my")) {
    const uint32_t number = Intern(term);
    terms_[number].is_first_person = true;
  }
}

void ScopeIndex::Add(std::string id, const Memory& memory, Sequence sequence) {
  const Slot slot = slots();
  const std::string_view document = memory.stored.document.view();
  const std::string_view author = memory.String("author");
  const std::string_view text = memory.text();
  const int64_t expires_ms = ExpiryOf(*collection_, {memory.stored.meta, document});
  identities_.push_back({std::move(id), memory.moment()});
  Identity& identity = identities_.back();
  identity.replaced = std::exchange(newest_.try_emplace(identity.id, kNoSlot).first->second, slot);
  entries_.push_back({.added = sequence,
                      .expires_ms = expires_ms == 0 ? INT64_MAX : expires_ms,
                      .at_ms = identity.moment.at_ms,
                      .importance = static_cast<int16_t>(memory.importance()),
                      .trust = static_cast<int16_t>(memory.trust()),
                      .pinned_tier = TierNamed(memory.String("tier")),
                      .has_key = !memory.String("key").empty() || DateField(memory, kValidUntil),
                      .has_thread = !memory.String("thread").empty(),
                      .has_author = !author.empty(),
                      .is_question = HasQuestionMark(text),
                      .has_local_date = IsLocalDate(memory, kBeginNames)});
  sketches_.emplace_back();
  for (const Path& path : paths_) {
    VisitPathAndElements(document, path, [&](const ValueRef* value) {
      if (value != nullptr && value->is(Type::kString)) AddText(value->string());
      return false;
    });
  }
  for (const std::string& term : TermsIn(author)) {
    const uint32_t number = Intern(term);
    Postings& postings = terms_[number].postings;
    if (postings.empty() || postings.back().slot != slot) postings.push_back({slot, 1});
    postings.back().is_author = true;
  }
  if (entries_.back().has_thread) JoinThread(memory);
  ++memories_;
  words_ += entries_.back().words;
  if (base::AreCostlyChecksOn()) {
    const Slot previous = entries_[slot].previous;
    const Slot next = entries_[slot].next;
    CHECK(previous == kNoSlot ||
          (entries_[previous].next == slot && identities_[previous].moment <= identity.moment))
        << "the previous turn of the thread is later or does not link back";
    CHECK(next == kNoSlot ||
          (entries_[next].previous == slot && identity.moment <= identities_[next].moment))
        << "the next turn of the thread is earlier or does not link back";
  }
}

void ScopeIndex::Remove(std::string_view id, Sequence sequence) {
  const Slot slot = SlotOf(id, sequence);
  if (slot == kNoSlot || entries_[slot].removed <= sequence) return;
  entries_[slot].removed = sequence;
  --memories_;
  words_ -= entries_[slot].words;
  if (base::AreCostlyChecksOn()) {
    uint64_t current_memories = 0;
    uint64_t current_words = 0;
    for (const Entry& one : entries_) {
      if (one.removed != UINT64_MAX) continue;
      ++current_memories;
      current_words += one.words;
    }
    CHECK(memories_ == current_memories && words_ == current_words)
        << "the index's totals differ from its current versions";
  }
}

void ScopeIndex::FinishLoad() {
  is_loading_ = false;
  known_tokens_ = {};
}

uint32_t ScopeIndex::Intern(const std::string& term) {
  const auto [found, is_new] =
      term_numbers_.try_emplace(term, static_cast<uint32_t>(terms_.size()));
  if (is_new) terms_.push_back({{}, TermSketch::Of(term)});
  return found->second;
}

void ScopeIndex::AddText(std::string_view text) {
  while (!text.empty()) {
    const std::string token(text.substr(0, text.find(' ')));
    text.remove_prefix(std::min(text.size(), token.size() + 1));
    if (const auto known = known_tokens_.find(token); known != known_tokens_.end()) {
      for (const uint32_t number : known->second) AddTerm(number);
      continue;
    }
    std::vector<uint32_t> numbers;
    for (const std::string& term : TermsIn(token)) AddTerm(numbers.emplace_back(Intern(term)));
    if (is_loading_ && token.size() <= kKnownTokenBytesMax &&
        known_tokens_.size() < kKnownTokensMax())
      known_tokens_.emplace(token, std::move(numbers));
  }
}

void ScopeIndex::AddTerm(uint32_t number) {
  Term& term = terms_[number];
  const Slot slot = slots() - 1;
  if (term.postings.empty() || term.postings.back().slot != slot) {
    term.postings.push_back({slot});
    ++postings_;
  }
  if (term.postings.back().count < UINT16_MAX) ++term.postings.back().count;
  ++entries_[slot].words;
  entries_[slot].mentions_time |= term.is_about_time;
  if (term.is_first_person && entries_[slot].first_person_words < UINT8_MAX)
    ++entries_[slot].first_person_words;
  sketches_[slot].Add(term.sketch);
}

void ScopeIndex::JoinThread(const Memory& memory) {
  const Slot slot = slots() - 1;
  const std::array name{std::string(memory.String("user")), std::string(memory.String("thread"))};
  auto& turns = threads_.try_emplace(name, TurnOrder{&identities_}).first->second;
  const auto turn = turns.insert(slot).first;
  Entry& entry = entries_[slot];
  if (turn != turns.begin()) {
    entry.previous = *std::prev(turn);
    entries_[entry.previous].next = slot;
  }
  if (std::next(turn) != turns.end()) {
    entry.next = *std::next(turn);
    entries_[entry.next].previous = slot;
  }
}

std::vector<std::string> ScopeIndex::TermsIn(std::string_view text) const {
  return IndexReader::IndexedTerms(text, form_);
}

const ScopeIndex::Postings* ScopeIndex::Find(std::string_view term) const {
  const auto found = term_numbers_.find(std::string(term));
  if (found == term_numbers_.end() || terms_[found->second].postings.empty()) return nullptr;
  return &terms_[found->second].postings;
}

std::vector<const ScopeIndex::Postings*> ScopeIndex::FindPrefix(std::string_view prefix) const {
  std::vector<const Postings*> found;
  for (const auto& [term, number] : term_numbers_) {
    if (term.starts_with(prefix)) found.push_back(&terms_[number].postings);
  }
  std::sort(found.begin(), found.end());  // into the order of `terms_`
  return found;
}

Slot ScopeIndex::SlotOf(std::string_view id, Sequence sequence) const {
  const auto found = newest_.find(id);
  Slot slot = found == newest_.end() ? kNoSlot : found->second;
  while (slot != kNoSlot && entries_[slot].added > sequence) slot = identities_[slot].replaced;
  return slot;
}

size_t ScopeIndex::bytes() const {
  // With the spare capacity of the containers and the overhead of the allocator.
  return 2048 + entries_.size() * 280 + (terms_.size() + threads_.size()) * 160 + postings_ * 12;
}

}  // namespace lockstep::docs::memory
