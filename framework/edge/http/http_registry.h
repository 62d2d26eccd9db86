// HttpRegistry: handlers by the path that they answer, as GrpcRegistry has them by method.
#ifndef LOCKSTEP_FRAMEWORK_EDGE_HTTP_HTTP_REGISTRY_H_
#define LOCKSTEP_FRAMEWORK_EDGE_HTTP_HTTP_REGISTRY_H_

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "framework/edge/http/http_types.h"

namespace lockstep::edge {

// Of a GET. May suspend.
using HttpGetter = std::function<HttpResponse(Fiber& fiber, const HttpRequest& request)>;

// A small server's handler: for a few paths that people and monitors read. Whoever asks for "/", or
// for anything else, is told, as plain text, what there is. Complete before the first request.
class HttpRegistry : public HttpHandler {
 public:
  HttpRegistry() = default;
  HttpRegistry(const HttpRegistry&) = delete;
  HttpRegistry& operator=(const HttpRegistry&) = delete;

  // REQUIRES: `path` begins with "/" and is new.
  void AddGet(std::string path, HttpGetter getter);

  HttpResponse Handle(Fiber& fiber, const HttpRequest& request) override;
  HttpResponse Refuse(const HttpRefusal& refusal) override;

 private:
  // Those that are not below the one before them, for people.
  std::string Paths() const;

  std::vector<std::pair<std::string, HttpGetter>> getters_;  // in the order of being added
};

}  // namespace lockstep::edge

#endif  // LOCKSTEP_FRAMEWORK_EDGE_HTTP_HTTP_REGISTRY_H_
