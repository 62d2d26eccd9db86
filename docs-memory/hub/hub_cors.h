// Lets web pages of the origins that the operator names call the hub. [Fetch Standard, 3.2]
#ifndef LOCKSTEP_DOCS_MEMORY_HUB_HUB_CORS_H_
#define LOCKSTEP_DOCS_MEMORY_HUB_HUB_CORS_H_

#include <string>
#include <vector>

#include "framework/edge/http/http_types.h"

namespace lockstep::docs {

// Adds the CORS headers if `origins` has the request's origin or "*". Cookies are never allowed:
// only tokens give access.
void AddCorsHeaders(const std::vector<std::string>& origins, const edge::HttpRequest& request,
                    edge::HttpResponse& response);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_HUB_HUB_CORS_H_
