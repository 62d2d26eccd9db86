#include "docs-memory/hub/token_list.h"

#include <algorithm>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "docs-memory/bson/parse.h"
#include "docs-memory/hub/hub_keys.h"
#include "docs-memory/hub/hub_request.h"
#include "docs-memory/hub/suspended_tokens.h"
#include "docs-memory/store/record.h"
#include "docs-memory/sync/lists.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

constexpr size_t kTokenIdBytes = 6;
constexpr uint64_t kListedTokensMax = 1000;

// The prefix of the keys of the tokens with the id in that field.
std::string TokenPrefixIn(Fields& fields, const char* name) {
  const std::string id = fields.String(name);
  if (id.size() == 2 * kTokenIdBytes && std::ranges::all_of(id, absl::ascii_isxdigit))
    return TokenKey(absl::HexStringToBytes(id));
  fields.Fail(name, "is not a token's id of 12 hexadecimal digits");
  return "";
}

Document DescribeToken(const std::string& id, const Claims& claims, bool is_suspended) {
  std::string bytes;
  Writer writer(bytes);
  writer.AppendString("id", id);
  const Document encoded = Encode(claims);
  ElementReader reader(encoded.view());
  for (Element field; reader.Next(&field);) writer.Append(field);
  writer.AppendBool("suspended", is_suspended);
  writer.Finish();
  return Document::FromBytes(std::move(bytes));
}

}  // namespace

std::string TokenIdOf(std::string_view token_hash) {
  return absl::BytesToHexString(std::string(token_hash.substr(0, kTokenIdBytes)));
}

absl::StatusOr<HubReply> ListTokens(Fiber& fiber, const machine::StoreView& view,
                                    const Document& request) {
  Fields fields(request.view());
  const std::string tenant = fields.StringOr("tenant", "");
  const std::string space = fields.StringOr("ns", "");
  const uint64_t limit = std::clamp<uint64_t>(fields.NumberOr("limit", 100), 1, kListedTokensMax);
  const std::string all = TokenKey("");
  const std::string after =
      fields.StringOr("after", "").empty() ? "" : TokenPrefixIn(fields, "after");
  if (!fields.status().ok()) return Malformed(fields.status());
  std::vector<Document> tokens;
  Value next;
  const auto row = view.NewIterator(machine::Column::kPrimary);
  for (row->Seek(fiber, after.empty() ? all : KeyAfterPrefix(after));
       row->Valid() && row->key().starts_with(all); row->Next(fiber)) {
    if (IsRowOfJwts(row->key())) continue;
    ASSIGN_OR_RETURN(const Document stored, ParseDocument(row->value()));
    ASSIGN_OR_RETURN(const Claims claims, DecodeClaims(stored.view()));
    if (!tenant.empty() && claims.tenant != tenant) continue;
    if (!space.empty() && !claims.Reaches(space)) continue;
    if (tokens.size() == limit) {
      next = Value(*tokens.back().Find("id"));
      break;
    }
    tokens.push_back(DescribeToken(TokenIdOf(row->key().substr(1)), claims, IsSuspended(stored)));
  }
  RETURN_IF_ERROR(row->status());
  return HubReply{200, Document{{"tokens", EnvelopeArray(tokens)}, {"next", next}}};
}

absl::StatusOr<HubReply> FindTokenHash(Fiber& fiber, const machine::StoreView& view,
                                       const Document& request) {
  Fields fields(request.view());
  const std::string prefix = TokenPrefixIn(fields, "id");
  if (!fields.status().ok()) return Malformed(fields.status());
  std::vector<std::string> hashes;
  const auto row = view.NewIterator(machine::Column::kPrimary);
  for (row->Seek(fiber, prefix); row->Valid() && row->key().starts_with(prefix); row->Next(fiber))
    hashes.emplace_back(row->key().substr(1));
  RETURN_IF_ERROR(row->status());
  if (hashes.empty()) return Fail(404, "E_NOT_FOUND", "there is no token with this id");
  if (hashes.size() > 1)
    return Fail(400, "E_PARSE", "several tokens have this id: name the token itself");
  return HubReply{200, Document{{"hash", Value::Binary(0, hashes[0])}}};
}

}  // namespace lockstep::docs
