// The nearness of vectors, and a random static embedding model against its definition.
#include <algorithm>
#include <bit>
#include <cmath>
#include <cstdint>
#include <numeric>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "docs-memory/embedding/model_files.h"
#include "docs-memory/embedding/static_model.h"
#include "docs-memory/query/near.h"
#include "workloads/documents/language/term.h"
#include "workloads/documents/language/trial.h"
#include "workloads/documents/memory_files.h"
#include "workloads/documents/queries/checks.h"

namespace lockstep::docs::queries {
namespace {

Term Encoded(Trial& trial, const std::vector<int32_t>& vector) {
  if (trial.OneIn(3)) return VectorOf({vector.begin(), vector.end()});
  if (trial.OneIn(2))
    return Value::Binary(9, std::string{3, 0}.append(vector.begin(), vector.end()));
  return Term::Array(Mapped(Term::List(vector).items(), [&](const Term& one) {
    return trial.Pick(Terms{one, one.whole(), one.real()});
  }));
}

// The first 256 tokens are bytes.
class TinyModel final {
 public:
  explicit TinyModel(Trial& trial) : trial_(trial) {
    for (int byte = 0; byte < 256; ++byte)
      tokens_.push_back("<0x" +
                        absl::AsciiStrToUpper(absl::StrCat(absl::Hex(byte, absl::kZeroPad2), ">")));
    Texts pieces{"a", "b", "▁"};
    while (merges_.size() < 8) {
      const Texts merge{trial.Pick(pieces), trial.Pick(pieces)};
      if (std::ranges::count(pieces, merge[0] + merge[1]) > 0) continue;
      pieces.push_back(merge[0] + merge[1]);
      merges_.push_back(merge);
      trial.Note(absl::StrJoin(merge, "+"));
    }
    tokens_.insert(tokens_.end(), pieces.begin(), pieces.end());
    tokens_.insert(tokens_.end(), {"#", "##"});
  }

  std::string Weights() {
    const bool is_half = trial_.OneIn(2);
    const std::string header =
        trial_.Text(absl::StrCat("{`, '__metadata__': {}`, 'w': {'dtype': 'F", is_half ? 16 : 32,
                                 "', 'shape': [", tokens_.size(), ", 2]}}"));
    std::string file = std::string(Value(std::ssize(header)).ref().bytes) + header;
    while (weights_.size() < 2 * tokens_.size()) {
      const auto half = static_cast<int32_t>(trial_.Bits() & 0x8FFF);
      const int exponent = half >> 10 & 3;
      weights_.push_back(
          std::ldexp(half % 1024 + (exponent > 0 ? 1024 : 0), std::max(exponent, 1) - 25) *
          (half < 0x8000 ? 1 : -1));
      file += Value(is_half ? half : std::bit_cast<int32_t>(static_cast<float>(weights_.back())))
                  .ref()
                  .bytes.substr(0, is_half ? 2 : 4);
    }
    return file;
  }

  std::string Tokenizer() {
    Members vocabulary;
    for (const std::string& token : tokens_)
      vocabulary.emplace_back(token, Term::Narrow(std::ssize(vocabulary)));
    Terms merges;
    for (const Texts& merge : merges_)
      merges.push_back(trial_.OneIn(2) ? Term::List(merge) : absl::StrJoin(merge, " "));
    const Term file = trial_.Draw(
        "{'normalizer': {'type': 'Sequence', 'normalizers': [{'type': 'Prepend', 'prepend': '▁'}, "
        "{'type': 'Replace', 'pattern': {'String': ' '}, 'content': '▁'}]}, "
        "'added_tokens': [{'content': '#', 'lstrip': false}, {'content': '##'}], 'model': {'type': "
        "'BPE', 'byte_fallback': true}}");
    return file
        .With("model", file["model"]
                           .With("vocab", Term::Object(vocabulary))
                           .With("merges", Term::Array(merges)))
        .Show();
  }

  VectorComponents Sum(const std::string& text) const {
    VectorComponents sum(2);
    for (const std::string& part :
         Split(absl::StrReplaceAll(text, {{"##", "|##|"}, {"#", "|#|"}, {" ", "▁"}}), "|")) {
      if (part.empty()) continue;
      for (const std::string& token : part[0] == '#' ? Texts{part} : Merged("▁" + part)) {
        const auto row = static_cast<size_t>(std::ranges::find(tokens_, token) - tokens_.begin());
        for (size_t i = 0; i < 2; ++i) sum[i] += weights_.at(2 * row + i);
      }
    }
    return sum;
  }

 private:
  // A merge only uses the results of earlier ones, so one pass in their order is enough.
  Texts Merged(const std::string& text) const {
    std::string spelled = absl::StrReplaceAll(
        text, {{"a", "(a)"}, {"b", "(b)"}, {"▁", "(▁)"}, {"é", "(<0xC3>)(<0xA9>)"}});
    for (const Texts& merge : merges_)
      absl::StrReplaceAll({{absl::StrCat("(", merge[0], ")(", merge[1], ")"),
                            absl::StrCat("(", merge[0], merge[1], ")")}},
                          &spelled);
    return Split(spelled.substr(1, spelled.size() - 2), ")(");
  }

  Trial& trial_;
  Texts tokens_;
  std::vector<Texts> merges_;
  std::vector<double> weights_;
};

// Each of these replacements spoils one of the two files.
constexpr std::pair<const char*, const char*> kModelDefects[] = {
    {"BPE", "WordPiece"},
    {"true", "1"},
    {"false", "true"},
    {"vocab", "x"},
    {"merges", "x"},
    {"added_tokens", "x"},
    {"<0x41>", "x"},
    {": 268", ": 269"},
    {": 268", ": 1.5"},
    {R"("#" :)", R"("x" :)"},
    {R"("merges" : [)", R"("merges" : [1,)"},
    {R"("merges" : [)", R"("merges" : ["a x",)"},
    {R"("merges" : [)", R"("merges" : ["a #",)"},
    {"} ] },", "}, 1 ] },"},
    {"true", "tru"},
    {"dtype", "xtype"},
    {"shape", "xhape"},
    {", 2]", ", 3]"},
    {", 2]", ",-2]"},
    {", 2]", ",[]]"},
    {", 2]", "   ]"},
    {", 2]", ", 2,"}};

void CheckModelFiles(Trial& trial, const std::string& weights, const std::string& tokenizer,
                     const std::string& name) {
  MemoryFiles files;
  files.contents[trial.Text("m/`weights/`a.safetensors")] = weights;
  const std::string path = trial.Text("m/`tokenizers/`tokenizer`_a`.json");
  files.contents[path] = tokenizer;
  for (const char* other : {"m/.a.safetensors", "m/config.json", "m/tokenizer.txt"})
    files.contents[other] = "x";
  const std::string rival = trial.Text("m/x | m/b.safetensors | m/tokenizer_config.json");
  files.contents[rival] = "x";
  const bool is_clear =
      rival == "m/x" || (rival.ends_with(".json") && path.ends_with("tokenizer.json"));
  ModelCache cache;
  files.FailAfter(trial.Below(4));
  trial.Expect(absl::IsInvalidArgument(cache.Load(files, "m").status()),
               "an unreadable model is accepted");
  files.StopFailing();
  for (int round = 0; round < 2; ++round, files.contents.clear()) {
    const auto model = cache.Load(files, "m");
    trial.Same("model of a directory", model.ok() ? (*model)->name() : "", is_clear ? name : "");
  }
  trial.Expect(!cache.Load(files, "n").ok(), "an empty directory has a model");
}

}  // namespace

void CheckNearness(Trial& trial) {
  std::vector<int32_t> a(1 + trial.Below(trial.OneIn(2) ? 2 : 20));
  std::vector<int32_t> b = a;
  for (auto* vector : {&a, &b})
    std::ranges::generate(*vector,
                          [&] { return static_cast<int32_t>(trial.Draw("<small>").whole()); });
  const auto dot = [](const auto& x, const auto& y) {
    return std::inner_product(x.begin(), x.end(), y.begin(), 0.0);
  };
  const double scores[] = {dot(a, b) / std::max(1.0, std::sqrt(dot(a, a) * dot(b, b))), dot(a, b),
                           -std::sqrt(dot(a, a) - 2 * dot(a, b) + dot(b, b))};
  const size_t metric = trial.Below(3);
  const NearSearch near = NearSearch::Parse(Document{{"v", Encoded(trial, a).ref()}}.view(),
                                            static_cast<Metric>(metric))
                              .value();
  const Document row{{"v", Encoded(trial, b).ref()}};
  const Nearness found = near.Of(row.view()).value();
  trial.Close("score", static_cast<double>(found.score), scores[metric] * 65536, 0.51);
  const Nearness other =
      near.Of(Document{{"v", Term::Array(Terms(a.size(), 1)).ref()}}.view()).value();
  trial.Expect(found.score == other.score || (found.score > other.score) == (found.key < other.key),
               "keys and scores disagree");
  b.push_back(1);
  const Document longer{{"v", Encoded(trial, b).ref()}};
  trial.Expect(!near.Of(longer.view()) && near.LengthIn(longer.view()) == b.size(),
               "a vector of another length counts");
  const Term bad = trial.Draw(
      "{`'v': <scalar>`} | {'v': [`'a'`]} | {'w': [Infinity]} | {'a': [1], 'b': [1]} | {'': [1]}");
  trial.Expect(!near.Of(bad.ref().bytes) && !NearSearch::Parse(bad.ref().bytes, Metric::kDot).ok(),
               "a value counts as a vector");
}

void CheckStaticModel(Trial& trial) {
  TinyModel tiny(trial);
  const std::string weights = tiny.Weights();
  const std::string tokenizer = tiny.Tokenizer();
  const auto model = StaticModel::Parse(weights, tokenizer);
  if (!trial.Parsed(model.status())) return;
  for (std::string text; text.size() < 30; text += trial.Text("`a``b``a`` `a | `b`` `b | é | #")) {
    const VectorComponents sum = tiny.Sum(text);
    const VectorComponents found =
        VectorsAt(Document{{"v", model->Embed(text)}}.view(), {"v"}).at(0);
    for (size_t i = 0; i < 2; ++i)
      trial.Close("embedding", found.at(i), sum[i] / std::max(1e-30, std::hypot(sum[0], sum[1])),
                  1e-6);
  }
  CheckModelFiles(trial, weights, tokenizer, model->name());
  const auto [intact, spoiled] = trial.Pick(kModelDefects);
  trial.Note(spoiled);
  trial.Expect(!StaticModel::Parse(absl::StrReplaceAll(weights, {{intact, spoiled}}),
                                   absl::StrReplaceAll(tokenizer, {{intact, spoiled}}))
                    .ok(),
               "a spoiled model is accepted");
  trial.Expect(!StaticModel::Parse(weights.substr(0, trial.Below(100)), tokenizer).ok(),
               "truncated weights are accepted");
  // The last two bytes hold the exponent of F16 and F32 alike.
  trial.Expect(
      !StaticModel::Parse(weights.substr(0, weights.size() - 2) + "\xFF\x7F", tokenizer).ok(),
      "a weight that is NaN is accepted");
  trial.Same("name of a model with other line ends",
             StaticModel::Parse(weights, "\xEF\xBB\xBF" + tokenizer + "\r\n").value().name(),
             model->name());
  const std::string other = R"({"other": 1, )" + tokenizer.substr(tokenizer.find('{') + 1);
  trial.Expect(StaticModel::Parse(weights, other).value().name() != model->name(),
               "two models have one name");
}

}  // namespace lockstep::docs::queries
