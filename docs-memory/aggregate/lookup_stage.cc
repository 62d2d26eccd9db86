// $lookup and $graphLookup: joins, through an index of the source or a table in memory.
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "docs-memory/aggregate/field_paths.h"
#include "docs-memory/aggregate/stage_parsers.h"
#include "docs-memory/bson/compare.h"
#include "docs-memory/query/computed_value.h"
#include "docs-memory/query/filter.h"
#include "docs-memory/query/named_operands.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

struct Join final {
  std::string from;
  Path as;
  Path local;  // empty: the pipeline runs over the whole collection
  Path foreign;
  std::string foreign_field;
  std::vector<Expression> variables;
  PipelinePlan plan;
};

// The values to join by. An array stands for its elements, and no value at all for null.
std::vector<ValueRef> JoinValues(const Document& document, const Path& path) {
  std::vector<ValueRef> values;
  VisitPath(document.view(), path, [&](const ValueRef* value) {
    if (value == nullptr) return false;
    if (value->is(Type::kArray)) {
      for (const Element& element : ListElements(*value)) values.push_back(element.value);
    } else {
      values.push_back(*value);
    }
    return false;
  });
  if (values.empty()) values.emplace_back();
  return values;
}

// Whether an index can answer {$in: values}, and that means plain equality.
bool SuitsIndex(const std::vector<ValueRef>& values) {
  constexpr size_t kIndexedValuesMax = 1000;
  return values.size() <= kIndexedValuesMax &&
         std::none_of(values.begin(), values.end(), [](ValueRef value) {
           return value.is(Type::kRegex) || value.is(Type::kArray) || value.is(Type::kUndefined) ||
                  IsOperatorCall(value);
         });
}

// A collection in memory, by the values of one field.
class JoinTable final {
 public:
  explicit JoinTable(PipelineRun& run) : run_(run), memory_(run, "$lookup") {}

  absl::Status Load(Fiber& fiber, const Join& join) {
    ASSIGN_OR_RETURN(const auto stream, run_.source.Scan(fiber, {join.from}, run_.work()));
    for (;;) {
      ASSIGN_OR_RETURN(std::optional<Document> document, stream->Next(fiber));
      if (!document) return absl::OkStatus();
      size_t bytes = sizeof(Document) + document->bytes().size();
      VisitPathAndElements(document->view(), join.foreign, [&](const ValueRef* value) {
        const auto entry =
            rows_.emplace(KeyOf(value == nullptr ? ValueRef() : *value), documents_.size());
        bytes += MemoryLease::kEntryBytes + entry->first.size();
        return false;
      });
      documents_.push_back(*std::move(document));
      RETURN_IF_ERROR(memory_.Grow(bytes));
      RETURN_IF_ERROR(run_.work().ChargeBytes(bytes));
    }
  }

  // Returns the documents that have one of the values, each once, in the order of the collection.
  absl::StatusOr<std::unique_ptr<DocumentStream>> Find(const std::vector<ValueRef>& values) {
    auto found = std::make_unique<Matches>(documents_);
    for (const ValueRef& value : values) {
      for (auto [row, end] = rows_.equal_range(KeyOf(value)); row != end; ++row) {
        RETURN_IF_ERROR(run_.work().Charge(1));
        found->rows.insert(row->second);
      }
    }
    return found;
  }

 private:
  struct Matches final : DocumentStream {
    explicit Matches(const std::vector<Document>& all) : documents(all) {}
    Pulled Next(Fiber& /*fiber*/) override {
      if (rows.empty()) return std::optional<Document>();
      return documents[rows.extract(rows.begin()).value()];
    }
    const std::vector<Document>& documents;
    std::set<size_t> rows;
  };

  PipelineRun& run_;
  MemoryLease memory_;
  std::vector<Document> documents_;
  std::multimap<std::string, size_t> rows_;
};

class JoinFinder final {
 public:
  JoinFinder(const Join& join, PipelineRun& run) : join_(join), run_(run) {}

  absl::StatusOr<std::unique_ptr<DocumentStream>> FindEqual(Fiber& fiber,
                                                            const std::vector<ValueRef>& values) {
    constexpr uint64_t kSeekSteps = 16;
    RETURN_IF_ERROR(run_.work().Charge(kSeekSteps * values.size()));
    if (!table_ && SuitsIndex(values) && run_.source.HasIndex(join_.from, join_.foreign_field)) {
      ArrayBuilder list;
      for (const ValueRef& value : values) list.Add(value);
      const Document filter{{join_.foreign_field, Document{{"$in", list.Finish()}}}};
      return run_.source.Scan(fiber, {join_.from, filter}, run_.work());
    }
    if (!table_) RETURN_IF_ERROR(table_.emplace(run_).Load(fiber, join_));
    return table_->Find(values);
  }

 private:
  const Join& join_;
  PipelineRun& run_;
  std::optional<JoinTable> table_;
};

class LookupStage final : public MappingStage {
 public:
  LookupStage(const Join& join, PipelineRun& run)
      : join_(join), run_(run), memory_(run, "$lookup"), finder_(join, run) {}

 private:
  Pulled Map(Fiber& fiber, Document document) override {
    if (!joined_) {
      const size_t outer_variables = run_.context.variables.size();
      RETURN_IF_ERROR(BindVariables(document));
      const std::optional<int64_t> outer_score = run_.context.text_score;
      ASSIGN_OR_RETURN(joined_, Collect(fiber, document));
      run_.context.text_score = outer_score;
      run_.context.variables.resize(outer_variables);
    }
    Document output = WithFieldAt(document, join_.as, joined_->ref());
    if (!join_.local.empty() || !join_.variables.empty()) {
      joined_.reset();
      memory_.Clear();
    }
    return output;
  }

  absl::Status BindVariables(const Document& document) {
    std::vector<MaybeValue> values;
    for (const Expression& variable : join_.variables) {
      ASSIGN_OR_RETURN(values.emplace_back(), variable.Evaluate(document.view(), run_.context));
      RETURN_IF_ERROR(memory_.Grow(OrNull(values.back()).bytes.size()));
    }
    for (MaybeValue& value : values) run_.context.variables.push_back(std::move(value));
    return absl::OkStatus();
  }

  absl::StatusOr<Value> Collect(Fiber& fiber, const Document& document) {
    ASSIGN_OR_RETURN(const auto stream, Open(fiber, document));
    ArrayBuilder joined;
    for (;;) {
      ASSIGN_OR_RETURN(const auto match, stream->Next(fiber));
      if (!match) return joined.Finish();
      const size_t before = joined.bytes();
      joined.Add(match->ref());
      RETURN_IF_ERROR(memory_.Grow(joined.bytes() - before));
    }
  }

  absl::StatusOr<std::unique_ptr<DocumentStream>> Open(Fiber& fiber, const Document& document) {
    if (join_.local.empty()) return RunOverCollection(fiber, join_.plan, join_.from, run_);
    ASSIGN_OR_RETURN(auto matches, finder_.FindEqual(fiber, JoinValues(document, join_.local)));
    return RunOverStream(join_.plan, std::move(matches), run_);
  }

  const Join& join_;
  PipelineRun& run_;
  MemoryLease memory_;
  JoinFinder finder_;
  MaybeValue joined_;  // kept if it is the same for every document
};

struct GraphJoin final {
  Expression start;
  Join join = {};
  int64_t depth_max = INT64_MAX;
  Path depth_field = {};
  Filter restriction = {};
};

// A breadth-first search, which visits each document once.
class GraphLookupStage final : public MappingStage {
 public:
  GraphLookupStage(const GraphJoin& spec, PipelineRun& run)
      : spec_(spec), run_(run), finder_(spec.join, run) {}

 private:
  struct Search final {
    MemoryLease memory;
    std::vector<Value> frontier = {};
    std::set<std::string> visited = {};
    ArrayBuilder found = {};

    void Follow(ValueRef value) {
      if (!value.is(Type::kArray)) return frontier.push_back(value);
      for (const Element& element : ListElements(value)) frontier.emplace_back(element.value);
    }
  };

  Pulled Map(Fiber& fiber, Document document) override {
    ASSIGN_OR_RETURN(const MaybeValue start, spec_.start.Evaluate(document.view(), run_.context));
    Search search{{run_, "$graphLookup"}};
    if (start) search.Follow(*start);
    for (int64_t depth = 0; depth <= spec_.depth_max && !search.frontier.empty(); ++depth)
      RETURN_IF_ERROR(Expand(fiber, depth, search));
    return WithFieldAt(document, spec_.join.as, search.found.Finish().ref());
  }

  absl::Status Expand(Fiber& fiber, int64_t depth, Search& search) {
    const std::vector<Value> values = std::exchange(search.frontier, {});
    ASSIGN_OR_RETURN(const auto matches,
                     finder_.FindEqual(fiber, std::vector<ValueRef>(values.begin(), values.end())));
    for (;;) {
      ASSIGN_OR_RETURN(std::optional<Document> match, matches->Next(fiber));
      if (!match) return absl::OkStatus();
      RETURN_IF_ERROR(run_.work().ChargeBytes(match->bytes().size()));
      ASSIGN_OR_RETURN(const bool is_allowed, spec_.restriction.Test(match->view(), run_.context));
      if (!is_allowed ||
          !search.visited.insert(KeyOf(match->Find("_id").value_or(match->ref()))).second)
        continue;
      VisitPath(match->view(), spec_.join.local, [&](const ValueRef* value) {
        if (value != nullptr) search.Follow(*value);
        return false;
      });
      if (!spec_.depth_field.empty())
        match = WithFieldAt(*match, spec_.depth_field, Value(depth).ref());
      search.found.Add(match->ref());
      RETURN_IF_ERROR(search.memory.Grow(MemoryLease::kEntryBytes + 2 * match->bytes().size()));
    }
  }

  const GraphJoin& spec_;
  PipelineRun& run_;
  JoinFinder finder_;
};

absl::Status ParseJoinPipeline(ValueRef pipeline, ValueRef let, const StageScope& scope,
                               Join& join) {
  if (!let.is(Type::kDocument) || scope.variables.size() + CountElements(let) > kVariablesMax)
    return BadOperand({"$lookup.let", let}, "needs a document with at most 256 variables");
  StageScope inner = scope;
  for (const auto& [name, value] : ListElements(let)) {
    RETURN_IF_ERROR(CheckVariableName(name));
    ASSIGN_OR_RETURN(Expression variable, Expression::Parse(value, scope.variables));
    join.variables.push_back(std::move(variable));
    inner.variables.emplace_back(name);
  }
  const PipelineInput input =
      join.local.empty() ? PipelineInput::kCollection : PipelineInput::kStream;
  ASSIGN_OR_RETURN(join.plan, ParsePipeline({"$lookup.pipeline", pipeline}, input, inner));
  return absl::OkStatus();
}

}  // namespace

ParsedStage ParseLookup(const Element& stage, const StageScope& scope) {
  enum { kFrom, kAs, kLocal, kForeign, kLet, kPipeline };
  ASSIGN_OR_RETURN(const NamedOperands operands,
                   ReadNamedOperands(stage, "from as localField foreignField let pipeline", 2));
  if (!operands[kFrom]->is(Type::kString))
    return BadOperand(stage, "'from' must be the name of a collection");
  const bool has_fields = operands[kLocal].has_value();
  if (has_fields != operands[kForeign].has_value() ||
      (!operands[kPipeline] && (!has_fields || operands[kLet])))
    return BadOperand(
        stage, "needs 'localField' and 'foreignField', a 'pipeline' with optional 'let', or both");
  Join join;
  join.from = operands[kFrom]->string();
  ASSIGN_OR_RETURN(join.as, ParseFieldPath("$lookup.as", *operands[kAs]));
  if (has_fields) {
    ASSIGN_OR_RETURN(join.local, ParseFieldPath("$lookup.localField", *operands[kLocal]));
    ASSIGN_OR_RETURN(join.foreign, ParseFieldPath("$lookup.foreignField", *operands[kForeign]));
    join.foreign_field = operands[kForeign]->string();
  }
  if (operands[kPipeline])
    RETURN_IF_ERROR(ParseJoinPipeline(*operands[kPipeline],
                                      operands[kLet].value_or(Document().ref()), scope, join));
  return PlanOf<LookupStage>(std::move(join));
}

ParsedStage ParseGraphLookup(const Element& stage, const StageScope& scope) {
  enum { kFrom, kAs, kStart, kLocal, kForeign, kDepthMax, kDepthField, kRestriction };
  ASSIGN_OR_RETURN(const NamedOperands operands,
                   ReadNamedOperands(stage,
                                     "from as startWith connectFromField connectToField maxDepth "
                                     "depthField restrictSearchWithMatch",
                                     5));
  if (!operands[kFrom]->is(Type::kString))
    return BadOperand(stage, "'from' must be the name of a collection");
  ASSIGN_OR_RETURN(Expression start, Expression::Parse(*operands[kStart], scope.variables));
  GraphJoin spec{std::move(start)};
  spec.join.from = operands[kFrom]->string();
  ASSIGN_OR_RETURN(spec.join.as, ParseFieldPath(stage.name, *operands[kAs]));
  ASSIGN_OR_RETURN(spec.join.local, ParseFieldPath(stage.name, *operands[kLocal]));
  ASSIGN_OR_RETURN(spec.join.foreign, ParseFieldPath(stage.name, *operands[kForeign]));
  spec.join.foreign_field = operands[kForeign]->string();
  if (operands[kDepthMax]) spec.depth_max = WholeNumberOf(*operands[kDepthMax]).value_or(-1);
  if (spec.depth_max < 0) return BadOperand(stage, "'maxDepth' must be a whole number from 0 on");
  if (operands[kDepthField]) {
    ASSIGN_OR_RETURN(spec.depth_field, ParseFieldPath(stage.name, *operands[kDepthField]));
  }
  if (const auto filter = operands[kRestriction]) {
    if (!filter->is(Type::kDocument))
      return BadOperand(stage, "'restrictSearchWithMatch' needs a filter");
    ASSIGN_OR_RETURN(spec.restriction,
                     Filter::Parse(filter->bytes, FilterWords::kAll, scope.variables));
    if (spec.restriction.text() != nullptr) return BadOperand(stage, "takes no $text");
  }
  return PlanOf<GraphLookupStage>(std::move(spec));
}

}  // namespace lockstep::docs
