// Parses the bodies of /v1/find, /aggregate, /put, /update and /delete (docs/hub-api.md).
#ifndef LOCKSTEP_DOCS_MEMORY_HUB_API_REQUEST_H_
#define LOCKSTEP_DOCS_MEMORY_HUB_API_REQUEST_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "docs-memory/bson/value.h"
#include "docs-memory/hub/token.h"
#include "docs-memory/store/revision.h"

namespace lockstep::docs {

// Limits of one write, and of one page of results. Bytes are those of BSON.
inline constexpr size_t kApiDocumentsMax = 1000;
inline constexpr size_t kApiBytesMax = size_t{4} << 20;

enum class ApiVerb : uint8_t { kFind, kAggregate, kPut, kUpdate, kDelete };
// Of "find", "put", ...; nullopt for other names.
std::optional<ApiVerb> ApiVerbNamed(std::string_view name);
std::string_view NameOf(ApiVerb verb);
inline bool IsWrite(ApiVerb verb) { return verb >= ApiVerb::kPut; }

// How a write treats each of its documents.
struct ApiWriteOptions final {
  // The revision that the document must have. Revision(): it must not exist.
  std::optional<Revision> expect_rev;
  std::vector<Revision> resolves;
  std::optional<int64_t> expires_at_ms;  // 0: never; nullopt: as before
  bool returns_documents = false;
};

// Fields that the verb does not have keep their defaults.
struct ApiRequest final {
  ApiVerb verb = ApiVerb::kFind;
  std::string tenant;
  std::string space;
  std::string collection;
  Document filter;
  size_t limit = 0;  // 0: not given

  Document sort;
  Document projection;
  std::string after;  // the sort key of the previous page's last document
  std::vector<Document> pipeline;

  std::vector<Document> documents;
  Document update;
  std::vector<Document> array_filters;
  bool is_multi = false;
  bool is_upsert = false;
  ApiWriteOptions options;
  std::string request_id;
  std::string fingerprint;  // equal for equal requests; set if there is a request_id
};

// `claims` supplies the default tenant and namespace; access is not checked here. Filters, updates
// and pipelines stay unparsed. E_PARSE, E_COLLECTION_NAME, E_TOO_LARGE.
absl::StatusOr<ApiRequest> ParseApiRequest(ApiVerb verb, const Document& body,
                                           const Claims& claims);

// The text that a client sends as `after` to continue this find behind `sort_key`.
std::string PageCursor(const ApiRequest& request, std::string_view sort_key);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_HUB_API_REQUEST_H_
