// A store whose clock, maintenance and rows are under a test's control, checked after each write.
#ifndef LOCKSTEP_TESTS_DOCS_MEMORY_STORE_CHECKED_STORE_H_
#define LOCKSTEP_TESTS_DOCS_MEMORY_STORE_CHECKED_STORE_H_

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "docs-memory/bson/compare.h"
#include "docs-memory/store/sync_reader.h"
#include "framework/store/memory_store.h"
#include "tests/docs-memory/store/synced.h"
#include "workloads/documents/faulty_rows.h"

namespace lockstep::docs {

// The wall clock stands still until SetNow. Nothing is swept or trimmed until the test asks.
// Functions without a collection's name mean "c".
class CheckedStore : public testing::Test {
 protected:
  using Column = machine::Column;
  using Kind = Operation::Kind;
  using RowMap = std::map<std::string, std::string>;
  static constexpr int64_t kStart = 1'800'000'000'000;
  static constexpr int64_t kHour = 3'600'000;

  CheckedStore();
  ~CheckedStore() override;

  // Runs `body` with an open store. If that is still open afterwards, a replay of its log must give
  // the same rows.
  void Live(const std::function<void()>& body);
  // Ends the store without closing it, and opens it again.
  absl::Status Reopen();
  void LoseRows();
  void SetNow(int64_t ms);

  Fiber& fiber() { return *fiber_; }
  Collection c() { return Collection(*store_, "c"); }
  const ReadState& state() { return *store_->state(); }
  Sequence sequence() { return state().state.sequence; }

  // These must succeed, and leave a store that verifies and that loads as it is.
  WriteResult Do(const Operation& operation);
  WriteResult Insert(const std::string& document, const WriteOptions& options = {});
  WriteResult Set(int id, const std::string& fields, const WriteOptions& options = {});
  WriteResult Delete(int id, const WriteOptions& options = {});
  // In one group, so that the index builder does not come between them.
  void DoTogether(const std::vector<Operation>& operations);
  // Waits until the index is built or has failed.
  void Index(const std::string& fields, const IndexOptions& options = {});
  void AwaitIndexes();
  void Verify();

  absl::Status Try(const Operation& operation);
  // The error's code; "OK" if there is none.
  std::string Code(const Operation& operation);
  std::string Ids(const std::string& filter = "{}", const FindOptions& options = {});
  std::vector<ChangeEvent> History(int id);
  RowMap Rows(Column column, const std::string& prefix = "");
  // Whether any row contains the text.
  bool Holds(const std::string& text);

  // Lets the first read of `call` fail, then the second, and so on. Each time it must return that
  // error, and in the end succeed.
  void FailEachRead(const std::function<absl::Status()>& call);
  // The message of the DATA_LOSS that `call` returns while the row has another value, or none.
  std::string LossWith(Column column, const std::string& key,
                       const std::optional<std::string>& value,
                       const std::function<absl::Status(const ReadStateRef&)>& call);
  void Overwrite(Column column, const std::string& key, const std::optional<std::string>& value);

  static Document Id(int id);
  // {_id: i, n: i} for each i below `count`.
  static std::vector<Document> Numbered(int count);
  static Operation SetOp(int id, const std::string& fields, const WriteOptions& options = {});
  static Operation Op(Kind kind, int64_t hub_ms = 0);
  static Operation ApplyOp(const SyncInput& input);
  static Operation PullOp(int id, const std::vector<Head>& heads,
                          const std::vector<uint64_t>& dropped = {}, const Revision& erased = {});
  // A version that another store wrote at that time. An empty text is a deletion.
  static Head Remote(int64_t ms, const std::string& document, int64_t expires_ms = 0);

  Device device_;
  store::MemoryStore memory_;
  FaultyRows rows_{memory_};
  StateObserver* observer_ = nullptr;
  runtime::Environment* environment_ = nullptr;
  std::unique_ptr<Store> store_;

 private:
  void VerifyLoad();
  void VerifyExpiryRows();
  void VerifyReplay();

  Fiber* fiber_ = nullptr;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_TESTS_DOCS_MEMORY_STORE_CHECKED_STORE_H_
