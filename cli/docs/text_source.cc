#include "cli/docs/text_source.h"

#include <fcntl.h>
#include <iconv.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"

namespace lockstep::cli {
namespace {

// Text with zeros in it.
template <size_t kSize>
constexpr std::string_view Bytes(const char (&text)[kSize]) {
  return {text, kSize - 1};
}

constexpr size_t kPieceBytes = size_t{256} << 10;
constexpr size_t kFirstBytes = 9;  // enough to tell what it is

iconv_t ConverterOf(void* converter) { return static_cast<iconv_t>(converter); }

struct Kind final {
  std::string_view start;
  const char* name;
};
constexpr Kind kMarks[] = {{Bytes("\xEF\xBB\xBF"), "UTF-8"},
                           {Bytes("\xFF\xFE\0\0"), "UTF-32LE"},
                           {Bytes("\0\0\xFE\xFF"), "UTF-32BE"},
                           {Bytes("\xFF\xFE"), "UTF-16LE"},
                           {Bytes("\xFE\xFF"), "UTF-16BE"}};
constexpr Kind kNoText[] = {
    {Bytes("\x1F\x8B"), "compressed: gunzip -c FILE | lockstep docs import DIR COLLECTION -"},
    {Bytes("\x28\xB5\x2F\xFD"), "compressed: zstdcat FILE | lockstep docs import DIR COLLECTION -"},
    {Bytes("BZh"), "compressed: bzcat FILE | lockstep docs import DIR COLLECTION -"},
    {Bytes("\xFD"
           "7zXZ"),
     "compressed: xzcat FILE | lockstep docs import DIR COLLECTION -"},
    {Bytes("PK\x03\x04"), "a ZIP archive or a spreadsheet: take JSON out of it first"}};

const char* Find(const Kind* begin, const Kind* end, std::string_view start) {
  for (const Kind* kind = begin; kind != end; ++kind) {
    if (start.substr(0, kind->start.size()) == kind->start) return kind->name;
  }
  return nullptr;
}

// A text of JSON begins with ASCII, so zeros around it tell how wide its characters are.
const char* WidthOf(std::string_view start) {
  if (start.size() >= 4 && start.substr(1, 3) == Bytes("\0\0\0")) return "UTF-32LE";
  if (start.substr(0, 3) == Bytes("\0\0\0")) return "UTF-32BE";
  if (start.size() >= 2 && start[0] != '\0' && start[1] == '\0') return "UTF-16LE";
  if (start.size() >= 2 && start[0] == '\0' && start[1] != '\0') return "UTF-16BE";
  return nullptr;
}

// A length, the type of the first field, and its name, which databases always begin with.
bool IsBson(std::string_view start) {
  return start.size() >= 9 && start.substr(5, 4) == Bytes("_id\0");
}

std::string Lowered(std::string text) {
  for (char& c : text) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c | 0x20) : c;
  return text;
}

}  // namespace

TextSource::TextSource(std::string name, int file) : name_(std::move(name)), file_(file) {
  struct stat facts = {};
  if (fstat(file_, &facts) == 0 && S_ISREG(facts.st_mode))
    bytes_ = static_cast<uint64_t>(facts.st_size);
}

TextSource::~TextSource() {
  if (converter_ != nullptr) iconv_close(ConverterOf(converter_));
  if (file_ != STDIN_FILENO) close(file_);
}

absl::StatusOr<std::unique_ptr<TextSource>> TextSource::Open(const std::string& file,
                                                             const std::string& encoding) {
  const int opened = file == "-" ? STDIN_FILENO : open(file.c_str(), O_RDONLY | O_CLOEXEC);
  if (opened < 0)
    return absl::InvalidArgumentError(absl::StrCat(file, ": cannot be read: ", strerror(errno)));
  std::unique_ptr<TextSource> source(new TextSource(file == "-" ? "standard input" : file, opened));
  RETURN_IF_ERROR(source->Begin(encoding));
  return source;
}

absl::Status TextSource::Begin(std::string encoding) {
  RETURN_IF_ERROR(Read(kFirstBytes));
  const std::string_view start = std::string_view(input_).substr(0, kFirstBytes);
  const auto refuse = [&](const char* why) {
    return absl::InvalidArgumentError(absl::StrCat(name_, " is ", why));
  };
  if (const char* const why = Find(std::begin(kNoText), std::end(kNoText), start))
    return refuse(why);
  if (IsBson(start))
    return refuse("BSON, as mongodump writes it: bsondump FILE turns it into JSON");
  const char* const mark = Find(std::begin(kMarks), std::end(kMarks), start);
  if (encoding.empty()) {
    const char* const width = mark != nullptr ? mark : WidthOf(start);
    encoding = width != nullptr ? width : "UTF-8";
  } else if (mark != nullptr && !absl::StartsWith(Lowered(mark), Lowered(encoding))) {
    return absl::InvalidArgumentError(absl::StrCat(name_, " begins with the mark of ", mark,
                                                   ", so --encoding ", encoding,
                                                   " cannot be right"));
  }
  if (Lowered(encoding) == "utf-8" || Lowered(encoding) == "utf8") return absl::OkStatus();
  encoding_ = encoding;
  // (Behind a slash there would be wishes, such as to leave out what is no text.)
  const bool is_name = !absl::StrContains(encoding, "/");
  const iconv_t converter = iconv_open("UTF-8", is_name ? encoding.c_str() : "?");
  if (converter == reinterpret_cast<iconv_t>(-1)) {  // NOLINT(performance-no-int-to-ptr)
    return absl::InvalidArgumentError(absl::StrCat(
        "--encoding: '", encoding, "' is none that this machine knows: iconv -l lists them"));
  }
  converter_ = converter;
  return absl::OkStatus();
}

// Until so much of the input is there, or it is over.
absl::Status TextSource::Read(size_t at_least) {
  size_t size = input_.size();
  input_.resize(size + kPieceBytes);
  while (!at_end_ && size < at_least) {
    const ssize_t read = ::read(file_, input_.data() + size, input_.size() - size);
    if (read < 0 && errno == EINTR) continue;
    if (read < 0) {
      input_.resize(size);
      return absl::UnavailableError(absl::StrCat(name_, ": reading failed: ", strerror(errno)));
    }
    at_end_ = read == 0;
    size += static_cast<size_t>(read);
    bytes_read_ += static_cast<uint64_t>(read);
  }
  input_.resize(size);
  return absl::OkStatus();
}

absl::StatusOr<std::string_view> TextSource::Next() {
  if (converter_ != nullptr) return Convert();
  output_.clear();
  // (The first bytes are there from the beginning.)
  if (input_.empty()) RETURN_IF_ERROR(Read(1));
  output_.swap(input_);
  return std::string_view(output_);
}

absl::StatusOr<std::string_view> TextSource::Convert() {
  output_.resize(4 * kPieceBytes);
  char* to = output_.data();
  size_t to_left = output_.size();
  while (to == output_.data()) {
    // What is left of the last piece is the start of one character.
    if (input_.empty() || needs_more_) RETURN_IF_ERROR(Read(input_.size() + 1));
    if (input_.empty()) break;
    char* from = input_.data();
    size_t from_left = input_.size();
    const bool is_done =
        iconv(ConverterOf(converter_), &from, &from_left, &to, &to_left) != static_cast<size_t>(-1);
    const int error = is_done ? 0 : errno;
    input_.erase(0, input_.size() - from_left);
    needs_more_ = error == EINVAL;
    if (error == EILSEQ || (needs_more_ && at_end_)) {
      if (to != output_.data()) break;  // the text before it first
      return absl::InvalidArgumentError(
          absl::StrCat(name_, ": byte ", bytes_read_ - input_.size() + 1,
                       " of the file is no text in ", encoding_, "; --encoding names another one"));
    }
  }
  output_.resize(static_cast<size_t>(to - output_.data()));
  return std::string_view(output_);
}

}  // namespace lockstep::cli
