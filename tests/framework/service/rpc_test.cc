// A protobuf service as clients in other languages see it.
#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/unknown_field_set.h>

#include <cmath>

#include "absl/strings/substitute.h"
#include "framework/edge/http/http_client.h"
#include "framework/gateway/json_form.h"
#include "framework/gateway/message_json.h"
#include "notes.pb.h"
#include "tests/framework/service/test_cluster.h"

namespace lockstep::service {
namespace {

using notes::Note;

class Rpcs : public TestCluster {
 protected:
  struct Notebook : Adder {
    Notebook() {
      Handle(Command<Note, Note>{"notes.Notes/Save"},
             [](Transaction& tx, Note note) -> absl::StatusOr<Note> {
               if (note.id() != 0) return absl::NotFoundError("no such note");
               note.set_id(static_cast<uint64_t>(Increment(tx, 1)));
               if (note.text() == "due in ms") note.mutable_due()->set_seconds(1'900'000'000'000);
               return note;
             });
      Handle(ServerStream<notes::Position, notes::Position>{"notes.Notes/Repeat"},
             [](View&, const notes::Position& position) { return std::vector{position}; });
    }
    absl::Status Authorize(const Caller& caller) const override {
      return caller.token == "banned" ? absl::PermissionDeniedError("banned") : absl::OkStatus();
    }
  };

  Rpcs() { served = &notebook_; }

  edge::HttpResponse Json(std::string body, const char* name = "Accept",
                          const char* value = "*/*") {
    edge::HttpRequest request{"POST", "/notes.Notes/Save", {}, std::move(body)};
    request.headers.Add(name, value);
    edge::HttpClient http(environment->network, Address(0));
    if (newest.term == raft::Term(0)) Leader();
    return http.Send(*self, request, kNoDeadline).value();
  }

  // Sends one text field, and returns the number and the bytes of the answer's last field.
  std::pair<int, std::string> Reflect(int number, const std::string& text) {
    google::protobuf::UnknownFieldSet fields;
    fields.AddLengthDelimited(number, text);
    std::string request;
    fields.SerializeToString(&request);
    const char* method = "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo";
    CHECK(fields.ParseFromString(Grpc(Leader(), method, request).response));
    const auto& last = fields.field(fields.field_count() - 1);
    return {last.number(), last.length_delimited()};
  }

 private:
  Notebook notebook_;
};

TEST_F(Rpcs, AStreamWhoseCursorStandsStillSendsNothingTwice) {
  Play([&] {
    edge::HttpClient http(environment->network, Address(Leader()));
    const edge::HttpRequest request{
        "POST", "/notes.Notes/Repeat", {}, R"({"cursor":1,"list":"a"})"};
    const std::string body = http.Send(*self, request, kNoDeadline).value().body;
    EXPECT_EQ(body.rfind(R"({"result":)"), 0u) << body;
    EXPECT_NE(body.find("did not advance"), std::string::npos) << body;
  });
}

TEST_F(Rpcs, AKeyNamesOneRequestInJsonAndGrpcWhateverTheOrderOfFields) {
  Play([&] {
    const std::string saved = R"({"id":"1","text":"t","tags":{"a":"1","b":"2"}})";
    EXPECT_EQ(Json(R"({"text":"t","tags":{"a":"1","b":"2"}})", "Idempotency-Key", "k").body, saved);
    EXPECT_EQ(Json(R"({"tags":{"b":"2","a":"1"},"text":"t"})", "Idempotency-Key", "k").body, saved);
    Note note;
    note.set_text("t");
    note.mutable_tags()->insert({{"a", "1"}, {"b", "2"}});
    note.ParseFromString(Grpc(1, "/notes.Notes/Save", note.SerializeAsString(), "k").response);
    EXPECT_EQ(note.id(), 1u);
    EXPECT_EQ(Json("{}", "Idempotency-Key", "k").status, 400);
    EXPECT_EQ(Json("").body, R"({"id":"2"})");
  });
}

TEST_F(Rpcs, BadRequestsGetTheirStatus) {
  Play([&] {
    EXPECT_EQ(Json(R"({"id":7})").status, 404);
    EXPECT_EQ(Json("{}", "Authorization", "bearer banned").status, 403);
    EXPECT_EQ(Json("{}", "Origin", "https://other.example").status, 403);
    EXPECT_PRED2(absl::StartsWith, Json(R"({"txet":"t"})").body, R"({"error":"txet: Cannot find)");
    EXPECT_EQ(Json(std::string(10'000, '[')).status, 400);
    std::string many = R"({"extra":{"a":[)";
    for (int i = 0; i < 40'000; ++i) many += "0,";
    EXPECT_EQ(Json(many + "0]}}").status, 429);
    EXPECT_EQ(Grpc(0, "/notes.Notes/Save", "\xff", "k").code, edge::GrpcCode::kInvalidArgument);
    EXPECT_EQ(Call(kTotal()).value(), 0);
  });
}

TEST_F(Rpcs, LargeAndDeepAnswersKeepTheirJsonForm) {
  Play([&] {
    const std::string large(270'000, 'x');
    std::string deep = R"("text":"root"})";
    for (int i = 0; i < 80; ++i) deep = absl::StrCat(R"("parent":{)", deep, "}");
    const std::string fields = absl::StrCat(R"("tags":{"a":")", large, R"("},"parent":{)", deep,
                                            R"(,"extra":{"b":[")", large, R"("]}})");
    const std::string answer = Json("{" + fields).body;
    EXPECT_TRUE(answer == R"({"id":"1",)" + fields) << answer.substr(0, 200);
  });
}

TEST_F(Rpcs, WellKnownTypesHaveTheirFormAndSurviveAnyOther) {
  Play([&] {
    const std::string due = R"("due":"2030-01-02T03:04:05Z"})";
    EXPECT_EQ(Json("{" + due).body, R"({"id":"1",)" + due);
    const std::string any = R"("attachment":{"@type":"type.googleapis.com/google.protobuf.)";
    for (const std::string& field : std::vector<std::string>{
             R"("tags":$0)", R"("extra":$0)", R"("due":$0)", R"("attachment":$0)", R"("":$0)",
             R"("attachment":{"@type":$0})", any + R"(Any","value":$0})",
             any + R"(Value","value":$0})", any + R"(Timestamp","value":$0})",
             any + R"(Struct","other":$0})"}) {
      for (const char* value : {"null", "1e999", "-1", R"("x")", "[]", "[[null]]", "[{}]", "{}",
                                R"({"":{"":[1]}})", R"({"a":1,"a":null})"}) {
        const std::string body = absl::Substitute("{" + field + "}", value);
        EXPECT_LT(Json(body).status, 500) << body;
      }
    }
  });
}

Note InAny(const Note& inner) {
  Note note;
  note.mutable_attachment()->PackFrom(inner);
  return note;
}

TEST_F(Rpcs, WhatHasNoJsonFormIsRefusedBeforeItTakesEffect) {
  std::vector<Note> bad(6);
  for (int i = 0; i < 1000; ++i) bad[0] = InAny(bad[0]);
  bad[1].mutable_due()->set_nanos(-1);
  (*bad[2].mutable_extra()->mutable_fields())["no kind"];
  (*bad[3].mutable_extra()->mutable_fields())["a"].set_number_value(std::nan(""));
  bad[4].mutable_attachment()->set_type_url("type.googleapis.com/Unknown");
  bad[5] = InAny({});
  bad[5].mutable_attachment()->set_value("\x12\x01\xc3");
  Play([&] {
    EXPECT_EQ(Grpc(Leader(), "/lockstep.Group/Agree", "8").message, "");
    for (const Note& note : bad) {
      EXPECT_EQ(Grpc(0, "/notes.Notes/Save", note.SerializeAsString()).code,
                edge::GrpcCode::kInvalidArgument);
      EXPECT_TRUE(Fails(Call(Command<Note, Note>{"notes.Notes/Save"}(note)), "INVALID_ARGUMENT"));
    }
    EXPECT_EQ(Json(R"({"text":"due in ms"})").status, 500);
    EXPECT_EQ(Call(kTotal()).value(), 0);
    const std::string empty = R"("extra":{"a":[{},[],null,"",0,false]}})";
    EXPECT_EQ(Json("{" + empty).body, R"({"id":"1",)" + empty);
  });
}

TEST_F(Rpcs, TheDeepestMessagesThatPassTheCheckCanBeRendered) {
  const gateway::MessageJson json({.descriptors = "", .uses_linked_types = true});
  const std::function<void(const Note&, Note&)> wrappers[] = {
      [](const Note& inner, Note& outer) { *outer.mutable_parent() = inner; },
      [](const Note& inner, Note& outer) { outer = InAny(inner); },
      [](const Note& inner, Note& outer) {
        *(*outer.mutable_extra()->mutable_fields())["a"].mutable_struct_value() = inner.extra();
      },
      [](const Note& inner, Note& outer) {
        auto* list = (*outer.mutable_extra()->mutable_fields())["a"].mutable_list_value();
        if (inner.has_extra()) *list->add_values() = inner.extra().fields().at("a");
      }};
  Play(
      [&] {
        for (const auto& wrap : wrappers) {
          int levels = 0;
          for (Note note; !gateway::JsonFlaw(*Note::descriptor(), note.SerializeAsString());
               ++levels) {
            EXPECT_TRUE(Note().ParseFromString(note.SerializeAsString())) << levels;
            EXPECT_EQ(json.ToJson(*self, "notes.Note", note.SerializeAsString()).status(),
                      absl::OkStatus())
                << levels;
            const Note inner = std::exchange(note, {});
            wrap(inner, note);
          }
          EXPECT_GT(levels, 10);
        }
      },
      0);
}

TEST_F(Rpcs, CostlyJsonIsRefusedBeforeItIsConverted) {
  const auto nested = [](int levels, const char* rest) {
    std::string any = "{}";
    for (int i = 0; i < levels; ++i)
      any = absl::StrCat(R"({"attachment":)", any,
                         R"(,"\u0040type":"type.googleapis.com/notes.Note"})");
    return absl::StrCat(R"({"attachment":)", any, rest, "}");
  };
  const std::string mask = absl::StrCat(
      R"({"attachment":{"@type":"type.googleapis.com/google.protobuf.FieldMask","value":")",
      std::string(1000, 'a'), "(", std::string(1000, ','), ")\"}}");
  Play([&] {
    const auto says = [&](const std::string& body, const char* text) {
      return absl::StrContains(Json(body).body, text);
    };
    EXPECT_EQ(Json(nested(4, "")).status, 200);
    EXPECT_TRUE(says(nested(5, ""), "the limit is 4 levels"));
    EXPECT_TRUE(says(nested(5, R"(,"attachment":{})"), "the same key twice"));
    EXPECT_TRUE(says(mask, "field masks exceed"));
    EXPECT_EQ(Json("not JSON", "Authorization", "Bearer banned").status, 403);
  });
}

TEST_F(Rpcs, ReflectionShowsTheServicesFilesOnly) {
  Play([&] {
    EXPECT_EQ(Reflect(7, ""), std::pair(6, std::string("\n\r\n\vnotes.Notes")));
    google::protobuf::FileDescriptorSet files;
    ASSERT_TRUE(files.ParseFromString(Reflect(4, "notes.Notes.Save").second));
    ASSERT_EQ(files.file_size(), 4);
    EXPECT_EQ(files.file(0).name(), "notes.proto");
    EXPECT_EQ(Reflect(3, "google/protobuf/struct.proto").first, 4);
    EXPECT_EQ(Reflect(3, "google/protobuf/descriptor.proto").first, 7);
  });
}

}  // namespace
}  // namespace lockstep::service
