#include "docs-memory/store/text_rows.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "docs-memory/bson/error.h"
#include "docs-memory/query/tokenizer.h"
#include "docs-memory/store/mutants.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

using machine::Column;

constexpr size_t kSearchBytesMax = size_t{32} << 20;
constexpr size_t kTextStatsBytes = 16;
constexpr size_t kTextSumsBytes = kTextStatsBytes + 4;

std::string DocumentRowKey(std::string_view id) { return "d" + std::string(id); }
std::string SumsKey() { return "s"; }
std::string WordPrefix(std::string_view word) { return ("w" + std::string(word)).append(1, '\0'); }

std::string Words(uint32_t words) { return BigEndian32(words); }
std::string Posting(uint32_t count, uint32_t words) { return Words(count) + Words(words); }
std::string Sums(const TextStats& stats) {
  return BigEndian64(stats.documents) + BigEndian64(stats.words) + BigEndian32(AnalyzerVersion());
}

absl::Status Damaged() { return absl::DataLossError("documents: an index of words is damaged"); }

struct TextSums final {
  TextStats stats = {};
  bool exists = false;
  bool is_outdated = false;
  std::string rebuilt_until = {};
};

absl::StatusOr<TextSums> ReadSums(Fiber& fiber, const machine::StoreView& view,
                                  const IndexDefinition& index) {
  ASSIGN_OR_RETURN(const auto row,
                   view.Get(fiber, Column::kIndex, IndexPrefix(index.id) + SumsKey()));
  if (!row) return TextSums();
  if (row->size() != kTextStatsBytes && row->size() < kTextSumsBytes) return Damaged();
  const std::string_view bytes = *row;
  if (bytes.substr(kTextStatsBytes, 4) != BigEndian32(AnalyzerVersion()))
    return TextSums{.exists = true, .is_outdated = true};
  return TextSums{.stats = {FromBigEndian(bytes.substr(0, 8)), FromBigEndian(bytes.substr(8, 8))},
                  .exists = true,
                  .is_outdated = bytes.size() > kTextSumsBytes,
                  .rebuilt_until = row->substr(kTextSumsBytes)};
}

struct WordCount final {
  std::string id;
  uint32_t count = 0;
  uint32_t words = 0;
};

// Adds up the entries of each document.
std::vector<WordCount> MergeByDocument(std::vector<WordCount> postings) {
  std::sort(postings.begin(), postings.end(),
            [](const WordCount& a, const WordCount& b) { return a.id < b.id; });
  std::vector<WordCount> merged;
  for (WordCount& one : postings) {
    if (!merged.empty() && merged.back().id == one.id) {
      merged.back().count += one.count;
    } else {
      merged.push_back(std::move(one));
    }
  }
  return merged;
}

// What is ranked as one word. All words with a prefix count as the same one, so that a rare
// completion does not outweigh the rest of the search.
struct SearchTerm final {
  std::string_view word;
  bool is_prefix = false;
};

std::vector<SearchTerm> SearchTermsOf(const TextSearch& search) {
  std::vector<SearchTerm> terms;
  for (const std::string& prefix : search.prefixes) terms.push_back({prefix, true});
  for (const std::string& word : search.words) {
    if (!StartsWithAny(word, search.prefixes)) terms.push_back({word, false});
  }
  return terms;
}

// The documents that have the term.
absl::StatusOr<std::vector<WordCount>> ReadPostings(Fiber& fiber, const machine::StoreView& view,
                                                    const IndexDefinition& index,
                                                    const SearchTerm& term) {
  std::vector<WordCount> all;
  size_t bytes = 0;
  std::string prefix = IndexPrefix(index.id) + WordPrefix(term.word);
  if (term.is_prefix) prefix.pop_back();
  const auto iterator = view.NewIterator(Column::kIndex);
  for (iterator->Seek(fiber, prefix); iterator->Valid(); iterator->Next(fiber)) {
    if (iterator->key().substr(0, prefix.size()) != prefix) break;
    const std::string_view value = iterator->value();
    const size_t word_end = iterator->key().find('\0', prefix.size() - 1);
    if (value.size() != 8 || word_end == std::string_view::npos) return Damaged();
    WordCount& one = all.emplace_back();
    one.id = iterator->key().substr(word_end + 1);
    one.count = static_cast<uint32_t>(FromBigEndian(value.substr(0, 4)));
    one.words = static_cast<uint32_t>(FromBigEndian(value.substr(4)));
    bytes += sizeof(WordCount) + one.id.size();
    if (bytes > kSearchBytesMax) {
      return Error(ErrorCode::kSortMemory, "$text", term.word,
                   "too many documents have this word: ranking them needs more than 32 MiB");
    }
  }
  RETURN_IF_ERROR(iterator->status());
  if (term.is_prefix) return MergeByDocument(std::move(all));
  return all;
}

// What ReadSums and ReadPostings would return, computed from the documents.
struct ScannedPostings final {
  TextStats stats;
  std::vector<std::vector<WordCount>> of_term;

  void Add(std::string_view id, const TextTerms& found, const std::vector<SearchTerm>& terms) {
    stats.documents += found.words != 0 ? 1u : 0u;
    stats.words += found.words;
    for (size_t i = 0; i < terms.size(); ++i) {
      uint32_t count = 0;
      for (const auto& [word, times] : found.counts) {
        if (terms[i].is_prefix ? word.starts_with(terms[i].word) : word == terms[i].word)
          count += times;
      }
      if (count > 0) of_term[i].push_back({std::string(id), count, found.words});
    }
  }
};

absl::StatusOr<ScannedPostings> ScanPostings(Fiber& fiber, const machine::StoreView& view,
                                             uint32_t collection, const IndexDefinition& index,
                                             const std::vector<SearchTerm>& terms) {
  ScannedPostings scanned;
  scanned.of_term.resize(terms.size());
  const std::string prefix = DocumentKey(collection, "");
  const auto rows = view.NewIterator(Column::kPrimary);
  for (rows->Seek(fiber, prefix); rows->Valid() && rows->key().starts_with(prefix);
       rows->Next(fiber)) {
    ASSIGN_OR_RETURN(const Record record, DecodeRecord(rows->value()));
    if (!record.meta.deleted)
      scanned.Add(rows->key().substr(prefix.size()), TermsOf(index, record.document), terms);
  }
  RETURN_IF_ERROR(rows->status());
  return scanned;
}

absl::Status CheckSearchFits(const TextSearch& search, const WordForm& form) {
  if (search.language && *search.language != form.language_name()) {
    return Error(ErrorCode::kQuery, "$language", *search.language,
                 std::string("must be the default_language of the text index: ")
                     .append(form.language_name()));
  }
  if (search.keeps_accents != form.is_folded) return absl::OkStatus();
  return Error(ErrorCode::kQuery, "$diacriticSensitive", "",
               "must be false for a text index with foldAccents, and true for one without");
}

// Ids with their scores, best first; equal ones by id.
absl::StatusOr<std::vector<std::pair<std::string, uint64_t>>> Rank(Fiber& fiber,
                                                                   const machine::StoreView& view,
                                                                   uint32_t collection,
                                                                   const IndexDefinition& index,
                                                                   const TextSearch& search) {
  ASSIGN_OR_RETURN(const TextSums sums, ReadSums(fiber, view, index));
  const std::vector<SearchTerm> terms = SearchTermsOf(search);
  std::optional<ScannedPostings> scanned;
  if (sums.is_outdated) {
    ASSIGN_OR_RETURN(scanned, ScanPostings(fiber, view, collection, index, terms));
  }
  const TextStats stats = scanned ? scanned->stats : sums.stats;
  std::map<std::string, uint64_t> scores;
  for (size_t i = 0; i < terms.size(); ++i) {
    ASSIGN_OR_RETURN(
        const std::vector<WordCount> postings,
        scanned ? std::move(scanned->of_term[i]) : ReadPostings(fiber, view, index, terms[i]));
    if (postings.size() > stats.documents) return Damaged();
    for (const WordCount& one : postings) {
      if (one.count == 0 || one.count > one.words) return Damaged();
      scores[one.id] += Bm25(stats, postings.size(), one.count, one.words);
    }
  }
  std::vector<std::pair<std::string, uint64_t>> ranked(scores.begin(), scores.end());
  std::stable_sort(ranked.begin(), ranked.end(),
                   [](const auto& a, const auto& b) { return a.second > b.second; });
  return ranked;
}

}  // namespace

absl::Status TextRows::Load(Fiber& fiber) {
  ASSIGN_OR_RETURN(TextSums sums, ReadSums(fiber, view_, index_));
  stats_ = sums.stats;
  is_outdated_ = sums.is_outdated;
  is_format_marked_ = sums.exists && !sums.is_outdated;
  rebuilt_until_ = std::move(sums.rebuilt_until);
  return absl::OkStatus();
}

absl::Status TextRows::Change(Fiber& fiber, std::string_view id, std::string_view before,
                              std::string_view after, std::vector<docs::Change::Write>& writes) {
  if (is_outdated_) return absl::OkStatus();
  const std::string prefix = IndexPrefix(index_.id);
  const std::string row_key = prefix + DocumentRowKey(id);
  ASSIGN_OR_RETURN(const auto row, view_.Get(fiber, Column::kIndex, row_key));
  TextTerms old_terms;
  if (row && !before.empty()) old_terms = TermsOf(index_, before);
  if (row && FromBigEndian(*row) != old_terms.words) return Damaged();
  TextTerms terms;
  if (!after.empty()) terms = TermsOf(index_, after);
  // Planted bug M120: words that an update takes away still find the document.
  const bool forgets = mutant::Enabled(mutant::kM120GoneWordStays) && !after.empty();
  for (const auto& [word, count] : old_terms.counts) {
    if (forgets || terms.counts.contains(word)) continue;
    writes.push_back({Column::kIndex, prefix + WordPrefix(word) + std::string(id), std::nullopt});
  }
  for (const auto& [word, count] : terms.counts) {
    const auto old = old_terms.counts.find(word);
    if (old != old_terms.counts.end() && old->second == count && old_terms.words == terms.words)
      continue;
    writes.push_back(
        {Column::kIndex, prefix + WordPrefix(word) + std::string(id), Posting(count, terms.words)});
  }
  if (terms.words != 0) {
    writes.push_back({Column::kIndex, row_key, Words(terms.words)});
  } else if (row) {
    writes.push_back({Column::kIndex, row_key, std::nullopt});
  }
  stats_.documents += (terms.words != 0 ? 1u : 0u);
  stats_.documents -= (old_terms.words != 0 ? 1u : 0u);
  stats_.words += terms.words;
  stats_.words -= old_terms.words;
  return absl::OkStatus();
}

void TextRows::Finish(std::vector<docs::Change::Write>& writes) const {
  if (!is_format_marked_) writes.push_back({Column::kSystem, kRowsFormatKey, kRowsFormat});
  // No analyzer has the version 0, so no program trusts an index that has missed a change.
  writes.push_back(
      {Column::kIndex, IndexPrefix(index_.id) + SumsKey(),
       is_outdated_ ? std::string(kTextSumsBytes, '\0') : Sums(stats_) + rebuilt_until_});
}

absl::StatusOr<bool> IsTextIndexCurrent(Fiber& fiber, const machine::StoreView& view,
                                        const IndexDefinition& index) {
  ASSIGN_OR_RETURN(const TextSums sums, ReadSums(fiber, view, index));
  return !sums.is_outdated;
}

void TextRowsExpected::Add(std::string_view id, std::string_view document) {
  const TextTerms terms = TermsOf(index_, document);
  if (terms.words == 0) return;
  for (const auto& [word, count] : terms.counts)
    rows_[WordPrefix(word) + std::string(id)] = Posting(count, terms.words);
  rows_[DocumentRowKey(id)] = Words(terms.words);
  ++stats_.documents;
  stats_.words += terms.words;
}

std::map<std::string, std::string> TextRowsExpected::Rows() const {
  std::map<std::string, std::string> rows = rows_;
  rows[SumsKey()] = Sums(stats_);
  return rows;
}

absl::Status BindText(const CollectionInfo& info, Filter& filter) {
  if (filter.text() == nullptr) return absl::OkStatus();
  for (const IndexDefinition& index : info.indexes) {
    if (!index.is_text) continue;
    RETURN_IF_ERROR(CheckSearchFits(*filter.text(), index.options.words));
    filter.BindText(index.Paths(), index.options.words);
    return absl::OkStatus();
  }
  return Error(ErrorCode::kNoIndex, "$text", info.name, "the collection has no index of words");
}

absl::StatusOr<Plan> PlanFind(Fiber& fiber, const machine::StoreView& view,
                              const CollectionInfo& info, Filter& filter, const SortSpec& sort,
                              std::string_view hint, bool no_scan) {
  RETURN_IF_ERROR(BindText(info, filter));
  ASSIGN_OR_RETURN(Plan plan, MakePlan({filter, sort, info.indexes, hint, no_scan}));
  if (plan.text == nullptr) return plan;
  ASSIGN_OR_RETURN(auto ranked, Rank(fiber, view, info.id, *plan.text, *filter.text()));
  IndexScan& scan = plan.scans[0];
  for (auto& [id, score] : ranked) {
    scan.ranges.push_back({std::move(id), {}});
    scan.text_scores.push_back(static_cast<int64_t>(score));
  }
  return plan;
}

}  // namespace lockstep::docs
