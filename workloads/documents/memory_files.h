// WholeFiles in a map, of which one call fails when a check says so.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_MEMORY_FILES_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_MEMORY_FILES_H_

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "framework/runtime/whole_files.h"

namespace lockstep::docs {

class MemoryFiles final : public runtime::WholeFiles {
 public:
  std::vector<std::string> List(const std::string& directory) override {
    std::vector<std::string> names;
    for (const auto& [path, bytes] : contents) {
      if (path.substr(0, path.rfind('/')) == directory)
        names.push_back(path.substr(directory.size() + 1));
    }
    return names;
  }
  std::optional<uint64_t> Size(const std::string& path) override {
    if (Fails() || !contents.contains(path)) return std::nullopt;
    return contents[path].size();
  }
  bool Read(const std::string& path, std::string& into) override {
    return !Fails() && contents.at(path).copy(into.data(), into.size()) == into.size();
  }
  bool Write(const std::string& path, std::initializer_list<std::string_view> pieces) override {
    contents[path].clear();
    for (const std::string_view piece : pieces) {
      if (Fails()) return false;
      contents[path] += piece;
    }
    return true;
  }
  bool Rename(const std::string& from, const std::string& to) override {
    if (Fails()) return false;
    contents[to] = contents.at(from);
    return Remove(from);
  }
  bool Remove(const std::string& path) override { return contents.erase(path) > 0; }

  void FailAfter(size_t good_calls) { good_calls_ = static_cast<int64_t>(good_calls); }
  // Returns whether a call has failed.
  bool StopFailing() { return std::exchange(good_calls_, INT64_MAX) < 0; }

  std::map<std::string, std::string> contents;  // by path

 private:
  bool Fails() { return good_calls_-- == 0; }

  int64_t good_calls_ = INT64_MAX;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_MEMORY_FILES_H_
