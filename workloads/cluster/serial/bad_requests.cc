// Malformed requests for the partitions, and both sides of each size limit.
#include <string>
#include <tuple>

#include "workloads/cluster/serial/drills.h"

namespace lockstep::serial {
namespace {

// Nodes check timestamps last. With one from the future, a valid request fails with these words.
constexpr char kOtherwiseValid[] = "handed out";

v1::CommitRequest FutureCommit(int op, const std::string& key, const std::string& value) {
  v1::CommitRequest request;
  request.set_read_stamp(ranges::kNewest);
  request.add_writes()->set_op(static_cast<v1::Write::Op>(op));
  request.mutable_writes(0)->set_key(key);
  request.mutable_writes(0)->set_value(value);
  return request;
}

void ExpectInvalid(Rig& rig, const v1::CommitRequest& request, const std::string& words) {
  rig.Expect(ranges::kCommitMethod, request, Code::kInvalidArgument, words);
}

// As a read, and as the read set of a commit.
void ExpectInvalidRead(Rig& rig, const std::string& key, const ranges::Span& span,
                       const char* words, ranges::Stamp stamp = ranges::kNewest) {
  v1::ReadRequest read;
  read.set_read_stamp(stamp);
  read.add_keys(key);
  span.CopyTo(*read.add_ranges()->mutable_range());
  rig.Expect(ranges::kReadMethod, read, Code::kInvalidArgument, words);
  v1::CommitRequest commit = FutureCommit(v1::Write::PUT, "c", "");
  commit.set_read_stamp(stamp);
  commit.add_read_keys(key);
  span.CopyTo(*commit.add_read_ranges());
  ExpectInvalid(rig, commit, words);
}

// As a commit, and as the question for its outcome.
void ExpectInvalidId(Rig& rig, const std::string& id, const std::string& key, const char* words) {
  v1::CommitRequest commit;
  commit.set_transaction_id(id);
  commit.add_writes()->set_key(key);
  ExpectInvalid(rig, commit, words);
  v1::OutcomeRequest outcome;
  outcome.set_transaction_id(id);
  outcome.set_key(key);
  rig.Expect(ranges::kOutcomeMethod, outcome, Code::kInvalidArgument, words);
}

}  // namespace

void SendBadRequests(Stage stage) {
  using Op = v1::Write;
  Rig& rig = stage.rig;
  const std::string longest(ranges::kKeyBytesMax, 'c');
  const std::tuple<int, std::string, std::string, std::string> writes[] = {
      {6, "c", "", "unknown op"},
      {Op::PUT, "", "", "key is empty"},
      {Op::ADD, "c", "", "\"\" is no decimal"},
      {Op::MAX, "c", std::string(65, '9'), "9\"... is no decimal"},
      {Op::DELETE_RANGE, "c", "c", R"("c" to "c", has no keys)"},
      {Op::DELETE_RANGE, longest + "c", "", "limit is 4096"},
      {Op::DELETE_RANGE, "a", longest + "cc", "limit is 4097"}};
  for (const auto& [op, key, value, words] : writes)
    ExpectInvalid(rig, FutureCommit(op, key, value), words);
  ExpectInvalidRead(rig, longest, {"a", longest + "c"}, kOtherwiseValid);
  ExpectInvalidRead(rig, "c", {}, kOtherwiseValid, -1);
  ExpectInvalidRead(rig, "", {}, "key is empty");
  ExpectInvalidRead(rig, "c", {longest + "cc", ""}, "limit is 4097");
  ExpectInvalidRead(rig, "c", {"d", "c"}, "ends before it begins");
  const v1::BeginResponse begun = stage.data.Begin();
  ExpectInvalidId(rig, "short", "c", "has 16 bytes");
  ExpectInvalidId(rig, ranges::MakeId(0, 1), "c", kOtherwiseValid);
  ExpectInvalidId(rig, ranges::MakeId(begun.read_stamp() + kLifetime.count(), 1), longest,
                  kOtherwiseValid);
  ExpectInvalidId(rig, begun.transaction_id(), longest + "c", "a key");
  const ranges::Span& keys = stage.data.keys();
  const std::string advice =
      absl::StrCat("use keys from ", keys.begin.empty() ? "the first key" : "\"a\"", " to ",
                   keys.end.empty() ? "the end" : "\"g\"");
  for (const std::string outside : {"A", "g"}) {
    if (system::SpanHas(keys, outside)) continue;
    ExpectInvalidId(rig, begun.transaction_id(), outside, advice.c_str());
    ExpectInvalidRead(rig, outside, {}, advice.c_str(), begun.read_stamp());
  }
  v1::CommitRequest only_reads;
  only_reads.add_read_ranges();
  ExpectInvalid(rig, only_reads, "no read stamp");
  only_reads.set_read_stamp(stage.data.PastStamp());
  rig.Require(rig.Ask<v1::CommitResponse>(ranges::kCommitMethod, only_reads).stamp() ==
                  only_reads.read_stamp(),
              "a read-only commit has a wrong timestamp");
  rig.Stream(ranges::kScanMethod, "\xff", Code::kInvalidArgument);
}

void SendLargeRequests(Stage stage) {
  Rig& rig = stage.rig;
  // Megabytes would take too many events in tiny buffers.
  if (rig.machine().process().world().rates().small_limits_percent > 0) return;
  const std::string largest(ranges::kValueBytesMax, 'v');
  ExpectInvalid(rig, FutureCommit(v1::Write::PUT, "c", largest + "v"), "a value has");
  v1::CommitRequest commit = FutureCommit(v1::Write::PUT, "c", largest);
  commit.MergeFrom(FutureCommit(v1::Write::PUT, "d", largest.substr(largest.size() / 2)));
  ExpectInvalid(rig, commit, "the transaction has");

  commit = FutureCommit(v1::Write::PUT, "c", "");
  v1::ReadRequest read;
  read.set_read_stamp(ranges::kNewest);
  read.add_ranges();
  for (size_t count = 2; count <= ranges::kTransactionKeysMax + 1; ++count) {
    commit.add_read_keys("c");
    read.add_keys("c");
    if (count < ranges::kTransactionKeysMax) continue;
    const char* const words =
        count == ranges::kTransactionKeysMax ? kOtherwiseValid : "limit is 10000";
    ExpectInvalid(rig, commit, words);
    rig.Expect(ranges::kReadMethod, read, Code::kInvalidArgument, words);
  }

  constexpr size_t kCopies = 256;
  commit = FutureCommit(v1::Write::PUT, "c", largest.substr(0, ranges::kReadBytesMax / kCopies));
  commit.clear_read_stamp();
  stage.data.Send(commit);
  read.Clear();
  for (size_t i = 0; i < kCopies; ++i)
    system::OnlyKey("c").CopyTo(*read.add_ranges()->mutable_range());
  rig.Expect(ranges::kReadMethod, read, Code::kInvalidArgument, "read fewer");
  commit.mutable_writes(0)->clear_value();
  stage.data.Send(commit);
  stage.data.ForgetPast();
}

}  // namespace lockstep::serial
