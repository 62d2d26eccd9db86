// The encodings of the state machine's rows, commands and answers, whole and cut, and its errors.
#include <algorithm>
#include <set>

#include "framework/base/varint.h"
#include "kv/api/errors.h"
#include "kv/api/members.h"
#include "kv/api/watch/watch_batch.h"
#include "kv/proto/revisions.pb.h"
#include "kv/state/auth/user_space.h"
#include "kv/state/capped_write.h"
#include "kv/state/mvcc/key_codec.h"
#include "kv/state/mvcc/record.h"
#include "kv/state/mvcc/revision_times.h"
#include "kv/state/mvcc/stored_bytes.h"
#include "kv/state/mvcc/write.h"
#include "kv/state/watch/change_query.h"
#include "workloads/cluster/conformance/machine_script.h"
#include "workloads/replication/decoder_check.h"

namespace lockstep::mixed {
namespace {

using replication::Reencoding;

void CheckEncoding(MachineScript& script, const char* what, const std::string& encoding,
                   replication::Reencoder reencode) {
  const std::string flaw = replication::FindDecoderFlaw(encoding, reencode);
  script.Require(flaw.empty(), absl::StrCat(what, " ", flaw));
}

std::string Varints(std::initializer_list<int64_t> numbers) {
  std::string bytes;
  for (const int64_t number : numbers) base::AppendVarint(static_cast<uint64_t>(number), bytes);
  return bytes;
}

// As record.h describes it.
std::string EncodeRevisions(const kv::Revisions& all) {
  std::string bytes = Varints({all[0].main, all[0].sub});
  for (size_t i = 1; i < all.size(); ++i)
    bytes += Varints({all[i - 1].main - all[i].main, all[i].sub});
  return bytes;
}

void DecodeRows(MachineScript& script) {
  const kv::Revision at{script.Between(400, 100'000), script.Between(0, 200)};
  const kv::Revision earlier{at.main - script.Between(1, 300), script.Between(0, 200)};
  const std::string key = script.Key();
  const std::string value = script.Value();
  const kv::Record record{at, earlier.main, script.Between(1, 300), script.Between(-1, 1), value};
  const std::string older = kv::PrependOlder(at, earlier, "");
  const kv::Newest newest{script.Chance(50) ? record : record.WithoutValue(), 1, older};
  CheckEncoding(script, "a newest version", kv::EncodeNewest(newest),
                Reencoding(kv::DecodeNewest, kv::EncodeNewest));
  const kv::Change change{script.Chance(30), earlier, earlier, key, record, script.Between(0, 300)};
  CheckEncoding(script, "a change", kv::EncodeChange(change, at),
                Reencoding([&](std::string_view bytes) { return kv::DecodeChange(bytes, at); },
                           [&](const kv::Change& one) { return kv::EncodeChange(one, at); }));
  CheckEncoding(script, "a block", kv::EncodeBlock(at, older),
                Reencoding(kv::DecodeBlock, EncodeRevisions));
  CheckEncoding(script, "the key of a block", kv::HistoryKey(key + kZeroKey, at),
                Reencoding(kv::DecodeHistoryKey, [](const kv::HistoryPlace& place) {
                  return kv::HistoryKey(place.key, place.revision);
                }));
  CheckEncoding(script, "the key of a change", kv::RevisionKey(at),
                Reencoding(kv::DecodeRevisionKey, kv::RevisionKey));

  const int64_t size = script.OneOf<int64_t>({-1, 0, int64_t{INT32_MAX} + 1});
  script.Require(!kv::DecodeNewest(Varints({16, 9, 0, 0, 1, 0, 0, size})).ok(),
                 "an impossible size of a value is refused");
  script.Require(!kv::DecodeChange(Varints({0, 0, 1, -1}), at).ok(), "a negative size is refused");
  script.Require(!kv::DecodeChange(Varints({32, 0, 0, 1, 0}), at).ok(), "the time 0 is refused");
  script.Require(!kv::DecodeHistoryKey(std::string("k\0\2", 3) + kv::HistoryKey("", at)).ok(),
                 "an unknown escape is refused");
  script.Require(!kv::DecodeRevisionKey('l' + kv::RevisionKey(at).substr(1)).ok(),
                 "another row is not a change");
}

void DecodeAnswers(MachineScript& script) {
  const auto number = static_cast<uint64_t>(script.Between(0, 1 << 20));
  CheckEncoding(script, "the auth facts", kv::AuthFacts{true, number, "key"}.Encode(),
                Reencoding(kv::AuthFacts::Decode, &kv::AuthFacts::Encode));
  CheckEncoding(script, "a password", kv::PasswordFacts{true, false, number, "hash"}.Encode(),
                Reencoding(kv::PasswordFacts::Decode, &kv::PasswordFacts::Encode));
  CheckEncoding(script, "a user's space", kv::UserSpace{true, script.revision(), -1}.Encode(),
                Reencoding(kv::UserSpace::Decode, &kv::UserSpace::Encode));
  CheckEncoding(script, "the needed room", kv::NeededRoom{number, number + 1}.Encode(),
                Reencoding(kv::NeededRoom::Decode, &kv::NeededRoom::Encode));
  CheckEncoding(script, "the stored bytes", kv::EncodeStoredBytesPage({script.revision()}),
                Reencoding(kv::DecodeStoredBytesPage, kv::EncodeStoredBytesPage));
  for (const std::string& outcome :
       {std::string(), std::string(1, 17), kv::EncodeRefusal(kv::kUnknownCommand)})
    script.Require(!kv::WatchBatch::Decode(outcome).ok(), "no events without a page");
}

// A page is accepted only if it ends between two events.
void DecodeCutPage(MachineScript& script) {
  const Answer answer = script.Query(
      kMember,
      kv::EncodeChangeQuery({.from = script.Revision(), .bytes_max = 60, .wants_previous = true}));
  if (answer.code != 0 || answer.body.size() > 1000) return;
  const kv::ChangePage whole = script.ValueOf(kv::DecodeChangePage(answer.body));
  size_t accepted = 0;
  for (size_t size = 0; size < answer.body.size(); ++size) {
    const auto cut = kv::WatchBatch::Decode(kv::EncodeResponse(answer.body.substr(0, size)));
    if (!cut.ok()) continue;
    script.Require(cut->size() == accepted++ && cut->head() == whole.head,
                   "a truncated page has the first events");
  }
  script.Require(accepted == whole.changes.size(), "a page can end after each event");
}

// The fast path for puts must agree with protobuf on all bytes.
void ParseChangedPut(MachineScript& script) {
  const int64_t lease = script.Between(0, 300);
  std::string bytes = PutOf(script.Key(), "value", lease).SerializeAsString();
  // The key's length gets more bytes than it needs.
  if (bytes[1] > 0 && script.Chance(30)) {
    bytes[1] = static_cast<char>(bytes[1] | 0x80);
    bytes.insert(2, std::string(script.Below(6), '\x80') + '\0');
  }
  for (size_t size = bytes.size(); size > 0; size -= 1 + size / 32) {
    pb::PutRequest expected;
    pb::PutRequest found;
    const bool is_put = expected.ParseFromString(bytes.substr(0, size));
    const auto value = kv::ParsePut(std::string_view(bytes).substr(0, size), found);
    script.Require(value.has_value() == is_put &&
                       (!is_put || (*value == expected.value() && found.key() == expected.key() &&
                                    found.lease() == expected.lease())),
                   "protobuf's reading of " + ShowBytes(bytes.substr(0, size)));
  }
}

void SendMalformedBytes(MachineScript& script) {
  using enum CommandKind;
  if (script.model.HasAlarm(pb::CORRUPT)) return;
  for (const std::string& bytes :
       {std::string(), kv::EncodeCommand(kAsUser, ""), OnBehalfOf(kMember, "")}) {
    script.Require(script.machine->DescribeCommand(bytes) == "nothing", "no description");
    script.Require(!script.machine->PredictResult(bytes, {}), "no prediction");
  }
  script.Require(!script.machine->PredictResult(
                     OnBehalfOf(kMember, kv::EncodeCommand(kLeaseRenew, kGarbage)), {}),
                 "no prediction");
  for (const std::string& body : {std::string(), std::string("\2"), std::string("\1") + kGarbage})
    script.Expect(script.Query(kMember, kv::EncodeCommand(kLeaseRenew, body)), kv::kUnknownCommand);
  kv::TimesRequest times;
  times.mutable_revisions()->Resize(kv::kTimedRevisionsMax + 1, 1);
  script.Expect(script.Query(kMember, kv::EncodeCommand(kTimes, times)).code,
                static_cast<int>(kv::GrpcCode::kInvalidArgument));
  kv::ChangedKeysRequest changed;
  changed.set_key("k");
  changed.set_after(-1);
  script.Expect(script.Query(kMember, kv::EncodeCommand(kChangedKeys, changed)), kv::kCompacted);
}

// A restored store must never use a revision again, whatever its clock says.
void CloseRevisionGap(MachineScript& script) {
  const int64_t start = script.Between(1, kv::kFirstLongRevision << script.Below(6));
  kv::RevisionGap gap{start,
                      script.OneOf({kv::RevisionGap::kOpen, kv::RevisionGap::kOpenToMicroseconds})};
  gap.Close({Seconds(script.Between(1'750'000'000, 2'500'000'000)).count()});
  script.Require(
      !gap.is_open() && gap.Successor(start) > start && !gap.Contains(gap.Successor(start)),
      "the next revision follows the restored one");
  script.Require(!gap.CancelsWatch(start + 1, gap.end) && !gap.CancelsWatch(gap.end + 1, gap.end),
                 "a watch of this history goes on");
  script.Expect(gap.CancelsWatch(100 * kv::kFirstLongRevision, gap.end),
                gap.end < kv::kFirstLongRevision);
}

// A client takes some codes to mean that nothing was written, and repeats its request after others.
void TranslateErrors(MachineScript& script) {
  using enum absl::StatusCode;
  for (int number = 1; number <= static_cast<int>(kUnauthenticated); ++number) {
    const auto code = static_cast<absl::StatusCode>(number);
    const bool may_pass = code == kFailedPrecondition || code == kUnavailable || code == kAborted ||
                          code == kDeadlineExceeded || code == kCancelled;
    const absl::StatusCode expected = may_pass ? kUnavailable
                                      : code == kResourceExhausted || code == kDataLoss ? code
                                                                                        : kUnknown;
    script.Expect(static_cast<int>(kv::ToGrpcStatus(absl::Status(code, "text")).code),
                  static_cast<int>(expected));
  }
  std::set<std::string_view> texts;
  for (char number = 1;; ++number) {
    const auto refusal = replica::DecodeRefusal(std::string(1, number));
    if (!refusal) return;
    const kv::Verdict verdict = kv::VerdictOf(*refusal);
    script.Require(verdict != nullptr && texts.insert(verdict->text).second,
                   "an error of its own for each refused change of members");
  }
}

}  // namespace

std::vector<MachineStep> MachineFormats() {
  return {{2, DecodeRows},         {1, DecodeAnswers},   {2, DecodeCutPage},   {3, ParseChangedPut},
          {1, SendMalformedBytes}, {1, TranslateErrors}, {4, CloseRevisionGap}};
}

}  // namespace lockstep::mixed
