#include "workloads/services/api_calls.h"

#include <algorithm>

#include "absl/strings/match.h"
#include "framework/access/audit_log.h"
#include "framework/calls/call_format.h"
#include "framework/calls/routes.h"
#include "framework/edge/group_protocol.h"
#include "framework/fiber/parallel.h"
#include "framework/node/admin_service.h"
#include "framework/service/proto_schema.h"
#include "framework/service/service_format.h"

namespace lockstep::services {

bool ApiCalls::authenticates() const {
  return cluster_.settings.authenticates_since > 0 &&
         cluster_.settings.authenticates_since <= cluster_.version;
}

NoteCall ApiCalls::Routed(NoteCall call) {
  call.address = cluster_.AnyAddress();
  const Transport last =
      service::IsRpc(call.method) ? Transport::kWebSocket : Transport::kGroupBytes;
  call.transport = static_cast<Transport>(
      dice_.Between(call.metadata.empty() && !call.is_cut ? 0 : 1, static_cast<int>(last)));
  return call;
}

Reply ApiCalls::Execute(const NoteCall& call, const std::string& principal) {
  const Note& note = call.note;
  if (call.method == kRevoke.name) revoked_.insert(note.text());
  if (call.method == kRevoke.name || call.method == kMail.name) return {{note}};
  Book& book = books_[note.book()];
  if (call.method == kAppend.name) {
    if (note.error() != 0)
      return {{}, {static_cast<absl::StatusCode>(note.error()), "as \"asked\""}};
    book.notes[++book.head] = principal + ":" + note.text();
    return {{MakeNote(note.book(), book.head, book.notes[book.head])}};
  }
  CHECK(call.is_query() || call.method == kStrike.name) << "the model lacks " << call.method;
  Reply reply;
  for (const auto& [cursor, text] : book.notes) {
    if (cursor > note.cursor() && (call.is_stream() || reply.notes.empty()))
      reply.notes.push_back(MakeNote(note.book(), cursor, text));
  }
  if (reply.notes.empty() && !call.is_stream()) return {{}, absl::NotFoundError("no note")};
  if (call.method == kStrike.name) book.notes.erase(reply.notes[0].cursor());
  return reply;
}

Reply ApiCalls::Expect(const NoteCall& call) {
  const std::string& token = call.token;
  if (token == "banned" || (token == "reader" && !call.is_query()))
    return {{}, absl::PermissionDeniedError("")};
  if (token == "crash" || (authenticates() && (token == "odd" || token == "long")))
    return {{}, absl::InternalError("")};
  if (authenticates() && (token.empty() || revoked_.contains(token)))
    return {{}, absl::UnauthenticatedError("")};
  const std::string principal = authenticates() ? token.substr(0, 3) : "";
  if (call.key.empty()) return Execute(call, principal);
  // A key from before the service had authentication is everybody's.
  for (const std::string& owner : {std::string(), principal}) {
    if (remembered_.contains({owner, call.key})) return remembered_.at({owner, call.key});
  }
  keyed_.push_back(call);
  return remembered_[{principal, call.key}] = Execute(call, principal);
}

Reply ApiCalls::Send(Fiber& fiber, const NoteCall& call) {
  cluster_.Pace(fiber);
  return SendCall(fiber, cluster_.environment(), call);
}

absl::Status ApiCalls::Compare(const NoteCall& call, const Reply& reply, const Reply& expected) {
  const absl::string_view message = reply.status.message();
  return Require(reply.ToString() == expected.ToString() &&
                     absl::StrContains(message, expected.status.message()) &&
                     !absl::StrContains(message, "secret"),
                 absl::StrCat("wrong reply: ", std::string(call.method), " by '", call.token,
                              "' over transport ", static_cast<int>(call.transport), " gave ",
                              reply.ToString(), " ", message, "; expected ", expected.ToString()));
}

absl::Status ApiCalls::Check(Fiber& fiber, const NoteCall& call) {
  const Reply reply = Send(fiber, call);
  return Compare(call, reply, Expect(call));
}

absl::Status ApiCalls::CallAnyRpc(Fiber& fiber) {
  const std::string& method =
      dice_.From(service::Handlers(cluster_.notebook).all(service::Handlers::Kind::kMethod)).first;
  NoteCall call = Routed({service::IsRpc(method) ? method : kAppend.name});
  call.note.set_book(AnyBook());
  call.note.set_cursor(dice_.Below(books_[call.note.book()].head + 1));
  call.note.set_text(dice_.Pick<std::string>({"eve", "ä \"\n", std::string(150, 'x')}));
  if (call.method == kAppend.name && dice_.OneIn(3)) call.note.set_error(dice_.Between(1u, 16u));
  if (call.method == kNext.name || call.method == kStrike.name)
    call.note.set_wait_ms(dice_.Pick({0u, 100u}));
  call.token = dice_.OneIn(3)
                   ? dice_.Pick({"", "banned", "reader", "reader", "crash", "odd", "long", "eve"})
                   : dice_.Pick({"ann", "bob"});
  if (!call.is_query() && dice_.OneIn(2)) call.key = Unique("key-");
  const MonoTime earliest = fiber.now() + Milliseconds(call.note.wait_ms());
  // Copies of a keyed call race at other nodes.
  std::vector<NoteCall> copies = {call};
  if (!call.key.empty() && dice_.OneIn(2)) copies.push_back(Routed(call));
  const Reply expected = Expect(call);
  if (call.token == "eve" && call.method == kRevoke.name) copies.resize(1);
  absl::Status verdict;
  fiber::RunInParallel(fiber, "client.copy", copies.size(), [&](Fiber& own, size_t i) {
    verdict.Update(Compare(copies[i], Send(own, copies[i]), expected));
  });
  RETURN_IF_ERROR(verdict);
  return Require(!absl::IsNotFound(expected.status) ||
                     (fiber.now() >= earliest && fiber.now() < earliest + Seconds(3)),
                 "a call has waited for the wrong time");
}

absl::Status ApiCalls::RepeatCommand(Fiber& fiber) {
  if (keyed_.empty()) return CallAnyRpc(fiber);
  NoteCall call = Routed(dice_.From(keyed_));
  if (dice_.OneIn(2)) call.token = dice_.Pick({"ann2", "bob2"});
  return Check(fiber, call);
}

absl::Status ApiCalls::WaitForNote(Fiber& fiber) {
  constexpr uint32_t kWaitMs = 5000;
  std::vector<NoteCall> waits;
  for (const char* book : {"a", "b", "c"}) {
    if (dice_.OneIn(2)) continue;
    NoteCall& call = waits.emplace_back(Routed({dice_.Pick({kNext.name, kStrike.name})}));
    // Some wait for the second note, so the first one wakes them in vain.
    call.note = MakeNote(book, books_[book].head + dice_.Below(2));
    call.note.set_wait_ms(kWaitMs);
    if (!call.is_query() && dice_.OneIn(2)) call.key = Unique("key-");
  }
  const MonoTime timeout = fiber.now() + Milliseconds(kWaitMs);
  std::vector<Reply> replies(waits.size());
  absl::Status verdict;
  fiber::RunInParallel(fiber, "client.wait", 2 * waits.size(), [&](Fiber& own, size_t i) {
    const NoteCall& call = waits[i / 2];
    if (i % 2 == 0) replies[i / 2] = Send(own, call);
    while (i % 2 == 1 && books_[call.note.book()].head <= call.note.cursor()) {
      own.SleepFor(Milliseconds(dice_.Pick({0, 20, 150})));
      verdict.Update(
          Check(own, Routed({kAppend.name, MakeNote(call.note.book(), 0, std::string(80, 'w'))})));
    }
  });
  for (size_t i = 0; i < waits.size(); ++i)
    verdict.Update(Compare(waits[i], replies[i], Expect(waits[i])));
  RETURN_IF_ERROR(verdict);
  return Require(fiber.now() < timeout, "a waiting call was not woken");
}

absl::Status ApiCalls::FollowBook(Fiber& fiber) {
  const std::string book = AnyBook();
  const auto append = [&](Fiber& own, const char* text) {
    return Check(own, Routed({kAppend.name, MakeNote(book, 0, text)}));
  };
  RETURN_IF_ERROR(append(fiber, "first"));
  NoteCall call =
      Routed({kFollow.name, MakeNote(book, dice_.Below(books_[book].head + 1)), Unique("sub-")});
  call.note.set_wait_ms(dice_.Pick({200u, 60'000u}));
  // lockstep::Client polls, and one poll is authenticated once.
  const bool is_revoked = authenticates() && call.transport != Transport::kClient && dice_.OneIn(2);
  call.may_fail_late = is_revoked;
  Reply reply;
  Reply expected;
  absl::Status verdict;
  fiber::RunInParallel(fiber, "client.follow", 2, [&](Fiber& own, size_t i) {
    if (i == 0) {
      reply = Send(own, call);
      return;
    }
    for (uint64_t left = dice_.Below(3); left > 0; --left) verdict.Update(append(own, "more"));
    own.SleepFor(Milliseconds(is_revoked ? 300 : 100));
    expected = Expect(call);
    if (is_revoked) verdict.Update(Check(own, Routed({kRevoke.name, MakeNote("", 0, call.token)})));
    // A round that was authenticated before the revocation may still read.
    if (is_revoked) own.SleepFor(Milliseconds(500));
    verdict.Update(append(own, "last."));
  });
  RETURN_IF_ERROR(verdict);
  cluster_.stage.Count({"service.stream_followed"});
  if (!is_revoked) return Compare(call, reply, Expect(call));
  // The revocation may overtake earlier notes.
  expected.notes.resize(std::min(expected.notes.size(), reply.notes.size()));
  return Compare(call, reply, {expected.notes, absl::UnauthenticatedError("")});
}

absl::Status ApiCalls::StallSubscriber(Fiber& fiber) {
  const NoteCall call{kFollow.name, MakeNote("stalled", 0, "exempt")};
  for (int left = 8; left > 0; --left)
    RETURN_IF_ERROR(Check(fiber, Routed({kAppend.name, call.note})));
  edge::Metadata metadata;
  metadata.Add("authorization", "Bearer ann");
  const std::string address = cluster_.AnyAddress();
  edge::GrpcChannel channel(fiber.scheduler(), cluster_.environment().network, address,
                            {.limits = {.stream_window_bytes = dice_.Pick({16, 48})}});
  ASSIGN_OR_RETURN(const auto stream, channel.OpenStream(fiber, "/" + std::string(call.method),
                                                         {kNoDeadline, &metadata}));
  stream->Write(fiber, call.note.SerializeAsString());
  stream->EndWrites();
  // The member looks for progress every 30 s.
  const bool is_dropped = dice_.OneIn(2);
  fiber.SleepFor(Seconds(is_dropped ? 61 : 29));
  Reply reply;
  for (std::string bytes; stream->Read(fiber, &bytes);)
    reply.notes.push_back(Codec<Note>::Decode(bytes).value());
  reply.status = {static_cast<absl::StatusCode>(stream->status().code), stream->status().message};
  Reply expected = Expect(call);
  if (is_dropped) {
    expected.notes.resize(reply.notes.size());
    expected.status = absl::ResourceExhaustedError("resume with the last cursor");
  }
  return Compare(call, reply, expected);
}

absl::Status ApiCalls::SendMalformed(Fiber& fiber) {
  const std::string address = cluster_.AnyAddress();
  const std::string method = dice_.From(cluster_.registered);
  const bool is_rpc = method.starts_with("/samples.");
  const bool takes_bytes = method.starts_with(edge::kGroupPropose) || method == edge::kGroupQuery;
  // The framework's methods without parameters ignore their request.
  constexpr std::array kWithoutRequest = {"/Status",      "/MemberList",    "/Diagnose",
                                          "/AcceptClock", "/ReleaseOutbox", "/Routes",
                                          "/Backup"};
  // As in grpc-go.
  const auto malformed = method.starts_with("/grpc.health.") ? absl::StatusCode::kInternal
                                                             : absl::StatusCode::kInvalidArgument;
  if (std::ranges::none_of(kWithoutRequest,
                           [&](const char* name) { return method.ends_with(name); })) {
    RETURN_IF_ERROR(cluster_.HasCode("answer to garbage at " + method,
                                     cluster_.Call(fiber, address, method, "\xff").status(),
                                     takes_bytes ? absl::StatusCode::kUnimplemented : malformed));
  }
  edge::HttpRequest request{dice_.Pick({"POST", "POST", "PUT"}),
                            method,
                            {},
                            dice_.Pick({"{", R"({"cursor":"x"})", R"({"other":1})", "{}"})};
  request.headers.Add("Authorization", "Bearer ann");
  if (request.body == "{}") request.headers.Add("Grpc-Timeout", "soon");
  ASSIGN_OR_RETURN(const edge::HttpResponse response, cluster_.Http(fiber, address, request));
  RETURN_IF_ERROR(cluster_.Same("HTTP status at " + method, response.status,
                                request.method == "PUT" ? 405 : (is_rpc ? 400 : 501)));
  const auto [bytes, code] = dice_.Pick<std::pair<std::string, absl::StatusCode>>(
      {{service::WithPrincipal("bob", kAppend().bytes), absl::StatusCode::kInvalidArgument},
       {kAppend().bytes + "\xff", absl::StatusCode::kInvalidArgument},
       {kRevoke().bytes + "\xff", absl::StatusCode::kInvalidArgument},
       {kNext().bytes, absl::StatusCode::kUnimplemented},
       {internal::EncodeRequest(service::kResumeCommand, ""), absl::StatusCode::kUnimplemented}});
  return cluster_.HasCode("answer to a bad command",
                          cluster_.Call(fiber, address, edge::kGroupPropose, bytes).status(), code);
}

absl::Status ApiCalls::MeetFaultyHandler(Fiber& fiber) {
  RETURN_IF_ERROR(Check(fiber, Routed({kAppend.name, MakeNote("a", 0)})));
  const std::string fault = dice_.Pick({"same cursor", "no JSON", "no index"});
  const std::string_view method =
      fault == "same cursor" ? kFollow.name : dice_.Pick({kFollow.name, kNext.name, kStrike.name});
  const NoteCall call = Routed({method, MakeNote("a", 0, fault)});
  // A command's response is stored, and its retry may come as JSON.
  if (fault == "no JSON" && call.is_query() && call.transport < Transport::kJson)
    return Check(fiber, call);
  Reply expected{{}, absl::InternalError("")};
  if (fault == "same cursor") expected.notes = {MakeNote("a", 0)};
  if (cluster_.size > 1 || method == kFollow.name || fault != "no index")
    return Compare(call, Send(fiber, call), expected);
  const auto count_failures = [&]() -> absl::StatusOr<uint64_t> {
    ASSIGN_OR_RETURN(const edge::HttpResponse page,
                     cluster_.Http(fiber, call.address, {"GET", "/metrics", {}, ""}));
    const std::string series = "\nlockstep_failed_requests_total ";
    const size_t at = page.body.find(series);
    RETURN_IF_ERROR(Require(at != std::string::npos, "failed requests are not counted"));
    return std::stoull(page.body.substr(at + series.size(), 20));
  };
  ASSIGN_OR_RETURN(const uint64_t before, count_failures());
  RETURN_IF_ERROR(Compare(call, Send(fiber, call), expected));
  ASSIGN_OR_RETURN(const uint64_t after, count_failures());
  return Require(after > before, "a handler's fault is not counted as a failed request");
}

absl::Status ApiCalls::Reflect(Fiber& fiber) {
  const google::protobuf::FileDescriptor& file = *Note::descriptor()->file();
  const std::string symbol(
      file.service(0)->method(dice_.Between(0, file.service(0)->method_count() - 1))->full_name());
  // A field of the request, its value, and a part of the response.
  const auto [field, value, part] = dice_.Pick<std::tuple<int, std::string, std::string>>(
      {{3, std::string(file.name()), "type_url"},
       {4, symbol, "wait_ms"},
       {4, "google.protobuf.FileDescriptorSet", "no such"},
       {5, "", "not listed"},
       {7, "", "\x32\x14\x0a\x12\x0a\x10samples.Notebook"},
       {4, std::string(4094, 'x'), "INVALID_ARGUMENT"}});
  std::string request(1, static_cast<char>(field << 3 | 2));
  internal::AppendSized(value, request);
  const std::string method = absl::StrCat("/grpc.reflection.", dice_.Pick({"v1", "v1alpha"}),
                                          ".ServerReflection/ServerReflectionInfo");
  cluster_.Pace(fiber);
  return Require(
      absl::StrContains(Shown(cluster_.Call(fiber, cluster_.AnyAddress(), method, request)), part),
      "wrong reflection: it lacks " + part);
}

absl::Status ApiCalls::SendInvalidCall(Fiber& fiber) {
  NoteCall call = Routed(dice_.Pick<NoteCall>(
      {{.method = kFollow.name, .is_cut = true},
       {.method = kAppend.name, .is_cut = true},
       {.method = kNext.name, .metadata = {{"max-staleness-ms", "0"}}},
       {.method = kAppend.name, .key = "key", .metadata = {{edge::kSequenceHeader, "-1"}}},
       {.method = kAppend.name, .metadata = {{service::kMemberHeader, "9"}}}}));
  const bool is_misdirected = !call.is_cut && call.metadata[0].first == service::kMemberHeader;
  if (is_misdirected) call.transport = Transport::kGroupBytes;
  return Compare(
      call, Send(fiber, call),
      {{}, is_misdirected ? absl::UnavailableError("") : absl::InvalidArgumentError("")});
}

// A page on the member's own host sends no Origin. The stream is quiet, and starts at once.
absl::Status ApiCalls::ListenFromOwnPage(Fiber& fiber) {
  const std::string host = dice_.Pick({"n1", "10.0.0.1:2379", "rebound.example"});
  const bool allows_all = std::ranges::count(limits_.origins, "*") > 0;
  int status = host == "rebound.example" && !allows_all ? 403 : 200;
  if (!limits_.hosts.empty() && limits_.hosts[0] != "*" && host != "n1") status = 421;
  cluster_.Pace(fiber);
  ASSIGN_OR_RETURN(const auto stream,
                   cluster_.environment().network.Dial(fiber, cluster_.AnyAddress(), kNoDeadline));
  RETURN_IF_ERROR(stream->Write(
      fiber, absl::StrCat("GET /samples.Notebook/Follow?access_token=ann&request=",
                          edge::PercentEncoded(R"({"book":"quiet","wait_ms":60000})"),
                          " HTTP/1.1\r\nHost: ", host, "\r\nAccept: text/event-stream\r\n\r\n")));
  stream->SetReadDeadline(fiber.now() + kApiTimeout);
  return cluster_.Same("answer to a listener", ReadUntil(fiber, *stream, "\r\n\r\n").substr(0, 12),
                       absl::StrCat("HTTP/1.1 ", status));
}

absl::Status ApiCalls::SendFromPage(Fiber& fiber) {
  const std::string origin = dice_.Pick({"http://page", "http://other"});
  const std::string host = dice_.Pick({"n1", "n1", "unlisted"});
  const std::string verb = dice_.Pick({"POST", "OPTIONS"});
  const auto lists = [](const auto& names, const std::string& name) {
    return !names.empty() && (names[0] == "*" || names[0] == name);
  };
  if (dice_.OneIn(3)) return ListenFromOwnPage(fiber);
  int status = verb == "POST" ? 404 : 200;
  if (!lists(limits_.origins, origin)) status = 403;
  if (!limits_.hosts.empty() && !lists(limits_.hosts, host)) status = 421;
  cluster_.Pace(fiber);
  ASSIGN_OR_RETURN(const auto stream,
                   cluster_.environment().network.Dial(fiber, cluster_.AnyAddress(), kNoDeadline));
  RETURN_IF_ERROR(stream->Write(
      fiber, absl::StrCat(verb, " /samples.Notebook/Next HTTP/1.1\r\nHost: ", host, "\r\nOrigin: ",
                          origin, "\r\nAuthorization: Bearer ann\r\nContent-Length: 4\r\n\r\n",
                          dice_.Pick({"null", "    ", "{} x"}))));
  const std::string head = ReadUntil(fiber, *stream, "\r\n\r\n");
  RETURN_IF_ERROR(
      cluster_.Same("answer to a page", head.substr(0, 12), absl::StrCat("HTTP/1.1 ", status)));
  return cluster_.Same("CORS header", absl::StrContains(head, "Access-Control-Allow-Origin"),
                       status == 200 || status == 404);
}

absl::Status ApiCalls::ExceedSize(Fiber& fiber) {
  const bool is_limited = limits_.request_bytes > 0;
  const NoteCall call = Routed(
      {dice_.Pick({kNext.name, kStrike.name, kFollow.name}),
       MakeNote("a", 0,
                std::string(is_limited ? static_cast<size_t>(limits_.request_bytes) : 9000, 'x'))});
  if (!is_limited) return Check(fiber, call);
  return Compare(call, Send(fiber, call), {{}, absl::InvalidArgumentError("--max-request-bytes")});
}

absl::Status ApiCalls::ExceedRate(Fiber& fiber) {
  if (limits_.user_rate <= 0) return CallAnyRpc(fiber);
  NoteCall call = Routed({kNext.name});
  edge::Metadata metadata;
  metadata.Add("authorization", Unique("Bearer greedy-"));
  edge::GrpcChannel channel(fiber.scheduler(), cluster_.environment().network, call.address);
  const MonoTime start = fiber.now();
  int64_t served = 0;
  fiber::RunInParallel(
      fiber, "client.burst", static_cast<size_t>(2 * limits_.user_rate), [&](Fiber& own, size_t) {
        if (channel.Call(own, edge::kGroupQuery, kNext().bytes, {start + kApiTimeout, &metadata})
                .ok())
          ++served;
      });
  RETURN_IF_ERROR(
      Require(served >= limits_.user_rate &&
                  served <= (fiber.now() - start + Seconds(1)) * limits_.user_rate / Seconds(1) + 1,
              absl::StrCat("wrong rate limit: ", served, " calls were served")));
  // No limit locks out monitors or the operator.
  const char* const method =
      dice_.Pick<const char*>({"/grpc.health.v1.Health/Check", replica::kStatusMethod,
                               replica::kMemberListMethod, replica::kInspectMethod});
  for (int left = 3; left > 0; --left)
    RETURN_IF_ERROR(
        ResponseOf(channel.Call(fiber, method, "", {start + kApiTimeout, &metadata})).status());
  return Check(fiber, call);
}

absl::Status ApiCalls::ExceedQuota(Fiber& fiber) {
  if (limits_.quota_bytes <= 0 || std::exchange(has_filled_quota_, true)) return CallAnyRpc(fiber);
  constexpr int64_t kTextBytes = 4000;
  NoteCall call{.method = kAppend.name, .address = cluster_.AnyAddress()};
  int64_t stored = 0;
  for (;; stored += kTextBytes) {
    RETURN_IF_ERROR(Require(stored < 3 * limits_.quota_bytes, "the quota is not enforced"));
    // The quota also goes by the size of compressed files.
    std::string text(kTextBytes, ' ');
    for (char& letter : text) letter = dice_.Between('^', '~');
    call.note = MakeNote("large", 0, text);
    call.key = Unique("key-");
    const Reply reply = Send(fiber, call);
    if (absl::IsResourceExhausted(reply.status)) break;
    RETURN_IF_ERROR(Compare(call, reply, Expect(call)));
  }
  RETURN_IF_ERROR(Require(stored > limits_.quota_bytes / 2, "the quota refuses too early"));
  RETURN_IF_ERROR(Check(fiber, Routed(keyed_.back())));
  std::erase_if(keyed_, [](const NoteCall& one) { return one.note.book() == "large"; });
  call.key.clear();
  call.note.set_text("exempt");
  RETURN_IF_ERROR(Check(fiber, call));
  if (cluster_.size == 1) {
    call.note.set_text("crash");
    RETURN_IF_ERROR(Compare(call, Send(fiber, call), {{}, absl::InternalError("")}));
    RETURN_IF_ERROR(cluster_.AwaitDoctor(fiber, "quota", true));
  }
  while (!books_["large"].notes.empty())
    RETURN_IF_ERROR(Check(fiber, Routed({kStrike.name, MakeNote("large", 0)})));
  return Check(fiber, Routed({kAppend.name, MakeNote("large", 0)}));
}

absl::Status ApiCalls::ReadAuditLog(Fiber& fiber) {
  if (!limits_.audit_log) return CallAnyRpc(fiber);
  ApiCluster::Member& member = dice_.From(cluster_.members);
  NoteCall call = Routed({dice_.Pick({kNext.name, kStrike.name}), MakeNote("none", 0),
                          dice_.Pick({"ann", "ann", "banned"})});
  call.address = member.address();
  uint64_t offset = 0;
  std::string added;
  const auto read = [&](Fiber& own, runtime::Environment& there) -> absl::Status {
    own.SleepFor(Milliseconds(100));
    const auto file = there.disk.Open(own, access::kAuditLogFile, runtime::OpenMode::kRead);
    if (!file.ok()) return absl::OkStatus();
    ASSIGN_OR_RETURN(const uint64_t size, (*file)->Size(own));
    added.resize(size - std::min(size, offset));
    return (*file)->Read(own, std::exchange(offset, size), absl::MakeSpan(added)).status();
  };
  RETURN_IF_ERROR(cluster_.RunAt(fiber, member.host, read));
  RETURN_IF_ERROR(Check(fiber, call));
  RETURN_IF_ERROR(cluster_.RunAt(fiber, member.host, read));
  const bool is_refused = call.token == "banned";
  if (call.is_query() && !is_refused) return cluster_.Same("audit of a query", added, "");
  return Require(absl::StrContains(added, std::string(call.method)) &&
                     absl::StrContains(added, "token/") &&
                     absl::StrContains(added, is_refused ? "not allowed" : "no note"),
                 "wrong audit log: " + added);
}

}  // namespace lockstep::services
