#include "disk/pinned_paths.h"

namespace lockstep::disk {

PinnedPaths::Place PinnedPaths::NameOf(const std::string& path) {
  const std::string log = log_directory_ + "/";
  const std::lock_guard lock(mutex_);
  Place place{root_, path};
  size_t begin = 0;
  for (size_t slash = path.find('/'); slash < path.size() - 1; slash = path.find('/', begin)) {
    const std::string prefix = path.substr(0, slash + 1);
    if (!log.starts_with(prefix) || path[slash + 1] == '/') break;
    std::shared_ptr<const OpenDirectory>& pinned = pinned_[prefix];
    if (pinned == nullptr)
      pinned = OpenDirectory::Open(place.fd(), prefix.substr(begin, slash - begin));
    if (pinned == nullptr) break;  // the caller's system call creates it, or reports the error
    begin = slash + 1;
    place = {pinned, path.substr(begin)};
  }
  return place;
}

void PinnedPaths::Forget(const std::string& path) {
  const std::lock_guard lock(mutex_);
  std::erase_if(pinned_, [&](const auto& one) { return one.first.starts_with(path + "/"); });
}

}  // namespace lockstep::disk
