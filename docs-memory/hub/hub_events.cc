// Changes as server-sent events. [HTML Living Standard, 9.2]
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "docs-memory/hub/api_queries.h"
#include "docs-memory/hub/hub_request.h"
#include "docs-memory/hub/hub_service.h"
#include "docs-memory/hub/mutants.h"
#include "docs-memory/store/portable.h"
#include "docs-memory/sync/fields.h"
#include "framework/base/status_macros.h"
#include "framework/edge/http/http_streams.h"

namespace lockstep::docs {
namespace {

std::string IdLine(uint64_t epoch, uint64_t sequence) {
  return absl::StrCat("id: ", HexOf(epoch), ".", sequence, "\n");
}

std::string ErrorEvent(const HubReply& reply) {
  return absl::StrCat("event: error\ndata: ", RenderJson(reply.body), "\n\n");
}

// A change as /v1/find would show the document, with `coll` and `deleted`.
std::string PlainChange(const PulledChange& change) {
  std::string bytes;
  Writer writer(bytes);
  writer.AppendString("coll", change.collection);
  writer.Append("id", change.id);
  if (const Head* const winner = change.heads.winner()) {
    AppendVersionFields(change.heads, writer);
    writer.AppendBool("deleted", winner->deleted);
    if (!winner->deleted) writer.Append("doc", {Type::kDocument, FromPortable(winner->document)});
  }
  writer.Finish();
  return ToJson(Document::FromBytes(std::move(bytes)));
}

absl::StatusOr<bool> WantsPlainEvents(const edge::HttpRequest& request) {
  ASSIGN_OR_RETURN(const auto format, request.Parameter("format"));
  if (!format || *format == "plain") return format.has_value();
  return ParseError("format", *format, "is not 'plain'");
}

// One event per change, under the checkpoint that resumes behind it. What the page has looked at
// and not told moves the checkpoint, too. Nothing: a comment. `pull` goes on behind the page.
std::string EventsOf(const HubReply& reply, bool is_plain, PullRequest& pull) {
  const auto page = is_plain ? DecodePullAnswer(reply.body.view()) : PullAnswer();
  size_t index = 0;
  std::string text;
  Fields fields(reply.body.view());
  const uint64_t epoch = fields.Hex("epoch");
  const uint64_t checkpoint = CheckpointOf(fields.String("checkpoint"));
  uint64_t told = pull.since;
  fields.ForEach("changes", [&](ValueRef value) -> absl::Status {
    Fields change(value.bytes);
    told = change.Number("seq");
    const std::string data = is_plain && page.ok()
                                 ? PlainChange(page->changes[index++])
                                 : RenderJson(Document::FromBytes(std::string(value.bytes)));
    // Planted bug M206: whoever resumes misses the rest of the page.
    const bool skips = mutant::Enabled(mutant::kM206EventsResumeTooFar);
    absl::StrAppend(&text, IdLine(epoch, skips ? checkpoint : told),
                    "event: ", change.String("kind"), "\ndata: ", data, "\n\n");
    return change.status();
  });
  // (Whoever begins at 0 passes below the floor on the way.)
  if (pull.since == 0) pull.floor = fields.NumberOr("floor", 0);
  pull.epoch = epoch;
  pull.since = checkpoint;
  if (checkpoint > told) absl::StrAppend(&text, IdLine(epoch, checkpoint), "\n");
  return text.empty() ? edge::kEventHeartbeat : text;
}

}  // namespace

edge::HttpResponse RefuseListener(const HubReply& reply) {
  if (reply.status == 429 || reply.status == 503)
    return edge::PostponedEventStream(RenderJson(reply.body));
  edge::HttpResponse response;
  response.status = reply.status;
  response.headers.Add("Content-Type", kJsonType);
  if (reply.status == 401) response.headers.Add("WWW-Authenticate", "Bearer");
  response.body = RenderJson(reply.body);
  return response;
}

edge::HttpResponse HubService::Stream(Fiber& fiber, const edge::HttpRequest& request) {
  const auto refuse = [&](const HubReply& reply) {
    Count(reply);
    return RefuseListener(reply);
  };
  const auto wrong = VersionOf(request) ? CheckVersion(request) : std::nullopt;
  if (wrong) return refuse(*wrong);
  const auto token = TokenOfHeaderOrQuery(request);
  if (!token.ok()) return refuse(Malformed(token.status()));
  const auto is_plain = WantsPlainEvents(request);
  if (!is_plain.ok()) return refuse(Malformed(is_plain.status()));
  const auto envelope = EnvelopeOfQuery(request);
  if (!envelope.ok()) return refuse(Malformed(envelope.status()));
  auto pull = DecodePullRequest(envelope->view());
  if (!pull.ok()) return refuse(Malformed(pull.status()));
  if (const auto last = request.headers.Find("Last-Event-ID"); last && !last->empty()) {
    const Document since{
        {"tenant", Value(pull->tenant)}, {"ns", Value(pull->space)}, {"since", Value(*last)}};
    const auto resumed = DecodePullRequest(since.view());
    if (!resumed.ok()) return refuse(Malformed(resumed.status()));
    pull->epoch = resumed->epoch;
    pull->since = resumed->since;
  }
  const HubCaller caller = Identify(fiber, *token);
  HubCall call = caller.Call("pull");
  if (const auto too_fast = Throttle(fiber, caller)) return refuse(*too_fast);
  pull->wait_ms = 0;
  call.body = Encode(*pull);
  const HubReply first = AwaitNews(fiber, call, *pull);
  if (first.status != 200) return refuse(caller.Explain(first));
  Count(first);
  edge::HttpResponse response =
      edge::EventStream(edge::kEventRetry + EventsOf(first, *is_plain, *pull));
  pull->wait_ms = edge::kStreamHeartbeat / Milliseconds(1);
  // (A std::function wants copies.)
  response.more = [this, is_plain = *is_plain,
                   state = std::make_shared<PullRequest>(*std::move(pull)),
                   again = std::make_shared<HubCall>(std::move(call)),
                   is_over = std::make_shared<bool>(false)](Fiber& streaming) {
    return Continue(streaming, *state, *again, is_plain, *is_over);
  };
  return response;
}

std::optional<std::string> HubService::Continue(Fiber& fiber, PullRequest& pull, HubCall& call,
                                                bool is_plain, bool& is_over) {
  if (is_over) return std::nullopt;
  call.body = Encode(pull);
  const HubReply reply = AwaitNews(fiber, call, pull);
  Count(reply);
  if (reply.status == 200) return EventsOf(reply, is_plain, pull);
  // (Another node may know more: whoever listens asks there.)
  if (reply.status == 503) return std::nullopt;
  is_over = true;
  return ErrorEvent(reply);
}

}  // namespace lockstep::docs
