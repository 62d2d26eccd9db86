#include "workloads/services/api_operator.h"

#include <boost/json.hpp>

#include "absl/strings/match.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "framework/calls/routes.h"
#include "framework/fiber/parallel.h"
#include "framework/node/admin_service.h"
#include "framework/node/peers/node_methods.h"
#include "framework/placement/messages.h"
#include "framework/service/channels.h"
#include "framework/service/service_format.h"
#include "sim/cluster/exemptions.h"

namespace lockstep::services {
namespace {

using Subject = service::Inspection::Subject;

std::string HeaderIn(const std::string& head, const std::string& name) {
  const size_t line = head.find("\n" + name + ": ");
  if (line == std::string::npos) return "";
  const size_t begin = line + name.size() + 3;
  return head.substr(begin, head.find('\r', begin) - begin);
}

}  // namespace

bool ApiOperator::Mail::succeeds() const {
  return flaw == Flaw::kNone && (status < 300 || (fetches && (status == 300 || status == 499)));
}

ApiOperator::ApiOperator(ApiCluster& cluster, ApiCalls& calls) : cluster_(cluster), calls_(calls) {
  cluster.deliver = std::bind_front(&ApiOperator::Deliver, this);
  cluster.stage.world().draws().FixLimit("outbox.deliveries", deliveries_max_);
  const auto serve = [this](Fiber& fiber, runtime::Environment& environment) -> absl::Status {
    ASSIGN_OR_RETURN(const auto listener, environment.network.Listen("receiver:80"));
    for (fiber::Scope requests(fiber.scheduler());;) {
      ASSIGN_OR_RETURN(const std::shared_ptr<runtime::Stream> stream, listener->Accept(fiber));
      requests.Spawn("receiver", [this, stream](Fiber& own) { Receive(own, *stream); });
    }
  };
  cluster.stage.Boot(cluster.stage.AddHost({NodeId(102), "receiver"}), serve);
}

uint32_t ApiOperator::SlotOf(const std::string& book) const {
  return service::SlotOf(book, cluster_.settings.slots.count);
}

absl::StatusOr<std::string> ApiOperator::Deliver(Delivery& delivery, uint64_t serial) {
  using enum Mail::Flaw;
  Mail& mail = mail_.at(serial);
  if (cluster_.stage.world().now() < mail.not_before)
    cluster_.stage.Fail("a timer has fired early");
  if (delivery.slot != mail.slot) cluster_.stage.Fail("an inbox message is in the wrong slot");
  if (mail.flaw == kException) return std::string().substr(serial);
  if (mail.flaw == kLargeAnswer) return std::string((1 << 20) + 1, 'x');
  const std::string sender = absl::StrCat(delivery.key, "/", delivery.fencing_token, "/",
                                          mail.slot > 0 ? absl::StrCat(mail.slot) : "");
  Delivery::PostOptions options{.headers = {{"Serial", absl::StrCat(serial)}, {"Sender", sender}}};
  if (mail.flaw == kHeader)
    options.headers.emplace_back(std::array{"", "a:b", "a\nb"}[serial % 3], "x");
  std::string url = mail.flaw == kTls ? "https://receiver:80/" : "http://receiver/";
  if (mail.flaw == kUrl) url += " ";
  const char* const method =
      mail.flaw == kMethod ? std::array{"", "put", "HEAD", "CONNECT"}[serial % 4] : "PUT";
  absl::StatusOr<std::string> answer = "posted";
  if (mail.fetches || mail.flaw == kMethod) {
    const auto response = delivery.Fetch(method, url, "", options);
    answer = response.ok()
                 ? absl::StatusOr<std::string>(absl::StrCat(response->status, response->body))
                 : response.status();
  } else if (const absl::Status posted = delivery.Post(url, "", options); !posted.ok()) {
    answer = posted;
  }
  if (absl::IsInvalidArgument(answer.status()) != (mail.flaw != kNone))
    cluster_.stage.Fail("wrong verdict on an outside request: " + Shown(answer));
  if (!mail.attempts.emplace(delivery.fencing_token, delivery.failures).second)
    cluster_.stage.Fail("one leader has repeated an attempt");
  return answer;
}

void ApiOperator::Receive(Fiber& fiber, runtime::Stream& stream) {
  const std::string head = ReadUntil(fiber, stream, "\r\n\r\n");
  if (!head.ends_with("\r\n\r\n")) return;
  const uint64_t serial = std::stoull(HeaderIn(head, "Serial"));
  const std::string leader =
      HeaderIn(head, "Lockstep-Fencing-Token") + "/" + HeaderIn(head, "Lockstep-Slot");
  const std::string message = HeaderIn(head, "Lockstep-Message");
  const std::string key = HeaderIn(head, "Idempotency-Key");
  if (HeaderIn(head, "Sender") != (message.empty() ? key : message) + "/" + leader ||
      (!message.empty() && !(key.starts_with(message + "-") && key.ends_with("-1"))))
    cluster_.stage.Fail("wrong headers of a delivery: " + head);
  if (++in_flight_[leader] > deliveries_max_) cluster_.stage.Fail("too many requests to one URL");
  fiber.SleepFor(Milliseconds(serial % 5 == 2 && mail_.at(serial).succeeds() ? 600 : 20));
  --in_flight_[leader];
  stream
      .Write(fiber, absl::StrCat("HTTP/1.1 ", mail_.at(serial).status,
                                 " Status\r\nContent-Length: 4\r\n\r\nbody"))
      .IgnoreError();
}

absl::StatusOr<std::vector<std::string>> ApiOperator::List(Fiber& fiber,
                                                           service::Inspection asked) {
  const bool has_pages = asked.subject > Subject::kTables && asked.subject < Subject::kSlots;
  asked.limit = has_pages ? dice_.Pick({0u, 0u, 1u, 3u}) : 0;
  std::vector<std::string> items;
  do {
    ASSIGN_OR_RETURN(const std::string bytes,
                     cluster_.Call(fiber, cluster_.AnyAddress(), replica::kInspectMethod,
                                   service::Encoded(asked)));
    const auto page = service::Decoded<service::InspectionPage>(bytes);
    if (asked.limit > 0 && page.items.size() > asked.limit)
      cluster_.stage.Fail("a page is too long");
    items.insert(items.end(), page.items.begin(), page.items.end());
    asked.token = page.next_token;
  } while (!asked.token.empty());
  return items;
}

absl::Status ApiOperator::CheckRows(Fiber& fiber, const service::Inspection& asked,
                                    const std::multimap<uint32_t, std::string>& by_slot) {
  std::string expected;
  for (const auto& [slot, members] : by_slot)
    absl::StrAppend(&expected, "{", slot > 0 ? absl::StrCat(R"("slot":)", slot, ",") : "", members,
                    "}");
  ASSIGN_OR_RETURN(const auto items, List(fiber, asked));
  return cluster_.Same("rows of " + asked.name, absl::StrJoin(items, ""), expected);
}

absl::Status ApiOperator::AwaitMetric(Fiber& fiber, const std::string& series, size_t expected) {
  return ApiCluster::Await(fiber, [&]() -> absl::Status {
    std::optional<size_t> sum;
    for (const ApiCluster::Member& member : cluster_.members) {
      ASSIGN_OR_RETURN(const edge::HttpResponse page,
                       cluster_.Http(fiber, member.address(), {"GET", "/metrics", {}, ""}));
      for (const absl::string_view line : absl::StrSplit(page.body, '\n')) {
        if (absl::StartsWith(line, series))
          sum = sum.value_or(0) + std::stoull(std::string(line.substr(line.rfind(' '))));
      }
    }
    return cluster_.Same(series, sum ? absl::StrCat(*sum) : "none", expected);
  });
}

absl::Status ApiOperator::ListRows(Fiber& fiber) {
  const std::string book = calls_.AnyBook();
  RETURN_IF_ERROR(calls_.Check(fiber, calls_.Routed({kAppend.name, MakeNote(book, 0)})));
  service::Inspection asked{Subject::kRows, "heads"};
  if (dice_.OneIn(3)) asked.key = {book};
  std::multimap<uint32_t, std::string> rows;
  size_t notes = 0;
  size_t appended = 0;
  for (const auto& [name, one] : calls_.books()) {
    notes += one.notes.size();
    appended += one.head;
    if (one.head > 0 && (asked.key.empty() || name == book))
      rows.emplace(SlotOf(name), absl::StrCat(R"("key":")", name, R"(","value":)", one.head));
  }
  RETURN_IF_ERROR(CheckRows(fiber, asked, rows));
  ASSIGN_OR_RETURN(const auto tables, List(fiber, {}));
  RETURN_IF_ERROR(cluster_.Same(
      "list of tables",
      std::ranges::count(tables, R"({"table":"heads","key":"std::string","value":"uint64_t"})"),
      1));
  // A leader that is replaced does not count its last commands, and only a lone one never is.
  if (cluster_.size == 1 && dice_.OneIn(2)) return AwaitMetric(fiber, "appended_total", appended);
  return dice_.OneIn(2) ? AwaitMetric(fiber, "notes", notes) : absl::OkStatus();
}

// A client that gets wrong routes is only slower, so no call shows them.
absl::Status ApiOperator::AskRoutes(Fiber& fiber) {
  // Members publish their URLs in the background, and slots may move.
  return ApiCluster::Await(fiber, [&]() -> absl::Status {
    service::Routes expected;
    for (const ApiCluster::Member& member : cluster_.members)
      expected.members.push_back({member.host.id().value(), member.options.client_urls});
    ASSIGN_OR_RETURN(const auto slots, List(fiber, {Subject::kSlots}));
    for (const std::string& item : slots) {
      const std::string name = boost::json::parse(item).at("preferred_leader").as_string().c_str();
      expected.leaders.push_back(std::stoull(name.substr(name.size() - 1)));
    }
    ASSIGN_OR_RETURN(const std::string routes,
                     cluster_.Call(fiber, cluster_.AnyAddress(), service::kRoutesMethod, ""));
    return cluster_.Same("routes", absl::CHexEscape(routes),
                         absl::CHexEscape(service::Encoded(expected)));
  });
}

absl::Status ApiOperator::AskWithFailingCalls(Fiber& fiber) {
  struct Question final {
    const char* method;
    std::string request;
    bool varies = false;
  };
  const auto listing = [](const service::Inspection& asked) { return service::Encoded(asked); };
  const Question question = dice_.Pick<Question>(
      {{replica::kInspectMethod, listing({})},
       {replica::kInspectMethod, listing({Subject::kRows, "heads"})},
       {replica::kInspectMethod, listing({Subject::kSlots}), true},
       {replica::kResolveMessageMethod, service::Encoded(service::Resolution{"9999", true})},
       {replica::kPlaceMethod, service::Encoded(placement::OperatorRequest{}), true},
       {replica::kDiagnoseMethod, dice_.Pick({"", replica::kExamineCluster}), true},
       {replica::kReleaseOutboxMethod, "", true},
       {service::kRoutesMethod, "", true}});
  ApiCluster::Member& member = dice_.From(cluster_.members);
  const auto ask = [&] {
    cluster_.Pace(fiber);
    return cluster_.Call(fiber, member.address(), question.method, question.request);
  };
  const absl::StatusOr<std::string> right = ask();
  for (int64_t good = 0; good < 40; good += dice_.Between<int64_t>(1, 1 + good / 4)) {
    member.good_group_calls = good;
    const absl::StatusOr<std::string> answer = ask();
    const bool has_failed = std::exchange(member.good_group_calls, INT64_MAX) < 0;
    if (!sim::Exempts(has_failed, {"exemption.query_failed"})) break;
    if (absl::IsUnavailable(answer.status()) || absl::IsDeadlineExceeded(answer.status())) continue;
    RETURN_IF_ERROR(Require(
        answer == right || (question.varies && answer.ok()) || absl::IsUnavailable(right.status()),
        absl::StrCat(question.method, " answers ", Shown(answer), " after a failed call, and not ",
                     Shown(right))));
  }
  return absl::OkStatus();
}

absl::Status ApiOperator::LabelMember(Fiber& fiber) {
  // Among several members, a zone would make slots move.
  if (cluster_.settings.slots.count == 0 || cluster_.size > 1) return MakeMistake(fiber);
  const auto ask = [&](const placement::OperatorRequest& request) {
    cluster_.Pace(fiber);
    return cluster_.Call(fiber, cluster_.AnyAddress(), replica::kPlaceMethod,
                         service::Encoded(request));
  };
  const placement::LabelRequest label{"n1", dice_.Pick({"east", "west"})};
  RETURN_IF_ERROR(ApiCluster::Await(fiber, [&] { return ask({.label = label}).status(); }));
  RETURN_IF_ERROR(Require(!ask({.label = {{"nobody", "north"}}}).ok(), "a stranger gets a zone"));
  RETURN_IF_ERROR(cluster_.HasCode("answer to two requests in one",
                                   ask({placement::MoveRequest{1, "n1", "n1"}, label}).status(),
                                   absl::StatusCode::kInvalidArgument));
  return ApiCluster::Await(fiber, [&]() -> absl::Status {
    ASSIGN_OR_RETURN(const std::string bytes, ask({}));
    const auto view = service::Decoded<placement::Explanation>(bytes);
    RETURN_IF_ERROR(cluster_.Same("replication factor", view.replication_factor,
                                  cluster_.settings.slots.replicas));
    return cluster_.Same("zone", view.nodes.empty() ? "" : view.nodes[0].zone, *label.zone);
  });
}

absl::Status ApiOperator::Resolve(Fiber& fiber, const service::Resolution& resolution) {
  return cluster_
      .Call(fiber, cluster_.AnyAddress(), replica::kResolveMessageMethod,
            service::Encoded(resolution))
      .status();
}

absl::Status ApiOperator::MakeMistake(Fiber& fiber) {
  using enum absl::StatusCode;
  const uint32_t slots = cluster_.settings.slots.count;
  const auto [asked, code] = dice_.Pick<std::pair<service::Inspection, absl::StatusCode>>(
      {{{Subject::kRows, "unknown"}, kNotFound},
       {{Subject::kSetTimers, "post"}, kNotFound},
       {{Subject::kMessages, "dispatch"}, kNotFound},
       {{Subject::kSetTimers, "dispatch"}, kOk},
       {{Subject::kMessages, "post"}, kOk},
       {{Subject::kDeadMessages, "hand-over"}, kOk},
       {{Subject::kMessages, "", {}, "0.?"}, kInvalidArgument},
       {{Subject::kMessages, "", {}, "0.x?"}, kInvalidArgument},
       {{Subject::kSetTimers, "", {}, "0.?"}, kInvalidArgument},
       {{Subject::kSetTimers, "", {}, absl::StrCat(slots + 1, ".")}, kInvalidArgument},
       {{static_cast<Subject>(99)}, kInvalidArgument}});
  RETURN_IF_ERROR(cluster_.HasCode("answer to a listing", List(fiber, asked).status(), code));
  const auto [id, refusal] = dice_.Pick<std::pair<std::string, absl::StatusCode>>(
      {{"9999", kNotFound},
       {absl::StrCat(slots, ".9999"), kNotFound},
       {"x", kInvalidArgument},
       {"x.1", kInvalidArgument},
       {absl::StrCat(slots + 1, ".1"), kInvalidArgument}});
  return cluster_.HasCode("answer to a wrong id", Resolve(fiber, {id, dice_.OneIn(2)}), refusal);
}

absl::Status ApiOperator::BreakTimer(Fiber& fiber) {
  if (std::exchange(has_broken_timer_, true)) return MakeMistake(fiber);
  Note note = MakeNote(calls_.AnyBook(), 0);
  note.set_error(1);
  RETURN_IF_ERROR(calls_.Check(fiber, calls_.Routed({kMail.name, note})));
  fiber.SleepFor(Milliseconds(200));
  RETURN_IF_ERROR(cluster_.AwaitDoctor(fiber, "timer_failing", true));
  return AwaitMetric(fiber, "lockstep_service_failing_timers", 1);
}

absl::Status ApiOperator::Upgrade(Fiber& fiber) {
  if (cluster_.version == 2) return ListRows(fiber);
  // Another caller may have repeated the note that stopped an earlier attempt.
  const auto books = calls_.books();
  for (const auto& [name, content] : books) {
    for (const auto& [cursor, text] : content.notes) {
      if (!text.ends_with("bad")) continue;
      RETURN_IF_ERROR(
          calls_.Check(fiber, calls_.Routed({kStrike.name, MakeNote(name, cursor - 1)})));
    }
  }
  const bool stops = dice_.OneIn(2);
  const std::string book = calls_.AnyBook();
  const NoteCall append{kAppend.name, MakeNote(book, 0, stops ? "bad" : "good"), "ann",
                        absl::StrCat("upgrade-", dice_.Bits())};
  RETURN_IF_ERROR(calls_.Check(fiber, calls_.Routed(append)));
  RETURN_IF_ERROR(ApiCluster::Await(fiber, [&] {
    absl::Status agreed;
    for (const ApiCluster::Member& member : cluster_.members) {
      agreed = cluster_
                   .Call(fiber, member.address(), "/lockstep.Group/Agree",
                         absl::StrCat(wire::kProtocolVersion))
                   .status();
      // A trial finds the note if it is in the first batch.
      if (stops && absl::StrContains(agreed.message(), "at the row")) return absl::OkStatus();
      if (!agreed.ok()) continue;
      cluster_.version = 2;
      return absl::OkStatus();
    }
    return agreed;
  }));
  RETURN_IF_ERROR(calls_.Check(fiber, calls_.Routed(append)));
  if (stops && cluster_.version == 2) {
    RETURN_IF_ERROR(cluster_.AwaitDoctor(fiber, "migration_failing", true));
    RETURN_IF_ERROR(AwaitMetric(fiber, "lockstep_service_running_migrations", 1));
  }
  RETURN_IF_ERROR(calls_.Check(
      fiber, calls_.Routed({kStrike.name, MakeNote(book, calls_.books().at(book).head - 1)})));
  if (cluster_.version == 1) return absl::OkStatus();
  if (stops) RETURN_IF_ERROR(Resolve(fiber, {.is_of_migrations = true}));
  return ApiCluster::Await(fiber, [&] { return CheckRows(fiber, {Subject::kMigrations}, {}); });
}

absl::Status ApiOperator::ResolveFailed(Fiber& fiber, size_t count) {
  const uint64_t attempts_max = cluster_.settings.attempts_max;
  const std::string state = attempts_max > 0 ? "dead" : "stuck";
  std::vector<std::string> items;
  // With no limit, they are stuck after six attempts, and then pause for 3.2 s.
  if (attempts_max == 0) fiber.SleepFor(Milliseconds(3200));
  const auto look = [&]() -> absl::Status {
    ASSIGN_OR_RETURN(items,
                     List(fiber, {attempts_max > 0 ? Subject::kDeadMessages : Subject::kMessages}));
    std::map<int64_t, std::string> failed;
    for (const std::string& item : items) {
      const boost::json::value json = boost::json::parse(item);
      if (attempts_max > 0 ? json.at("failures") == attempts_max
                           : json.at("failures").as_int64() >= 6)
        failed[json.at("message").as_int64()] = item;
    }
    RETURN_IF_ERROR(cluster_.Same("number of listed messages", items.size(), count));
    return cluster_.Same("number of failed messages", failed.size(), count);
  };
  RETURN_IF_ERROR(ApiCluster::Await(fiber, look));
  RETURN_IF_ERROR(
      dice_.OneIn(2)
          ? cluster_.AwaitDoctor(fiber, attempts_max > 0 ? "dead_letters" : "outbox_stuck", true)
          : AwaitMetric(fiber, R"(lockstep_service_outbox_messages{outbox="post",state=")" + state,
                        count));
  RETURN_IF_ERROR(
      cluster_.AwaitDoctor(fiber, attempts_max > 0 ? "outbox_stuck" : "dead_letters", false));
  for (const std::string& item : items) {
    const boost::json::value json = boost::json::parse(item);
    Mail& mail = mail_.at(json.at("message").to_number<uint64_t>());
    const service::Resolution resolution{json.at("id").as_string().c_str(),
                                         attempts_max == 0 || dice_.OneIn(2)};
    mail.answer = "CANCELLED";
    if (!resolution.drops) {
      // With the same method, because another would make it another call.
      mail = {.slot = mail.slot, .fetches = mail.fetches};
      mail.answer = mail.fetches ? "OK 200body" : "OK posted";
    }
    // A message cannot be dropped while it is being sent.
    const auto resolve = [&] { return Resolve(fiber, resolution); };
    RETURN_IF_ERROR(attempts_max > 0 ? resolve() : ApiCluster::Await(fiber, resolve));
    cluster_.stage.Count({"service.message_resolved"});
  }
  return absl::OkStatus();
}

absl::Status ApiOperator::SendMail(Fiber& fiber) {
  const bool has_failures = dice_.OneIn(2);
  size_t failing = 0;
  std::vector<NoteCall> batch;
  for (int left = dice_.Between(2, 6); left > 0; --left) {
    Note note = MakeNote(calls_.AnyBook(), mail_.size() + 1);
    note.set_text(calls_.AnyBook());
    note.set_wait_ms(dice_.Pick({0u, 0u, 300u}));
    Mail& mail = mail_[note.cursor()];
    mail = {SlotOf(note.text()), cluster_.stage.world().now() + Milliseconds(note.wait_ms())};
    mail.fetches = dice_.OneIn(2);
    if (has_failures && dice_.OneIn(3)) {
      mail.flaw =
          static_cast<Mail::Flaw>(dice_.Between(1, static_cast<int>(Mail::Flaw::kLargeAnswer)));
    } else if (has_failures) {
      mail.status = dice_.Pick({299, 300, 408, 429, 499, 500});
    }
    mail.answer = mail.fetches ? absl::StrCat("OK ", mail.status, "body") : "OK posted";
    if (!mail.succeeds()) ++failing;
    batch.push_back(calls_.Routed({kMail.name, note}));
  }
  // After a pause, the letters of several slots travel together.
  const bool pauses = cluster_.settings.slots.count > 0 && !dice_.OneIn(3);
  if (pauses) RETURN_IF_ERROR(PauseRelays(fiber, true));
  absl::Status verdict;
  fiber::RunInParallel(fiber, "client.mail", batch.size(),
                       [&](Fiber& own, size_t i) { verdict.Update(calls_.Check(own, batch[i])); });
  RETURN_IF_ERROR(verdict);
  fiber.SleepFor(Milliseconds(400));
  if (pauses) {
    RETURN_IF_ERROR(Require(mail_.at(mail_.size()).attempts.empty(), "a paused relay delivers"));
    RETURN_IF_ERROR(PauseRelays(fiber, false));
  }
  if (failing > 0) RETURN_IF_ERROR(ResolveFailed(fiber, failing));
  std::multimap<uint32_t, std::string> answers;
  for (const auto& [serial, mail] : mail_)
    answers.emplace(mail.slot,
                    absl::StrCat(R"("key":)", serial, R"(,"value":")", mail.answer, "\""));
  RETURN_IF_ERROR(ApiCluster::Await(fiber, [&] {
    return CheckRows(fiber, {Subject::kRows, "answers"}, answers);
  }));
  RETURN_IF_ERROR(CheckRows(fiber, {Subject::kMessages}, {}));
  // An alert needs these series before the first failure, and after the last.
  if (dice_.OneIn(4)) {
    RETURN_IF_ERROR(AwaitMetric(fiber, "lockstep_service_outbox_messages", 0));
    RETURN_IF_ERROR(AwaitMetric(fiber, "lockstep_service_failing_timers", has_broken_timer_));
  }
  return ApiCluster::Await(fiber, [&] { return CheckLettersDeleted(fiber); });
}

absl::Status ApiOperator::PauseRelays(Fiber& fiber, bool pauses) {
  const auto tell = [&](ApiCluster::Member& member) {
    return cluster_.RunAt(fiber, member.host, [&](Fiber& own, runtime::Environment& there) {
      return member.groups->main()
          .client()
          .node_calls()
          .Call(own, there.node, replica::kRelayPauseMethod, pauses ? "1" : "",
                own.now() + kApiTimeout)
          .status();
    });
  };
  for (ApiCluster::Member& member : cluster_.members) RETURN_IF_ERROR(tell(member));
  return absl::OkStatus();
}

absl::Status ApiOperator::MailBetween(Fiber& fiber, const ApiCluster::Member& member, uint32_t from,
                                      uint32_t to) {
  const auto book_in = [&](uint32_t slot) {
    std::string book;
    while (SlotOf(book) != slot) book += 'x';
    return book;
  };
  const uint64_t serial = mail_.size() + 1;
  mail_[serial] = {.slot = to, .answer = "OK posted"};
  const NoteCall call{kMail.name,
                      MakeNote(book_in(from), serial, book_in(to)),
                      "ann",
                      absl::StrCat("mail-", serial),
                      Transport::kClient,
                      member.address()};
  return ApiCluster::Await(fiber,
                           [&] { return SendCall(fiber, cluster_.environment(), call).status; });
}

absl::Status ApiOperator::MailToStoppedSlot(Fiber& fiber, const ApiCluster::Member& sender) {
  RETURN_IF_ERROR(MailBetween(fiber, sender, 2, 1));
  for (const bool is_stuck : {false, true}) {
    fiber.SleepFor(Seconds(8));
    ASSIGN_OR_RETURN(const std::string report,
                     cluster_.Call(fiber, sender.address(), replica::kDiagnoseMethod, ""));
    RETURN_IF_ERROR(cluster_.Same("report of inbox_stuck",
                                  absl::StrContains(report, "1 inbox messages wait for slot 1"),
                                  is_stuck));
  }
  return absl::OkStatus();
}

absl::Status ApiOperator::ReleaseOutbox(Fiber& fiber, const ApiCluster::Member& member) {
  const uint32_t from = dice_.Between(1u, 2u);
  RETURN_IF_ERROR(MailBetween(fiber, member, from, 3 - from));
  const Mail& mail = mail_.at(mail_.size());
  fiber.SleepFor(Seconds(2));
  RETURN_IF_ERROR(Require(mail.attempts.empty(), "a held outbox delivers"));
  RETURN_IF_ERROR(
      cluster_.Call(fiber, member.address(), replica::kReleaseOutboxMethod, "").status());
  return ApiCluster::Await(
      fiber, [&] { return Require(!mail.attempts.empty(), "a restored slot does not deliver"); });
}

absl::Status ApiOperator::MisuseTable(Fiber& fiber) {
  Note note = MakeNote(calls_.AnyBook(), 0);
  RETURN_IF_ERROR(calls_.Check(fiber, calls_.Routed({kAppend.name, note})));
  RETURN_IF_ERROR(cluster_.AwaitDoctor(fiber, "type_mismatch", false));
  note.set_text("wrong type");
  const Reply reply = SendCall(fiber, cluster_.environment(), calls_.Routed({kNext.name, note}));
  RETURN_IF_ERROR(cluster_.Same("reply after a wrong type", reply.ToString(), "INTERNAL"));
  return cluster_.AwaitDoctor(fiber, "type_mismatch", true);
}

absl::Status ApiOperator::CheckLettersDeleted(Fiber& fiber) {
  ApiCluster::Member& member = dice_.From(cluster_.members);
  return cluster_.RunAt(fiber, member.host, [&](Fiber& own, runtime::Environment&) -> absl::Status {
    const MonoTime deadline = own.now() + kApiTimeout;
    RETURN_IF_ERROR(member.groups->ReadMap(own, /*is_linearizable=*/true, deadline));
    uint64_t deleted = 0;
    for (uint32_t slot = 0; slot <= member.groups->slots(); ++slot) {
      ASSIGN_OR_RETURN(const std::string bytes,
                       member.groups->link(slot).Query(own, service::kChannelsQuery, "", deadline));
      for (const service::SentCount& count : service::Decoded<service::ChannelCounts>(bytes).to)
        deleted += count.deleted;
    }
    return cluster_.Same("number of deleted inbox messages", deleted, mail_.size());
  });
}

}  // namespace lockstep::services
