// The hub's rows (docs/formats.md) read back as written, and every truncation is damage unless an
// earlier version wrote rows of that length.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "docs-memory/hub/field_stamps.h"
#include "docs-memory/hub/hub_keys.h"

namespace lockstep::docs {
namespace {

using Cuts = std::vector<size_t>;

// Returns the numbers of bytes that the row can lose at its end and still be read.
template <typename Row, typename Decode>
Cuts ReadableCuts(const Row& row, std::string (*encode)(const Row&), Decode decode) {
  const std::string bytes = encode(row);
  EXPECT_EQ(encode(decode(bytes).value()), bytes);
  Cuts cuts;
  for (size_t cut = 1; cut <= bytes.size(); ++cut) {
    const absl::Status status = decode(bytes.substr(0, bytes.size() - cut)).status();
    if (!absl::IsDataLoss(status)) cuts.push_back(cut);
  }
  return cuts;
}

Head SomeHead() { return {{9, 8, 7}, false, 6, 5, Document{{"_id", 1}}.bytes()}; }

TEST(HubRows, OfOneVersionOnlyCannotBeCut) {
  EXPECT_EQ(ReadableCuts(HubPolicy{1, 2, 3, 4}, EncodeHubPolicy, DecodeHubPolicy), Cuts());
  const HubVersion version{1, 2, {3, 4, 5}, {{6, 7, 8}, {7, 8, 9}}, SomeHead()};
  EXPECT_EQ(ReadableCuts(version, EncodeHubVersion, DecodeHubVersion), Cuts());
  const HubVerdict verdict{{1, 2, 3}, {4, Verdict::kRejected, 5, "code", "detail", {}, {}}};
  EXPECT_EQ(ReadableCuts(verdict, EncodeHubVerdict,
                         [](std::string_view row) { return DecodeHubVerdict(row, 4); }),
            Cuts());
}

TEST(HubRows, AVersionHasOneHead) {
  std::string row(8 + 8 + kRevisionBytes + 4, '\0');
  EncodeHeads(Heads(), row);
  EXPECT_TRUE(absl::IsDataLoss(DecodeHubVersion(row).status()));
}

TEST(HubRows, AnOlderScopeEndsEarlier) {
  EXPECT_EQ(ReadableCuts(HubScope{1, 2, {3, 4, 5}, {6, 7, 8}}, EncodeHubScope, DecodeHubScope),
            (Cuts{16, 40}));
}

TEST(HubRows, AnOlderNodeMayHaveHadRefusals) {
  const HubNode node{1, 2, 3, 4, 5};
  EXPECT_EQ(ReadableCuts(node, EncodeHubNode, DecodeHubNode), Cuts{8});
  EXPECT_EQ(DecodeHubNode(EncodeHubNode(node).substr(0, 32)).value().refused, 1U);
}

TEST(HubRows, FieldStampsCannotBeCut) {
  const FieldStamps stamps{.writes = {{{1, 2, 3}, 4, {}, -5, 6, true, {{7, 8}}}},
                           .branches = {{{1, 2, 3}, {4, 5, 6}, {7, 8, 9}, 10, 11}}};
  EXPECT_EQ(ReadableCuts(stamps, EncodeFieldStamps, DecodeFieldStamps), Cuts{});
}

TEST(HubRows, ADocumentEndsWithItsLastFieldThatIsSet) {
  HubDocument document{"c", 1, {{SomeHead()}, 2, 3, {}}, 4, {}, {}};
  const auto cuts = [&] { return ReadableCuts(document, EncodeHubDocument, DecodeHubDocument); };
  EXPECT_EQ(cuts(), Cuts{4});
  const std::string row = EncodeHubDocument(document);
  EXPECT_EQ(DecodeHubDocument(row.substr(0, row.size() - 4)).value().versions, 1U);
  document.grave = {5, 6, 7};
  EXPECT_EQ(cuts(), (Cuts{16, 20}));
  std::swap(document.grave, document.forgotten);
  EXPECT_EQ(cuts(), (Cuts{16, 32, 36}));
  document.stamps = "s";
  EXPECT_EQ(cuts(), (Cuts{5, 21, 37, 41}));
  EXPECT_TRUE(absl::IsDataLoss(DecodeHubDocument(EncodeHubDocument(document) + "x").status()));
}

}  // namespace
}  // namespace lockstep::docs
