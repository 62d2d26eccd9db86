#include "docs-memory/embedding/model_files.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <map>
#include <memory>
#include <mutex>

#include "absl/strings/str_cat.h"
#include "framework/base/computed_once.h"
#include "framework/base/status_macros.h"
#include "framework/store/fork_safety.h"

namespace lockstep::docs {
namespace {

namespace fs = std::filesystem;

constexpr uintmax_t kModelFileBytesMax = uintmax_t{1} << 30;

// The one file named *PART*SUFFIX in the directory, or in its subfolder as in WordLlama's package.
absl::StatusOr<std::string> ReadModelFile(const fs::path& directory, const char* subfolder,
                                          const std::string& part, const std::string& suffix) {
  std::vector<fs::path> found;
  std::error_code error;
  for (const fs::path& folder : {directory, directory / subfolder}) {
    for (fs::directory_iterator file(folder, error); file != fs::directory_iterator();
         file.increment(error)) {
      const std::string name = file->path().filename();
      if (!name.starts_with('.') && name.ends_with(suffix) && name.find(part) != std::string::npos)
        found.push_back(file->path());
    }
  }
  // Hugging Face saves tokenizer_config.json beside tokenizer.json.
  const auto is_inexact = [&](const fs::path& one) { return one.filename() != part + suffix; };
  if (!std::ranges::all_of(found, is_inexact)) std::erase_if(found, is_inexact);
  if (found.size() != 1) {
    return absl::InvalidArgumentError(absl::StrCat("found ", found.size(), " files named ",
                                                   part.empty() ? "" : "*", part, "*", suffix,
                                                   " there or in ", subfolder, "/ instead of one"));
  }
  const uintmax_t size = fs::file_size(found[0], error);
  if (error || size > kModelFileBytesMax)
    return absl::InvalidArgumentError(found[0].string() + " is not a regular file of up to 1 GiB");
  std::string bytes(size, '\0');
  if (!std::ifstream(found[0], std::ios::binary).read(bytes.data(), std::ssize(bytes)))
    return absl::InvalidArgumentError("cannot read " + found[0].string());
  return bytes;
}

struct LoadedModels final {
  std::mutex mutex;
  std::map<std::string, StaticModel> by_directory;
};

}  // namespace

absl::StatusOr<const StaticModel*> LoadStaticModel(const std::string& directory) {
  const store::ForkGuard no_fork;
  LoadedModels& loaded = *base::ComputedOnce([] { return std::make_unique<LoadedModels>(); });
  const std::lock_guard lock(loaded.mutex);
  if (const auto known = loaded.by_directory.find(directory); known != loaded.by_directory.end())
    return &known->second;
  ASSIGN_OR_RETURN(std::string weights, ReadModelFile(directory, "weights", "", ".safetensors"));
  ASSIGN_OR_RETURN(const std::string tokenizer,
                   ReadModelFile(directory, "tokenizers", "tokenizer", ".json"));
  ASSIGN_OR_RETURN(StaticModel model, StaticModel::Parse(std::move(weights), tokenizer));
  return &loaded.by_directory.emplace(directory, std::move(model)).first->second;
}

}  // namespace lockstep::docs
