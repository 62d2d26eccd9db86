#include "workloads/kv/lost_answers.h"

#include <algorithm>
#include <cstdint>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "checkers/revision_certificate.h"
#include "framework/base/check.h"
#include "kv/state/capped_write.h"
#include "kv/state/command.h"

namespace lockstep::kv {

void LostAnswers::OnApplied(std::string_view command, std::string_view outcome) {
  const auto kind = static_cast<CommandKind>(command.front());
  if (kind != CommandKind::kPut && kind != CommandKind::kDeleteRange && kind != CommandKind::kTxn) {
    return;
  }
  const auto decoded = DecodeOutcome(outcome);
  if (!decoded.ok() || !decoded->ok()) return;
  TakeWriteCap(command);
  EncodedCall call{absl::StrCat("/etcdserverpb.KV/", NameOf(kind)), std::string(command.substr(1))};
  responses_[std::move(call)].emplace_back(decoded->body);
}

// Equal requests cannot be told apart. The earliest call gets the earliest free revision, which
// satisfies real time whenever any assignment does.
void LostAnswers::AddTo(checkers::KvHistory& history) const {
  std::set<int64_t> authored;
  int64_t newest_revision = 0;
  int64_t end = 0;
  for (const checkers::KvOperation& op : history) {
    end = std::max(end, op.returned.value_or(op.call) + 1);
    if (!op.returned) continue;
    newest_revision = std::max(newest_revision, op.output.revision);
    if (checkers::DidWrite(op.input, op.output)) authored.insert(op.output.revision);
  }
  for (checkers::KvOperation& op : history) {
    if (op.returned) continue;
    const auto applied = responses_.find(EncodeCall(op.input));
    if (applied == responses_.end()) continue;
    for (const std::string& body : applied->second) {
      checkers::KvResponse response;
      CHECK(DecodeResponse(op.input, body, &response)) << "a response that does not parse";
      // No client saw a later revision. Adding one could open a gap, because KeysComparison also
      // writes and its writes are not in the history.
      if (response.revision > newest_revision) break;
      if (!checkers::DidWrite(op.input, response) || !authored.insert(response.revision).second) {
        continue;
      }
      op.output = std::move(response);
      op.returned = end;
      break;
    }
  }
}

std::optional<checkers::Violation> LostAnswers::Check(checkers::KvHistory history) const {
  AddTo(history);
  checkers::RevisionResult result = checkers::CheckRevisions(history);
  if (result.violation || result.open_gaps == 0) return std::move(result.violation);
  return checkers::Violation{
      "revision certificate",
      absl::StrCat(result.open_gaps, " revisions come from no call of a client: ",
                   "a write was applied twice, or although it was refused"),
      ""};
}

}  // namespace lockstep::kv
