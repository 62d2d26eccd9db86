#include "disk/whole_files.h"

#include <filesystem>
#include <fstream>
#include <memory>

#include "framework/base/computed_once.h"

namespace lockstep::disk {
namespace {

class StreamFiles final : public runtime::WholeFiles {
 public:
  std::vector<std::string> List(const std::string& directory) override {
    std::vector<std::string> names;
    std::error_code error;
    for (std::filesystem::directory_iterator file(directory, error), end; file != end;
         file.increment(error))
      names.push_back(file->path().filename());
    return names;
  }

  std::optional<uint64_t> Size(const std::string& path) override {
    std::error_code error;
    const uint64_t size = std::filesystem::file_size(path, error);
    return error ? std::nullopt : std::optional(size);
  }

  bool Read(const std::string& path, std::string& into) override {
    return !std::ifstream(path, std::ios::binary).read(into.data(), std::ssize(into)).fail();
  }

  bool Write(const std::string& path, std::initializer_list<std::string_view> pieces) override {
    const auto directory = std::filesystem::path(path).parent_path();
    std::error_code error;
    if (std::filesystem::create_directory(directory, error))
      std::filesystem::permissions(directory, std::filesystem::perms::owner_all, error);
    std::ofstream file(path, std::ios::binary);
    for (const std::string_view piece : pieces) file << piece;
    file.close();
    return !file.fail();
  }

  bool Rename(const std::string& from, const std::string& to) override {
    std::error_code error;
    std::filesystem::rename(from, to, error);
    return !error;
  }

  bool Remove(const std::string& path) override {
    std::error_code error;
    return std::filesystem::remove(path, error);
  }
};

}  // namespace

runtime::WholeFiles& SystemWholeFiles() {
  return *base::ComputedOnce([] { return std::make_unique<StreamFiles>(); });
}

}  // namespace lockstep::disk
