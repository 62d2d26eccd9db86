// `lockstep docs import`: the documents of a file, many at a time.
#include <CLI/CLI.hpp>
#include <cstdint>
#include <cstdio>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cli/docs/docs_command.h"
#include "cli/docs/text_source.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/bson/json_documents.h"
#include "docs-memory/bson/parse.h"
#include "docs-memory/memory/unread_fields.h"
#include "docs-memory/store/expiry_field.h"
#include "docs-memory/store/meta_fields.h"
#include "framework/base/status_macros.h"

namespace lockstep::cli {
namespace {

using docs::BlockingStore;
using docs::Document;
using docs::Value;

// Documents that wait to be written have at most so many bytes.
constexpr size_t kBatchBytesMax = size_t{4} << 20;

struct ImportFlags final {
  DocsFlags docs;
  std::string collection;
  std::string input;
  std::string encoding;
  std::string actor;
  int64_t batch = 500;
  uint64_t skip = 0;
  bool audit = false;
  bool upsert = false;
  bool resume = false;
  bool skip_bad = false;
  bool ignores_expiry = false;
};

// Invariant: documents are written in the order of the file, so that what is there when it stops is
// the file's beginning.
class DocumentImport final {
 public:
  DocumentImport(const ImportFlags& flags, BlockingStore& store, TextSource& source)
      : flags_(flags),
        collection_(store.collection(flags.collection)),
        store_(store),
        source_(source),
        documents_(source, flags.skip_bad),
        written_(flags.skip) {}

  absl::Status Run() {
    ProgressBar progress("imported");
    for (;;) {
      absl::StatusOr<std::optional<Document>> next = documents_.Next();
      ++read_;
      if (!next.ok()) {
        const bool can_go_on = flags_.skip_bad && documents_.GoOn();
        if (can_go_on) RETURN_IF_ERROR(Write());
        RETURN_IF_ERROR(Refuse(documents_.line(), Explained(next.status()), can_go_on));
        continue;
      }
      if (!*next) return Write();
      if (read_ <= flags_.skip) continue;
      Note(**next);
      if (docs::IsForeignTombstone(**next)) {
        ++deleted_;
        continue;
      }
      auto [document, expires_ms] = docs::TakeExpiryField(docs::WithoutMeta(**next));
      if (flags_.ignores_expiry) expires_ms = 0;
      if (expires_ms != 0 && expires_ms <= store_.now_ms()) {
        ++expired_;
        continue;
      }
      batch_bytes_ += document.bytes().size();
      batch_.push_back({std::move(document), expires_ms, documents_.line(), read_});
      if (batch_.size() < static_cast<size_t>(flags_.batch) && batch_bytes_ < kBatchBytesMax)
        continue;
      RETURN_IF_ERROR(Write());
      const uint64_t bytes = source_.bytes();
      progress.Show(done_, bytes == 0 ? -1 : static_cast<int>(source_.bytes_read() * 100 / bytes));
    }
  }

  // To standard output, and what the user should know besides to standard error.
  void Report() const {
    std::printf("%llu documents imported, %llu refused\n", static_cast<unsigned long long>(done_),
                static_cast<unsigned long long>(refused_));
    if (there_ > 0)
      std::printf("%llu were there already\n", static_cast<unsigned long long>(there_));
    if (deleted_ > 0) {
      std::printf("%llu left out: they say that a document was deleted (_deleted)\n",
                  static_cast<unsigned long long>(deleted_));
    }
    if (expired_ > 0) {
      std::printf("%llu left out: they have expired (--no-expiry imports them)\n",
                  static_cast<unsigned long long>(expired_));
    }
    if (read_ == 1 && refused_ == 0)
      PrintError("docs import", "there is nothing in " + flags_.input);
    for (const auto& [remark, line] : unread_)
      PrintError("docs import",
                 absl::StrCat("for agent memory, ", remark, "; first in line ", line));
    if (inexact_ > 0) {
      PrintError("docs import",
                 absl::StrCat(inexact_,
                              " numbers beyond 64 bits became the nearest double, or dates "
                              "lost parts of a millisecond; the first in line ",
                              inexact_line_));
    }
  }

  // How to go on after the error that stopped it.
  std::string Advice() const {
    if (written_ == 0) return "; nothing of the file is stored";
    return absl::StrCat("; the first ", written_, " documents of the file are stored",
                        refused_ > 1 ? ", but for those that were refused" : "",
                        ": mend what is wrong, and go on with --skip ", written_);
  }
  uint64_t refused() const { return refused_; }

 private:
  struct Waiting final {
    Document document;
    int64_t expires_ms = 0;
    uint64_t line = 0;
    uint64_t number = 0;  // of the file's documents, from 1
  };

  void Note(const Document& document) {
    for (const std::string& remark : docs::memory::DescribeUnreadFields(document))
      unread_.try_emplace(remark, documents_.line());
    if (documents_.inexact() > 0 && inexact_ == 0) inexact_line_ = documents_.line();
    inexact_ += documents_.inexact();
  }

  absl::Status Explained(const absl::Status& why) const {
    const bool is_other =
        documents_.fault() == docs::JsonFault::kEncoding && flags_.encoding.empty();
    if (!is_other) return why;
    return absl::InvalidArgumentError(absl::StrCat(
        why.message(), "; if the file was saved in a code page, name it: --encoding windows-1252"));
  }

  absl::Status Refuse(uint64_t line, const absl::Status& why, bool can_go_on) {
    ++refused_;
    const std::string text = absl::StrCat(flags_.input, ":", line, ": ", why.message());
    if (!can_go_on) return absl::InvalidArgumentError(text);
    PrintError("docs import", text);
    return absl::OkStatus();
  }

  docs::WriteOptions Options() const {
    docs::WriteOptions options;
    options.actor = flags_.actor;
    return options;
  }

  // Replaces the document with its _id, if that is wanted.
  docs::Operation OperationOf(const Waiting& one) const {
    const Document& document = one.document;
    const auto id = document.Find("_id");
    docs::WriteOptions options = Options();
    options.expires_at_ms = one.expires_ms;
    if (!flags_.upsert || !id) return docs::InsertOp(flags_.collection, {document}, options);
    options.upsert = true;
    return docs::ReplaceOp(flags_.collection, Document{{"_id", Value(*id)}}, document, options);
  }

  // Whether an earlier run has written it.
  absl::StatusOr<bool> IsThere(const Document& document) const {
    if (!flags_.resume) return false;
    const auto id = document.Find("_id");
    if (!id) {
      return absl::InvalidArgumentError(
          "without an _id nobody can tell whether the document is there; --skip N leaves out the "
          "first N documents of the file");
    }
    ASSIGN_OR_RETURN(const auto found, collection_.Get(*id));
    if (!found) return false;
    ASSIGN_OR_RETURN(const Document stored, docs::Canonicalize(document, {}));
    if (stored == found->document) return true;
    return absl::InvalidArgumentError(
        "a document with this _id is there, and is another one; --upsert replaces it");
  }

  // All of the batch; if something in it is refused, one by one.
  absl::Status Write() {
    const std::vector<Waiting> batch = std::exchange(batch_, {});
    batch_bytes_ = 0;
    if (batch.empty()) return absl::OkStatus();
    absl::Status written = WriteTogether(batch);
    if (written.ok() || docs::Is(written, docs::ErrorCode::kReadOnly)) return written;
    for (const Waiting& one : batch) RETURN_IF_ERROR(WriteAlone(one));
    return absl::OkStatus();
  }

  absl::Status WriteTogether(const std::vector<Waiting>& batch) {
    std::vector<docs::Operation> operations;
    size_t written = 0;
    for (const Waiting& one : batch) {
      ASSIGN_OR_RETURN(const bool is_there, IsThere(one.document));
      if (is_there) continue;
      ++written;
      if (flags_.upsert || operations.empty() ||
          operations.back().options.expires_at_ms != one.expires_ms) {
        operations.push_back(OperationOf(one));
      } else {
        operations.back().documents.push_back(one.document);
      }
    }
    if (!operations.empty()) {
      RETURN_IF_ERROR(store_.WriteBatch(std::move(operations), docs::Durability::kSync).status());
    }
    done_ += written;
    there_ += batch.size() - written;
    written_ = batch.back().number;
    return absl::OkStatus();
  }

  absl::Status WriteAlone(const Waiting& one) {
    const absl::StatusOr<bool> is_there = IsThere(one.document);
    absl::Status written = is_there.status();
    if (written.ok() && !*is_there) written = store_.Write(OperationOf(one)).status();
    if (docs::Is(written, docs::ErrorCode::kReadOnly)) return written;
    if (!written.ok()) return Refuse(one.line, written, flags_.skip_bad);
    ++(*is_there ? there_ : done_);
    written_ = one.number;
    return absl::OkStatus();
  }

  const ImportFlags& flags_;
  docs::BlockingCollection collection_;
  BlockingStore& store_;
  TextSource& source_;
  docs::JsonDocuments documents_;
  std::vector<Waiting> batch_;
  size_t batch_bytes_ = 0;
  uint64_t read_ = 0;  // documents of the file that were met, good or bad
  uint64_t written_;   // the number of the last one that is stored
  uint64_t done_ = 0;
  uint64_t there_ = 0;
  uint64_t refused_ = 0;
  uint64_t deleted_ = 0;  // tombstones of CouchDB
  uint64_t expired_ = 0;
  uint64_t inexact_ = 0;
  uint64_t inexact_line_ = 0;
  std::map<std::string, uint64_t> unread_;  // from a remark to its first line
};

absl::Status RunImport(const ImportFlags& flags) {
  if (flags.batch < 1 || flags.batch > 10'000)
    return absl::InvalidArgumentError("--batch must be 1 to 10000");
  ASSIGN_OR_RETURN(const auto source, TextSource::Open(flags.input, flags.encoding));
  ASSIGN_OR_RETURN(const auto store, OpenDocs(flags.docs, flags.audit));
  DocumentImport import(flags, *store, *source);
  const absl::Status imported = import.Run();
  const absl::Status closed = store->Close();
  import.Report();
  if (!imported.ok())
    return absl::Status(imported.code(), absl::StrCat(imported.message(), import.Advice()));
  RETURN_IF_ERROR(closed);
  if (import.refused() > 0) return absl::InvalidArgumentError("some documents were refused");
  return absl::OkStatus();
}

}  // namespace

Command AddDocsImport(CLI::App& docs) {
  const auto flags = std::make_shared<ImportFlags>();
  CLI::App* const app =
      docs.add_subcommand("import", "Import documents from Extended JSON: lines or an array");
  AddDocsDirectory(*app, flags->docs);
  app->add_option("COLLECTION", flags->collection, "Collection name")->required();
  app->add_option("FILE", flags->input, "JSON file in any layout (-: standard input)")->required();
  app->add_option("--encoding", flags->encoding,
                  "File encoding, if not UTF-8 or UTF-16: windows-1252, shift_jis, ...");
  app->add_option("--batch", flags->batch, "Documents per write batch")->capture_default_str();
  app->add_flag("--audit", flags->audit, "Record the writes in the audit trail");
  app->add_option("--actor", flags->actor, "Actor name for the audit trail");
  CLI::Option* const upsert =
      app->add_flag("--upsert", flags->upsert, "Replace documents that have the same _id");
  app->add_flag("--resume", flags->resume,
                "Resume an interrupted import: skip documents that are already stored unchanged")
      ->excludes(upsert);
  app->add_option("--skip", flags->skip, "Number of documents to skip at the start of the file");
  app->add_flag("--no-expiry", flags->ignores_expiry,
                "Ignore the expiry times in the file, and also import expired documents");
  app->add_flag("--skip-bad", flags->skip_bad,
                "Continue after a rejected document or a line of invalid JSON");
  return {app, [=] { return FinishDocs("import", RunImport(*flags)); }};
}

}  // namespace lockstep::cli
