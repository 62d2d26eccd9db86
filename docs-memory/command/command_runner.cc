#include "docs-memory/command/command_runner.h"

#include <optional>
#include <string>
#include <utility>

#include "docs-memory/bson/parse.h"
#include "docs-memory/command/failure.h"

namespace lockstep::docs {

Document CommandRunner::Run(std::string_view command) {
  cursors_.EndIdle();
  const auto parsed = ParseDocument(command, kCommandBytesMax);
  if (!parsed.ok()) return FailureReply(parsed.status());
  const auto rule = FindCommand(parsed->view());
  if (!rule.ok()) return FailureReply(rule.status());
  const Fields fields(parsed->view());
  const ValueRef first = *fields.Get((*rule)->name());
  const CommandCall call{std::string(first.is(Type::kString) ? first.string() : ""), fields};
  std::string bytes;
  std::optional<Writer> reply;
  const auto run = [&] {
    bytes.clear();
    return (*rule)->run(context_, call, reply.emplace(bytes));
  };
  // A getMore that fails has ended its cursor.
  const absl::Status status = (*rule)->name() == "getMore" ? run() : context_.store.Retrying(run);
  if (!status.ok()) AppendFailure(status, *reply);
  reply->Append("ok", Value(status.ok() ? 1 : 0));
  reply->Finish();
  return Document::FromBytes(std::move(bytes));
}

}  // namespace lockstep::docs
