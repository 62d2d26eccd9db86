// The hub's OpenAPI description, compiled in from openapi.json.
#ifndef LOCKSTEP_DOCS_MEMORY_HUB_OPENAPI_H_
#define LOCKSTEP_DOCS_MEMORY_HUB_OPENAPI_H_

#include <string_view>

namespace lockstep::docs {

std::string_view HubOpenApi();

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_HUB_OPENAPI_H_
