#include "framework/edge/http/http_registry.h"

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "framework/base/check.h"

namespace lockstep::edge {

void HttpRegistry::AddGet(std::string path, HttpGetter getter) {
  CHECK(absl::StartsWith(path, "/")) << path;
  for (const auto& [known, _] : getters_) CHECK(known != path) << path << " was added twice";
  getters_.emplace_back(std::move(path), std::move(getter));
}

HttpResponse HttpRegistry::Handle(Fiber& fiber, const HttpRequest& request) {
  if (request.method != "GET") {
    HttpResponse response = PlainText(405, "Method Not Allowed\n");
    response.headers.Add("Allow", "GET");
    return response;
  }
  for (const auto& [path, getter] : getters_) {
    if (path == request.path()) return getter(fiber, request);
  }
  return PlainText(request.path() == "/" ? 200 : 404, "there are " + Paths() + "\n");
}

std::string HttpRegistry::Paths() const {
  std::vector<std::string> paths;
  for (const auto& [path, _] : getters_) {
    const bool is_below = !paths.empty() && absl::StartsWith(path, paths.back() + "/");
    if (!is_below && path != "/") paths.push_back(path);
  }
  if (paths.size() < 2) return absl::StrJoin(paths, "");
  const std::string last = paths.back();
  paths.pop_back();
  return absl::StrCat(absl::StrJoin(paths, ", "), " and ", last);
}

HttpResponse HttpRegistry::Refuse(const HttpRefusal& refusal) {
  return PlainText(refusal.status, refusal.reason + "\n");
}

}  // namespace lockstep::edge
