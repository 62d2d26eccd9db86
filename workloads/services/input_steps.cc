// MakeInputSteps of sketch.h: small parts of framework/service get arbitrary input.
#include <google/protobuf/unknown_field_set.h>

#include <map>
#include <set>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "defaults.pb.h"
#include "framework/base/checksum.h"
#include "framework/calls/routes.h"
#include "framework/fiber/parallel.h"
#include "framework/gateway/json_values.h"
#include "framework/machine/history.h"
#include "framework/service/call_keys.h"
#include "framework/service/event_waits.h"
#include "framework/service/handler_output.h"
#include "framework/service/index_cache.h"
#include "framework/service/manifest_text.h"
#include "framework/service/proto_schema.h"
#include "framework/service/remembered_keys.h"
#include "framework/service/request_generator.h"
#include "framework/service/restore_marks.h"
#include "framework/service/sample_values.h"
#include "framework/service/slot_keys.h"
#include "framework/service/slots/slot_map.h"
#include "framework/service/upgrade/scratch_store.h"
#include "framework/service/value_json.h"
#include "lockstep/capnp.h"
#include "samples.pb.h"
#include "tree.capnp.h"  // lint: allow(home) a user's schema
#include "workloads/services/sketch.h"

namespace lockstep::services {

struct SealedRequest final {};

}  // namespace lockstep::services

template <>
struct lockstep::Codec<lockstep::services::SealedRequest> {
  static std::string Encode(const services::SealedRequest& /*request*/) { return ""; }
  static std::optional<services::SealedRequest> Decode(std::string_view /*bytes*/) { return {}; }
};

namespace lockstep::services {
namespace {

using machine::Column;
using service::Handlers;
using service::Pack;
using service::TypeGraph;

constexpr size_t kWaitersPerNode = 64;

// Its value has a field of each kind, and refers to itself.
TypeGraph GraphOfAllKinds(bool is_protobuf) {
  using enum TypeGraph::Label;
  TypeGraph graph;
  graph.Add({"row"});
  const size_t all = graph.Add({is_protobuf ? "message" : TypeGraph::kStructKind, "All"});
  const size_t text = graph.Add({is_protobuf ? "string" : "std::string"});
  graph.AddField(0, {0, "key", text});
  graph.AddField(0, {1, "value", all});
  int64_t number = 0;
  const auto add = [&](size_t node, TypeGraph::Label label = kSingular, const char* oneof = "") {
    ++number;
    graph.AddField(all, {number, absl::StrCat("f", number), node, label, oneof});
  };
  const char* const scalars =
      is_protobuf ? "bool,bytes,float,double,int32,int64,uint32,uint64,sint32,sint64,fixed32,"
                    "fixed64,sfixed32,sfixed64"
                  : "int8_t,uint8_t,int16_t,uint16_t,int32_t,uint32_t,int64_t,uint64_t,float32_t,"
                    "float64_t,C++ enum,custom";
  for (const absl::string_view kind : absl::StrSplit(scalars, ','))
    add(graph.Add({std::string(kind)}));
  const size_t scalar = graph.nodes.size() - (is_protobuf ? 1 : 6);
  if (is_protobuf) {
    add(graph.Add({"enum", "Color", {{0, "NONE"}, {1, "RED"}, {5, "BLUE"}}}));
    add(text, kRepeated);
    add(text, kReserved);
    for (const size_t member : {text, scalar}) add(member, kSingular, "choice");
    add(graph.Add({"message", "AllEntry", {{1, "key", text}, {2, "value", all}}}), kRepeated);
    add(graph.Add({"message", "google.protobuf.Timestamp", {{1, "seconds", scalar}}}));
    add(graph.Add({"message", "google.protobuf.StringValue", {{1, "value", text}}}));
  } else {
    add(graph.Add({"tuple of 2", "", {{0, "", scalar}, {1, "", text}}}));
    add(graph.Add({TypeGraph::kVectorKind, "", {{0, "", text}}}));
    add(graph.Add({TypeGraph::kOptionalKind, "", {{0, "", scalar}}}));
  }
  add(all);
  return graph;
}

// Up to three types that refer to each other at random. The row's value has the first.
TypeGraph DrawGraph(Dice& dice) {
  const bool is_protobuf = dice.OneIn(2);
  std::vector<std::string> names = {"+Entry", "a\"b\\ Entry", "samples.Plain",
                                    "google.protobuf.Box", "Other"};
  TypeGraph graph;
  graph.Add({"row"});
  for (uint64_t left = dice.Between(1u, 3u); left > 0; --left) {
    std::swap(dice.From(names), names.back());
    graph.Add(
        {is_protobuf ? "message" : dice.Pick<std::string>({TypeGraph::kStructKind, "tuple of 2"}),
         names.back()});
    names.pop_back();
  }
  const size_t composites = graph.nodes.size() - 1;
  const auto add_scalar = [&] {
    const std::string kind =
        is_protobuf ? dice.Pick({"float", "double", "enum", "sint32", "string"})
                    : dice.Pick({"int8_t", "int16_t", "float32_t", "later64", "C++ enum", "Enum"});
    return graph.Add({kind});
  };
  for (size_t parent = 1; parent <= composites; ++parent) {
    for (int64_t number = 1, count = dice.Between(1, 3); number <= count; ++number) {
      TypeGraph::Field field{number, dice.Pick({"key", "value", "\\"})};
      field.node = dice.OneIn(2) ? dice.Between<size_t>(1, composites) : add_scalar();
      if (dice.OneIn(4)) field.omitted_value = TypeGraph::DigestOf(field.name);
      graph.AddField(parent, field);
    }
  }
  graph.AddField(0, {0, "key", add_scalar()});
  graph.AddField(0, {1, "value", 1});
  return graph;
}

// It has applied nothing, and never will.
class IdleGroup final : public service::GroupLink {
 public:
  absl::StatusOr<std::string> Run(Fiber& fiber, service::GroupCall call,
                                  MonoTime deadline) override {
    if (is_down) return absl::UnavailableError("injected");
    if (call.verb != service::GroupCall::Verb::kAwaitApplied) return Pack(uint64_t{0});
    fiber.SleepFor(deadline - fiber.now());
    return absl::DeadlineExceededError("idle");
  }

  bool is_down = false;
};

class WarningsOnly final : public runtime::Trace {
 public:
  bool enabled(runtime::TraceLevel level) const override {
    return level >= runtime::TraceLevel::kWarning;
  }
  void Emit(runtime::TraceLevel /*level*/, std::string_view /*name*/,
            absl::Span<const runtime::TraceField> /*fields*/) override {
    ++lines;
  }

  int lines = 0;
};

class InputSteps final : public SketchSteps {
 public:
  explicit InputSteps(const Setup& setup) : SketchSteps(setup) {
    setup.limits.FixLimit("service.waiters", kWaitersPerNode);
  }

  absl::Status Step() override {
    using Self = InputSteps;
    if (!std::exchange(has_sampled_all_, true)) RETURN_IF_ERROR(SampleAllKinds());
    return (
        this->*dice_.Pick({&Self::SampleGraph, &Self::SampleGraph, &Self::SampleGraph,
                           &Self::EditManifest, &Self::MarkCursors, &Self::RememberKey,
                           &Self::RememberKey, &Self::RecordBody, &Self::MakeAnyCalls,
                           &Self::ChangeScratch, &Self::ShareChunks, &Self::Wait, &Self::LogUnheard,
                           &Self::GenerateRequests, &Self::ReuseIds, &Self::ReadSlots}))();
  }

 private:
  // Stored records depend on the bytes of samples, so no release may change these checksums.
  absl::Status SampleAllKinds() {
    for (const bool is_protobuf : {false, true}) {
      const TypeGraph graph = GraphOfAllKinds(is_protobuf);
      std::string bytes;
      for (size_t number = 0; number <= service::kSampleCount; ++number) {
        const service::Sample sample = number < service::kSampleCount
                                           ? service::SampleOf(graph, number)
                                           : service::SampleWith(graph, "seat 17, row 4");
        RETURN_IF_ERROR(Require(
            !is_protobuf || google::protobuf::UnknownFieldSet().ParseFromString(sample.value),
            "a sample is no protobuf message"));
        absl::StrAppend(&bytes, sample.key, "|", sample.value, "|");
      }
      RETURN_IF_ERROR(Same("checksum of all samples", absl::Hex(base::Checksum64(bytes)),
                           is_protobuf ? "911b5ce1fa0d6db4" : "2778525dafc399d6"));
    }
    return absl::OkStatus();
  }

  absl::Status SampleGraph() {
    const TypeGraph graph = DrawGraph(dice_);
    service::ManifestText manifest{"sketch", 1, 0, {{{internal::Storage::kTable, "a"}, graph}}};
    const std::string text = manifest.Write();
    ASSIGN_OR_RETURN(manifest, service::ManifestText::Parse(text));
    RETURN_IF_ERROR(Same("manifest after a round trip", manifest.Write(), text));
    const TypeGraph& read = manifest.entries.at(0).type.value();

    service::ValueJson json(fiber_);
    for (int left = 3; left > 0; --left) {
      const size_t number = dice_.Below(service::kSampleCount);
      const service::Sample sample = service::SampleOf(graph, number);
      RETURN_IF_ERROR(Same("sample of a type from a file", service::SampleOf(read, number).value,
                           sample.value));
      RETURN_IF_ERROR(Require(sample.value.size() < 1 << 20, "a sample has no bound"));
      const bool is_message = graph.nodes[1].kind == "message";
      RETURN_IF_ERROR(
          Require(!is_message || google::protobuf::UnknownFieldSet().ParseFromString(sample.value),
                  "a sample is no protobuf message"));
      // A recursive tuple would take long.
      if (sample.value.size() > 2000) continue;
      const std::string row = absl::StrCat(
          "[", json.Render(graph, service::ValueJson::Part::kKey, Pack(uint64_t{number})), ",",
          json.Render(graph, service::ValueJson::Part::kValue, sample.value), "]");
      RETURN_IF_ERROR(Require(gateway::JsonValues(row).Next().ok(), "a row is no JSON: " + row));
    }

    // Release 0.5.0 would take the values of an enum for fields.
    TypeGraph named = graph;
    named.nodes.back().fields.push_back({1, "value"});
    const std::string& kind = named.nodes.back().kind;
    const TypeGraph old = service::TypesOfRecord(service::ShortTypeEntry(named, false))[0].graph;
    return Same("values in a short entry", old.nodes.back().fields.empty(),
                kind == TypeGraph::kEnumKind || kind == "Enum");
  }

  absl::Status EditManifest() {
    const std::string intact =
        "lockstep-manifest 1\nservice a\nversion 1\nslots 1\nroute get\nend\n";
    const std::tuple<const char*, const char*, const char*> edits[] = {
        {"route", "# a comment\nroute", nullptr},
        {"manifest 1", "manifest 2", "line 1: a later release"},
        {"get", R"("\9")", "line 5: a quoted word is malformed"},
        {"route", R"("")", "line 5: '' is not a kind"},
        {"end", "  results 0001\nend", "line 7: the entry before it has no type"},
        {"end", "end\nend", "line 7: a line follows the end"}};
    for (const auto& [old, now, error] : edits) {
      const absl::Status status =
          service::ManifestText::Parse(absl::StrReplaceAll(intact, {{old, now}})).status();
      RETURN_IF_ERROR(
          Require(error == nullptr ? status.ok() : absl::StrContains(status.message(), error),
                  absl::StrCat("wrong verdict on '", now, "' in a manifest: ", status.ToString())));
    }
    // A command may begin to take and return messages.
    const auto* const empty = &internal::kTypeOf<Empty>;
    const auto* const message = &internal::kTypeOf<samples::Note>;
    const std::string record = service::TypeEntry(TypeGraph::Of({empty, empty}));
    return Same("change of an empty request",
                service::ChangeFrom(internal::Storage::kCommand, record, {message, message}, 1)
                    .value_or(""),
                "");
  }

  // Returns the marked cursor.
  template <typename Cursor>
  absl::StatusOr<Cursor> MarkAndUnmark(internal::HistoryMark history, Cursor plain) {
    Cursor cursor = plain;
    const auto edit = [&](internal::CursorEditor& editor) {
      internal::StreamCursors<SketchNews<Cursor>, SketchNews<Cursor>>::EditValue(cursor, editor);
    };
    RETURN_IF_ERROR(service::MarkCursor(history, edit));
    const Cursor marked = cursor;
    RETURN_IF_ERROR(service::UnmarkCursor(history, edit));
    RETURN_IF_ERROR(Require(cursor == plain, "a cursor does not come back"));
    return marked;
  }

  absl::Status MarkCursors() {
    const internal::HistoryMark history{(dice_.Bits() | 1) << dice_.Pick({0, 10}), 1};
    ASSIGN_OR_RETURN(const uint64_t wide, MarkAndUnmark<uint64_t>(history, 5));
    RETURN_IF_ERROR(Require(wide % 1024 != 0, "a double would not damage a cursor's mark"));
    // The start and a time need no mark, and so no room for one.
    enum class Moment : int64_t {};
    for (const int32_t plain : {-1, 0, 5, int32_t{internal::kFirstSmallTime}}) {
      ASSIGN_OR_RETURN(const int32_t marked, MarkAndUnmark(history, plain));
      RETURN_IF_ERROR(Same("change of a 32-bit cursor", marked != plain, plain == 5));
      RETURN_IF_ERROR(Same("verdict on an enum as a cursor",
                           MarkAndUnmark(history, Moment{plain}).ok(), plain != 5));
    }
    RETURN_IF_ERROR(Verdict("id of another cluster",
                            service::ParseMessageId({}, "17@0000abcd").status(),
                            "another cluster"));

    // Older members would not mark theirs.
    const auto rows = group_rows_->Begin();
    machine::WriteHistory({.id = 1, .first_index = 1, .restored_index = 5}, *rows);
    return Same("mark of a restore before protocol version 9",
                service::RestoreMarks::Read(fiber_, *rows).history.own, 0);
  }

  // A key is kept only if a row's key has it too, so that it goes with that row.
  absl::Status RememberKey() {
    const std::string long_key(129, 'k');
    const auto [key, row_key, is_revealed] =
        dice_.Pick<std::tuple<std::string, std::string, bool>>({{"user-7", "USER/7", true},
                                                                {"7", Pack(int64_t{7}), true},
                                                                {"7", Pack(uint64_t{7}), true},
                                                                {"7", Pack(uint64_t{8}), false},
                                                                {"ann", "bob", false},
                                                                {"\xff", "\xff", false},
                                                                {long_key, long_key, false},
                                                                {kFatalText, kFatalText, false}});
    const std::shared_ptr<Sketch> program = Make();
    program->Declare(Slots{1});
    program->HandleKeyed("keyed", UnlessFatal);
    // Its request has no room for a key.
    program->Handle(Command<Empty, Empty>{"constant", [](const Empty&) { return std::string(); }},
                    [](Transaction&, Empty) { return Empty(); });
    const bool ignores = dice_.OneIn(4);
    if (ignores) program->IgnoreStoredType("keyed");
    for (int i = !ignores && dice_.OneIn(3) ? 40 : 0; i > 0; --i)
      program->HandleKeyed(absl::StrCat(std::string(300, 'm'), i), UnlessFatal);
    const bool is_constant = dice_.OneIn(4);
    const Handlers handlers(*program);

    const auto rows = group_rows_->Begin();
    service::RememberedKeys::Cache cache{dice_.Pick<uint64_t>({0, 0, 1024, 1025})};
    const bool is_picked = cache.commands != 1025;
    service::RememberedKeys keys(fiber_, *rows, cache);
    keys.BeginCommand();
    keys.NotePut(row_key);
    const auto* method = handlers.Find(Handlers::Kind::kMethod, is_constant ? "constant" : "keyed");
    RETURN_IF_ERROR(Require(keys.EndCommand(handlers, 1, 1, *method, is_constant ? "" : key),
                            "a command in the only slot is misrouted"));
    keys.WriteTo(*rows);
    ASSIGN_OR_RETURN(const auto records, rows->ReadRows(fiber_, Column::kSystem, "", SIZE_MAX));
    RETURN_IF_ERROR(Require(records.empty() || records[0].value.size() < 10'000,
                            "a remembered key has no bound"));
    // No other method has a sample for the empty key.
    return Same("number of remembered keys", records.size(),
                is_picked && is_revealed && !ignores && !is_constant);
  }

  // The shape has the plain names of the fields, and none of their values.
  absl::Status RecordBody() {
    const auto record = [](const std::string& body) {
      return service::RecordOfCall("POST", {false, "host", "80", "/"}, body);
    };
    std::string many;
    for (int i = 0; i < 40; ++i) absl::StrAppend(&many, "a.b=", i, "&");
    const auto body = dice_.Pick<std::string>({"[{\"a.b\":1,\"\":2}]", "{\n\"a.b\": \"cut", many});
    RETURN_IF_ERROR(Same("shape of " + body, record(body).shape, record("a.b=x").shape));
    const size_t bytes = record(body).fields.size();
    return Require(bytes > 0 && bytes <= 4 * service::CallRecord::kFieldsMax,
                   "wrong fields of " + body);
  }

  // Whatever a handler does, a key that has been accepted goes to no other call of that attempt,
  // unless the attempt fails for it.
  absl::Status MakeAnyCalls() {
    std::vector<service::CallRecord> stored;
    for (int attempt = 0; attempt < 5; ++attempt) {
      service::CallKeys keys("key", stored);
      std::set<std::string> accepted;
      for (uint64_t left = dice_.Between(1u, 5u); left > 0; --left) {
        const edge::HttpUrl url{false, dice_.Pick({"one", "one", "two"}), "80", "/"};
        const char* const name = dice_.Pick({"a", "a", "b", "c"});
        const auto call = keys.Begin("POST", url, absl::StrCat(name, "=", dice_.Below(2)));
        if (absl::IsFailedPrecondition(call.status())) continue;
        RETURN_IF_ERROR(call.status());
        RETURN_IF_ERROR(Require(!accepted.contains(keys.KeyOf(*call)) || !keys.doubt().ok(),
                                "two calls of an attempt have one key"));
        if (dice_.OneIn(5)) {
          keys.NoteFailure(*call, /*has_timed_out=*/dice_.OneIn(2));
        } else {
          keys.NoteSuccess(*call);
          accepted.insert(keys.KeyOf(*call));
        }
      }
      RETURN_IF_ERROR(Require(keys.Records().size() >= stored.size(), "a call is forgotten"));
      stored = keys.Records();
    }
    return absl::OkStatus();
  }

  absl::Status ChangeScratch() {
    const auto draw_key = [&] { return std::string(1, dice_.Between('a', 'f')); };
    std::map<std::string, std::string> expected;
    const auto rows = group_rows_->Begin();
    for (int left = 3; left > 0; --left) {
      const std::string key = draw_key();
      rows->Put(Column::kPrimary, key, expected[key] = "stored");
    }
    service::ScratchStore scratch(*rows);
    for (int left = 4; left > 0; --left) {
      const std::string key = draw_key();
      if (dice_.OneIn(2)) {
        scratch.Put(Column::kPrimary, key, expected[key] = "changed");
      } else {
        scratch.Delete(Column::kPrimary, key);
        expected.erase(key);
      }
    }
    using Listed = std::vector<std::pair<std::string, std::string>>;
    Listed forward;
    Listed backward;
    const std::unique_ptr<machine::Iterator> at = scratch.NewIterator(Column::kPrimary);
    for (at->Seek(fiber_, ""); at->Valid(); at->Next(fiber_))
      forward.emplace_back(at->key(), at->value());
    for (at->SeekBefore(fiber_, "z"); at->Valid(); at->Previous(fiber_))
      backward.emplace_back(at->key(), at->value());
    return Require(forward == Listed(expected.begin(), expected.end()) &&
                       backward == Listed(expected.rbegin(), expected.rend()),
                   "a trial sees other rows than it has written");
  }

  // Queries share a chunk, unless it is from a later state than theirs.
  absl::Status ShareChunks() {
    service::IndexCache cache;
    int reads = 0;
    const auto walk = [&](Fiber& own, uint64_t position) {
      const auto read = [&](const std::string&, const std::optional<std::string>& to) {
        own.SleepFor(Milliseconds(1));
        ++reads;
        service::IndexChunk chunk;
        chunk.Seal(to);
        return chunk;
      };
      cache.Walk(own, {"index", position, 1000}, "", read, [](const service::IndexChunk&) {});
    };
    fiber::RunInParallel(fiber_, "query", 2, [&](Fiber& own, size_t) { walk(own, 5); });
    const uint64_t position = dice_.Between<uint64_t>(4, 6);
    walk(fiber_, position);
    return Same("number of reads of a chunk", reads, position < 5 ? 2 : 1);
  }

  absl::Status Wait() {
    IdleGroup group;
    group.is_down = dice_.OneIn(2);
    service::EventWaits waits(fiber_.scheduler(), group);
    std::map<std::string, size_t> ends;
    const size_t calls = group.is_down || !dice_.OneIn(3) ? 1 : kWaitersPerNode + 1;
    fiber::RunInParallel(fiber_, "waiter", calls, [&](Fiber& own, size_t) {
      ++ends[CodeOf(waits.Await(own, {}, own.now() + Milliseconds(5), [] {}).status())];
    });
    RETURN_IF_ERROR(Same("calls that fail", ends["UNAVAILABLE"], group.is_down));
    return Same("calls that are too many", ends["RESOURCE_EXHAUSTED"], calls > 1);
  }

  absl::Status LogUnheard() {
    WarningsOnly trace;
    service::HandlerOutput output;
    output.set_trace(trace);
    service::HandlerNotes notes;
    notes.Log("event", {});
    output.Publish(notes, /*has_succeeded=*/true, fiber_.now());
    return Same("lines below the log level", trace.lines, 0);
  }

  absl::Status GenerateRequests() {
    Service program("generated", 2);
    program.Handle(Command<std::tuple<SealedRequest>, Empty>{"sealed"},
                   [](Transaction&, const std::tuple<SealedRequest>&) { return Empty(); });
    program.Handle(Command<Capnp<SampleTree>, Empty>{"tree"},
                   [](Transaction&, const Capnp<SampleTree>&) { return Empty(); });
    RETURN_IF_ERROR(Require(!service::RequestGenerator(Handlers(program)).has_methods(),
                            "requests are generated for a codec of the service"));
    const Query<std::string, samples::Plain> plain{"plain"};
    program.Handle(plain, [](View&, const std::string&) { return samples::Plain(); });
    service::RequestGenerator generator{Handlers(program)};
    samples::Plain response;
    response.add_blobs("blob");
    for (const std::string& bytes : {response.SerializeAsString(), std::string("\xff")})
      generator.Learn(plain().bytes, service::EncodeResult(bytes));
    const auto request = generator.Generate([&](uint64_t bound) { return dice_.Below(bound); });
    RETURN_IF_ERROR(Require(plain.Parse(request.bytes) && !request.key, "wrong request"));

    // Rows need a JSON form only from the version of the first rpc.
    const auto echo = [](View&, const samples::Note& note) { return note; };
    program.Handle(Query<samples::Note, samples::Note>{"samples.Notebook/Next"}, echo,
                   Service::Since{2});
    const uint32_t version = dice_.Between(1u, 2u);
    RETURN_IF_ERROR(Same("need of JSON", Handlers(program).ServesJson(version), version == 2));
    return Same("form of a malformed request", service::Normalized("samples.Note", "\xff"), "\xff");
  }

  // Ids of either sign come back in later requests, and other numbers do not.
  absl::Status ReuseIds() {
    const Query<samples::Receipt, samples::Receipt> method{"receipt"};
    Service program("generated");
    program.Handle(method, [](View&, const samples::Receipt& receipt) { return receipt; });
    service::RequestGenerator generator{Handlers(program)};
    samples::Receipt answer;
    answer.set_id(5001);
    answer.set_shop_id(5002);
    answer.set_count(5003);
    generator.Learn(method().bytes, service::EncodeResult(answer.SerializeAsString()));
    std::set<int64_t> large;
    for (int left = 40; left > 0; --left) {
      const auto request = generator.Generate([&](uint64_t bound) { return dice_.Below(bound); });
      const samples::Receipt made = method.Parse(request.bytes).value();
      RETURN_IF_ERROR(Require(made.has_total() && made.has_share(), "a request lacks a field"));
      for (const int64_t number : {made.id(), static_cast<int64_t>(made.shop_id()), made.count()}) {
        if (std::abs(number) > 5000) large.insert(std::abs(number));
      }
    }
    return Require(large == std::set<int64_t>{5001, 5002}, "wrong ids in generated requests");
  }

  absl::Status ReadSlots() {
    using Event = std::tuple<int64_t, std::string>;
    const std::shared_ptr<Sketch> program = Make();
    program->Declare(Slots{256});
    program->Declare(SlotKey{Table<Event, std::string>("events"),
                             [](int64_t hall) { return absl::StrCat(hall); }});
    const auto hall = dice_.Between<int64_t>(-5, 5);
    const std::string key = Codec<Event>::Encode({hall, "seat"});
    RETURN_IF_ERROR(Same("slot of a row",
                         service::SlotOfRow(Handlers(*program), 1, "events", key).value_or(0),
                         service::SlotOf(absl::StrCat(hall), 256)));

    replica::HostedGroup group = service::SlotMap{1, 1, {{}}}.HostedGroupOf(1);
    const size_t whole = group.spec.size();
    group.spec.resize(dice_.Below(whole + 1));
    RETURN_IF_ERROR(Same("verdict on a group's spec", service::SlotSpec::Of(group).has_value(),
                         group.spec.size() == whole));
    return Require(!Codec<NodeId>::Decode("short"), "a cut id of a member decodes");
  }

  store::MemoryStore store_;
  // It stays empty, because no step commits.
  const std::unique_ptr<machine::GroupStore> group_rows_ = store_.Group(GroupId(1));

  bool has_sampled_all_ = false;
};

}  // namespace

std::unique_ptr<Steps> MakeInputSteps(const Steps::Setup& setup) {
  return std::make_unique<InputSteps>(setup);
}

}  // namespace lockstep::services
