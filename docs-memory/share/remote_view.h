// RemoteView: the rows of a state that the host has pinned. Queries run on it unchanged.
#ifndef LOCKSTEP_DOCS_MEMORY_SHARE_REMOTE_VIEW_H_
#define LOCKSTEP_DOCS_MEMORY_SHARE_REMOTE_VIEW_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "docs-memory/share/host_link.h"
#include "framework/machine/ordered_store.h"

namespace lockstep::docs::share {

// Reads fail with E_HOST_CHANGED once the link has ended. Fibers of other schedulers may read it
// through ShareOptions::run_on_loop. The environment and the options outlive it.
class RemoteView final : public machine::StoreView, public VectorSearcher {
 public:
  RemoteView(runtime::Environment& environment, const ShareOptions& options,
             std::weak_ptr<HostLink> link, uint64_t number)
      : environment_(environment), options_(options), link_(std::move(link)), number_(number) {}
  RemoteView(const RemoteView&) = delete;
  RemoteView& operator=(const RemoteView&) = delete;
  ~RemoteView() override;

  absl::StatusOr<std::optional<std::string>> Get(Fiber& fiber, machine::Column column,
                                                 std::string_view key) const override;
  absl::StatusOr<std::vector<std::optional<std::string>>> GetMany(
      Fiber& fiber, machine::Column column, const std::vector<std::string>& keys) const override;
  std::unique_ptr<machine::Iterator> NewIterator(machine::Column column) const override;
  absl::StatusOr<std::optional<VectorCandidates>> Search(Fiber& fiber,
                                                         const VectorQuery& query) override;
  absl::StatusOr<std::optional<VectorCandidates>> SearchExactly(Fiber& fiber,
                                                                const VectorQuery& query) override {
    return Search(fiber, query);
  }

 private:
  class ReadAhead;
  absl::StatusOr<std::string> Call(Fiber& fiber, const Request& request) const;

  runtime::Environment& environment_;
  const ShareOptions& options_;
  const std::weak_ptr<HostLink> link_;  // locked only on the environment's loop
  const uint64_t number_;
};

}  // namespace lockstep::docs::share

#endif  // LOCKSTEP_DOCS_MEMORY_SHARE_REMOTE_VIEW_H_
