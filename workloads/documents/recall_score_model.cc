// CheckRecallScores of recall_models.h.
#include <algorithm>
#include <cmath>
#include <map>
#include <numeric>
#include <valarray>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "docs-memory/bson/document_builder.h"
#include "docs-memory/memory/recall.h"
#include "docs-memory/store/collection.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "workloads/documents/recall_models.h"

namespace lockstep::docs {
namespace {

using memory::kAuthor;
using memory::kThread;
using memory::kVector;
using memory::kWords;
using Real = double;  // lint: allow(float) must not share the rounding of the product
using Reals = std::valarray<Real>;

constexpr int kRankedToday = 1000;
// "Ann" may be an author, and "discuss" only frames a question.
constexpr const char* kRankedWords[] = {"tea", "chess", "oslo", "ann", "discuss", "my"};

Reals DrawDirection(base::SequentialRandom& random) {
  Reals vector(5);
  for (Real& one : vector) one = static_cast<Real>(random.Below(100)) - 20.5;
  return vector;
}

Value ArrayOfReals(const Reals& vector) {
  return BuildArray(std::vector<Value>(std::begin(vector), std::end(vector)));
}

Reals Normalized(const Reals& vector) { return vector / std::sqrt((vector * vector).sum()); }
Real Cosine(const Reals& a, const Reals& b) { return (Normalized(a) * Normalized(b)).sum(); }
Real Idf(Real all, Real found) { return std::log((all + 1) / (found + 0.5)); }

struct RankedNote final {
  RankedNote(base::SequentialRandom& random, int number, int age_days)
      : id(number),
        days(age_days),
        words(random.Below(random.Below(6) == 0 ? 120 : 8), "zz"),
        thread(random.Below(4)),
        author(random.Below(4)),
        is_question(random.Below(3) == 0) {
    words.push_back(std::to_string(id));
    for (uint64_t left = random.Below(4); left > 0; --left)
      words.emplace_back(kRankedWords[random.Below(std::size(kRankedWords))]);
    if (random.Below(5) != 0) vector = DrawDirection(random);
    const uint64_t importance = random.Below(11);
    signals[memory::kImportance] = static_cast<Real>(importance) / 10;
    signals[memory::kTrust] = static_cast<Real>(random.Below(11)) / 10;
    const Real half = importance >= 7 && days < 365 ? 90 : 7;
    signals[memory::kRecency] = half / (half + days);
  }

  Document ToDocument(const std::string& user) const {
    DocumentBuilder fields;
    fields.AddAll({{"text", absl::StrJoin(words, " ") + (is_question ? "?" : "")},
                   {"user", user},
                   {"at", Value::Date((kRankedToday - days) * memory::kDayMs)},
                   {"importance", signals[memory::kImportance]},
                   {"trust", signals[memory::kTrust]}});
    if (thread != 0) fields.Add("thread", thread == 1 ? "side" : "main");
    if (author < 2) fields.Add("author", author == 0 ? "Ann" : "Bob");
    if (has_vector()) fields.Add("vector", ArrayOfReals(vector));
    // Zeros count as no vector.
    if (!has_vector() && id % 2 == 0) fields.Add("vector", ArrayOfReals(Reals(5)));
    return fields.Build();
  }
  bool has_vector() const { return std::begin(vector) != std::end(vector); }
  bool IsFoundWithoutVector() const { return is_found && !has_vector(); }
  Real length() const { return static_cast<Real>(words.size()); }
  Real Count(const std::string& word) const {
    return std::max(static_cast<Real>(std::ranges::count(words, word)),
                    word == "ann" && author == 0 ? 1.0 : 0.0);
  }
  bool SharesThread(const RankedNote& other) const {
    return thread != 0 && other.thread != 0 && (thread == 1) == (other.thread == 1);
  }

  int id;
  int days;
  std::vector<std::string> words;
  uint64_t thread;
  uint64_t author;
  bool is_question;
  Reals vector;
  Reals signals = Reals(memory::kSignalCount);
  bool is_found = false;
};

// The notes are in the order of their dates and ids.
class ScoreModel final {
 public:
  explicit ScoreModel(std::vector<RankedNote> notes)
      : notes_(std::move(notes)),
        words_(notes_.size()),
        passage_(notes_.size()),
        rarity_(notes_.size()) {}

  void AskWords(const std::vector<std::string>& query) {
    for (const std::string& word : query) {
      if (word != "my") Match(word);
    }
    Reals voice(1, notes_.size());
    for (const RankedNote& note : notes_) {
      if (query.back() == "my")
        voice[note.id] += 0.8 * std::min(1.0, 64 * note.Count("my") / note.length());
    }
    words_ *= voice;
    passage_ *= voice;
    for (RankedNote& note : notes_) {
      if (passage_[note.id] == 0) continue;
      note.is_found = true;
      note.signals[kThread] = note.signals[kWords] = words_[note.id] / words_.max();
      if (note.thread == 0) continue;
      weights_[kThread] = 0.5;
      note.signals[kThread] = passage_[note.id] / passage_.max() *
                              std::min({1.0, note.length() / 10, 180 / (120 + note.length())});
    }
    evidence_ = rarity_.max() / asked_rarity_;
  }

  // After AskWords. Returns false if rounding could change the scores much.
  bool AskVector(const Reals& query) {
    std::vector<RankedNote*> near;
    for (RankedNote& note : notes_) {
      if (note.has_vector()) near.push_back(&note);
    }
    if (near.empty()) return true;
    const auto count = static_cast<Real>(near.size());
    Reals centre(query.size());
    Reals cosines(near.size());
    for (size_t i = 0; i < near.size(); ++i) {
      centre += Normalized(near[i]->vector) / (count + 2);
      cosines[i] = std::max(0.0, Cosine(query, near[i]->vector));
    }
    const Real floor = cosines.min() * count / (count + 2);
    Reals similar = 0.33 * (cosines - floor) / (1 - floor);
    for (size_t i = 0; i < near.size(); ++i) {
      near[i]->vector = Normalized(Normalized(near[i]->vector) - centre);
      similar[i] += 0.67 * Cosine(Normalized(query) - centre, near[i]->vector);
    }
    Real worst = similar.min();
    if (std::ranges::any_of(notes_, &RankedNote::IsFoundWithoutVector))  // as if its cosine were 0
      worst = std::min(worst, -floor / (1 - floor));
    if (similar.max() < 0.2 || std::abs(worst) < 0.05) return false;
    const Real share =
        std::clamp(std::pow(evidence_ / std::hypot(evidence_, similar.max()), 2), 0.1, 0.9);
    weights_[kWords] = 2 * share;
    weights_[kThread] *= 2 * share;
    weights_[kVector] = 2 - 2 * share;
    for (RankedNote& note : notes_)
      note.signals[kVector] =
          note.signals[kWords] * std::max(0.0, 1 - 2 * share) / weights_[kVector];
    for (size_t i = 0; i < near.size(); ++i) {
      near[i]->is_found = true;
      near[i]->signals[kVector] =
          0.1 + similar[i] * (similar[i] > 0 ? 0.9 / similar.max() : -0.1 / worst);
    }
    evidence_ = cosines.max() + (1 - cosines.max()) * evidence_ * evidence_;
    return near.size() <= 3 || FeedBack(std::move(near));
  }

  std::map<int64_t, Real> Scores() const {
    std::map<int64_t, Real> scores;
    for (const RankedNote& note : notes_) {
      if (note.is_found) scores[note.id] = evidence_ * Mean(note);
    }
    return scores;
  }

 private:
  Real Mean(const RankedNote& note) const {
    return (note.signals * weights_).sum() / weights_.sum();
  }

  void Match(const std::string& word) {
    const auto all = static_cast<Real>(notes_.size());
    Real found = 0;
    Real mean_length = 0;
    for (const RankedNote& note : notes_) {
      found += std::min(1.0, note.Count(word));
      mean_length += note.length() / all;
    }
    const bool is_name = word == "ann" && std::ranges::count(notes_, 0U, &RankedNote::author) > 0;
    const Real weight = word == "discuss" ? 0.3 : 1;
    const Real rarity = weight * Idf(2 * all + 64, std::max(1.0, 2 * found));
    asked_rarity_ += rarity;
    Reals own(notes_.size());
    for (RankedNote& note : notes_) {
      const Real count = note.Count(word);
      if (count == 0) continue;
      rarity_[note.id] += rarity;
      own[note.id] =
          weight * Idf(all, found) * count / (count + 0.3 + 0.9 * note.length() / mean_length);
      if (is_name) note.signals[kAuthor] = note.author == 1 ? 0.2 : 1;
    }
    if (is_name) {
      weights_[kAuthor] = 0.45;
      words_ += 0.3 * own;
      passage_ += 0.3 * own;
      return;
    }
    for (const RankedNote& note : notes_) AddBestAround(note, own);
  }

  void AddBestAround(const RankedNote& note, const Reals& own) {
    const auto turn_of = [&](const RankedNote& one) {
      return std::count_if(notes_.begin(), notes_.begin() + one.id,
                           [&](const RankedNote& other) { return one.SharesThread(other); });
    };
    Real words = own[note.id];
    Real passage = words;
    for (const RankedNote& other : notes_) {
      const int64_t after = turn_of(note) - turn_of(other);
      if (!note.SharesThread(other) || std::abs(after) > 6) continue;
      std::map<int64_t, Real> shares{
          {-2, 0.25}, {-1, 0.25}, {1, other.is_question ? 0.6 : 0.3}, {2, 0.5}};
      words = std::max(words, shares[after] * own[other.id]);
      passage = std::max(passage, own[other.id]);
    }
    words_[note.id] += words;
    passage_[note.id] += passage;
  }

  bool FeedBack(std::vector<RankedNote*> near) const {
    std::ranges::stable_sort(near, std::greater(),
                             [&](const RankedNote* note) { return Mean(*note); });
    if (Mean(*near[0]) - Mean(*near[1]) < 0.01 || Mean(*near[2]) - Mean(*near[3]) < 0.01)
      return false;
    const Reals topic = near[0]->vector + near[1]->vector + near[2]->vector;
    const Real of_best = std::max(0.0, Cosine(topic, near[0]->vector));
    Reals raised(near.size());
    for (size_t i = 0; i < near.size(); ++i)
      raised[i] =
          near[i]->signals[kVector] + std::clamp(Cosine(topic, near[i]->vector), 0.0, of_best) / 2;
    const auto mean_after = [&](size_t i) {
      RankedNote note = *near[i];
      note.signals[kVector] = raised[i] / raised.max();
      return Mean(note);
    };
    Real lead = 1;
    for (size_t i = 1; i < near.size(); ++i) lead = std::min(lead, mean_after(0) - mean_after(i));
    for (size_t i = 0; lead > 0 && i < near.size(); ++i)
      near[i]->signals[kVector] = raised[i] / raised.max();
    return std::abs(lead) >= 0.01;
  }

  std::vector<RankedNote> notes_;
  Reals words_;
  Reals passage_;
  Reals rarity_;
  Real asked_rarity_ = 0;
  Real evidence_ = 0;
  Reals weights_ = {1, 0, 0.2, 0.1, 0.2, 0, 0, 0};
};

// The results are the best of `expected`, in its order.
bool HasScores(const Document& reply, std::map<int64_t, Real> expected, int64_t limit) {
  constexpr Real kRounding = 0.008;
  ElementReader results(reply.Find("results").value_or(ValueRef()));
  for (Element result; results.Next(&result); --limit) {
    const auto one =
        expected.extract(FindField(result.value.bytes, "id").value_or(ValueRef()).int64());
    const Real score =
        static_cast<Real>(
            memory::ToFraction(FindField(result.value.bytes, "score").value_or(ValueRef()))
                .value_or(0)) /
        memory::kOne;
    if (one.empty() || std::abs(one.mapped() - score) > kRounding ||
        std::ranges::any_of(expected,
                            [&](const auto& other) { return other.second > score + kRounding; }))
      return false;
  }
  return limit == 0 || (limit > 0 && expected.empty());
}

// Each result explains itself with its cosine, if that is positive. `cosines` is by id.
bool HasCosines(const Document& reply, const std::vector<Real>& cosines) {
  constexpr std::string_view kWord = "cosine ";
  ElementReader results(reply.Find("results").value_or(ValueRef()));
  for (Element result; results.Next(&result);) {
    const std::string_view why = FindField(result.value.bytes, "why").value_or(ValueRef()).string();
    const size_t at = why.find(kWord);
    Real told = 0;
    if (at != std::string_view::npos &&
        !absl::SimpleAtod(std::string(why.substr(at + kWord.size(), 4)), &told))
      return false;
    const int64_t id = FindField(result.value.bytes, "id").value_or(ValueRef()).int64();
    if (std::abs(told - cosines.at(static_cast<size_t>(id))) > 0.008) return false;
  }
  return true;
}

}  // namespace

absl::Status CheckRecallScores(Fiber& fiber, Store& store, base::SequentialRandom& random) {
  const std::string user = std::to_string(random.Below(uint64_t{1} << 60));
  std::vector<RankedNote> notes;
  std::vector<Operation> writes;
  const int step = 1 << random.Below(6);
  for (int id = 0, count = 1 + static_cast<int>(random.Below(16)); id < count; ++id) {
    notes.emplace_back(random, id, (count - id) * step);
    writes.push_back(ReplaceOp("ranked", {{"_id", int64_t{id}}}, notes.back().ToDocument(user),
                               {.upsert = true}));
  }
  RETURN_IF_ERROR(store.WriteBatch(fiber, std::move(writes), Durability::kAsync).status());
  std::vector<std::string> query;
  for (const char* const word : kRankedWords) {
    if (query.empty() || random.Below(2) == 0) query.emplace_back(word);
  }
  ScoreModel model(notes);
  model.AskWords(query);
  memory::RecallRequest request{.query = absl::StrJoin(query, " "),
                                .budget = {1 + static_cast<int64_t>(random.Below(16))},
                                .now_ms = kRankedToday * memory::kDayMs};
  const Reals vector = DrawDirection(random);
  std::vector<Real> cosines(notes.size());
  if (ScoreModel fused = model; random.Below(3) != 0 && fused.AskVector(vector)) {
    request.vector = ArrayOfReals(vector);
    model = std::move(fused);
    for (const RankedNote& note : notes) {
      if (note.has_vector()) cosines[note.id] = std::max(0.0, Cosine(vector, note.vector));
    }
  }
  ASSIGN_OR_RETURN(
      const auto recalled,
      memory::Recall(fiber, {store.state(), "ranked", {user}, store.now_ms()}, request));
  marks::Reach({"memory.scores_compared"});
  if (!HasCosines(recalled.reply, cosines)) {
    return absl::InternalError(absl::StrCat("the cosines are not ", absl::StrJoin(cosines, " "),
                                            " in ", ToJson(recalled.reply)));
  }
  if (HasScores(recalled.reply, model.Scores(), request.budget.items)) return absl::OkStatus();
  return absl::InternalError(
      absl::StrCat("the scores for '", request.query, "' are not ",
                   absl::StrJoin(model.Scores(), " ", absl::PairFormatter(":")), " in ",
                   ToJson(recalled.reply)));
}

}  // namespace lockstep::docs
