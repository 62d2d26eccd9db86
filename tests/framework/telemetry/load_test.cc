#include <gtest/gtest.h>

#include <map>
#include <string>

#include "absl/strings/str_cat.h"
#include "framework/base/random.h"
#include "framework/telemetry/load_report.h"

namespace lockstep::telemetry {
namespace {

void ExpectWithinError(const HeavyHitters& sketch, const std::map<std::string, Load>& exact,
                       uint64_t error_share) {
  std::map<std::string, Load> counted;
  for (const HeavyHitters::Entry& entry : sketch.entries()) counted[entry.name] = entry.load;
  EXPECT_EQ(counted.size(), sketch.entries().size());
  EXPECT_LE(counted.size(), HeavyHitters::kEntriesMax);
  Load total;
  for (const auto& [name, load] : exact) {
    total.Add(load);
    for (size_t i = 0; i < 3; ++i) {
      ASSERT_LE(counted[name].weights()[i], load.weights()[i]) << name;
      ASSERT_GE(counted[name].weights()[i] + sketch.error()[i], load.weights()[i]) << name;
    }
  }
  for (size_t i = 0; i < 3; ++i) EXPECT_LE(sketch.error()[i], total.weights()[i] / error_share);
}

TEST(HeavyHittersTest, NeverCountsTooMuchAndKeepsItsStatedError) {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    base::SequentialRandom random(seed);
    const auto skewed = [&](uint64_t bits) {
      return random.Below(uint64_t{2} << random.Below(bits));
    };
    HeavyHitters whole;
    HeavyHitters part;
    HeavyHitters merged;
    std::map<std::string, Load> exact;
    for (int i = 1; i <= 20'000; ++i) {
      const std::string name = absl::StrCat("n", skewed(seed));
      const Load load{1, skewed(20), skewed(10)};
      exact[name].Add(load);
      whole.Add(name, load);
      part.Add(name, load);
      if (i % 5000 == 0) merged.Merge(std::exchange(part, {}));
    }
    ExpectWithinError(whole, exact, HeavyHitters::kRanked);
    ExpectWithinError(merged, exact, HeavyHitters::kRanked / 2);
    whole.Shrink();
    ExpectWithinError(whole, exact, HeavyHitters::kRanked);
  }
}

TEST(HeavyHittersTest, OneLargeAndOneSlowRequestOutlastManyCheapOnes) {
  HeavyHitters sketch;
  sketch.Add("large", {1, 1'000'000, 1});
  sketch.Add("slow", {1, 1, 1'000'000});
  for (int i = 0; i < 100'000; ++i) sketch.Add(absl::StrCat(i), {1, 100, 100});
  for (const char* const name : {"large", "slow"})
    EXPECT_EQ(std::ranges::count(sketch.entries(), name, &HeavyHitters::Entry::name), 1) << name;
}

TEST(LoadMeterTest, PrefixesAreShortAndShared) {
  const std::pair<std::string, std::string> cases[] = {
      {"/registry/pods/default/web", "/registry/pods/default/"},
      {"a/b/c/d/e", "a/b/c/"},
      {"session:17", "session:"},
      {"user17", "user"},
      {"/config", "/config"},
      {"17", "1"},
      {"\xff\xfe", "\xff"},
      {std::string(1, '\0'), ""},
      {"", ""},
      {std::string(200, 'x') + "/", std::string(32, 'x')}};
  for (const auto& [key, prefix] : cases) EXPECT_EQ(PrefixOfKey(key), prefix) << key;
}

TEST(LoadMeterTest, AShortPrefixShowsWhenItsLongerOnesAreCountless) {
  LoadMeter meter;
  for (int i = 0; i < 10'000; ++i) {
    const std::string key = absl::StrCat("users/", i, "/profile");
    meter.Add({.method = "Put", .client = "10.0.0.1", .key = key, .bytes = 10});
  }
  const Tally tally = meter.Take();
  ASSERT_EQ(tally.prefixes[0].entries().size(), 1u);
  EXPECT_EQ(tally.prefixes[0].entries()[0].name, "kusers/");
  EXPECT_EQ(tally.prefixes[0].entries()[0].load.requests, 10'000u);
  EXPECT_EQ(meter.Take().total.requests, 0u);
}

TEST(LoadLogTest, KeepsAMinuteOfTalliesAndAnHourOfPoints) {
  MonoTime now;
  LoadLog log(now);
  LoadMeter meter;
  meter.AddSlow({.end = now});
  for (uint64_t slice = 0; slice < 500; ++slice) {
    meter.Add({.method = "Put", .client = "a"});
    meter.Add({.method = "Status", .client = "a", .is_poll = true});
    log.Add(meter.Take());
    log.Note({.commits = 1000 + 3 * slice});
    EXPECT_EQ(log.slow().size(), slice <= 360 ? 1u : 0u);
    log.BeginSlice(now = now + kLoadSlice);
  }
  EXPECT_EQ(log.Last(Seconds(60), now).Total().requests, 12u);
  EXPECT_EQ(log.Last(Seconds(1), now).length, kLoadSlice);
  EXPECT_EQ(now - log.points().back().begin, kLoadHistory);
  EXPECT_EQ(log.points().back().traffic.requests, 1u);
  EXPECT_EQ(log.points().back().commits, 3u);
}

TEST(LoadReportTest, AUserSeesOnlyTheirOwnReadableNames) {
  const std::string longest(kClientBytesMax, 'u');
  LoadMeter meter;
  const auto send = [&](const std::string& client, NameKind kind, const std::string& key) {
    meter.Add({.method = "Get" + key, .client = client, .client_kind = kind, .key = key});
    meter.AddSlow({.end = {}, .user = static_cast<char>(kind) + client, .key = "k" + key});
  };
  send(longest, kUserName, "own/");
  meter.Add({.method = "Put", .client = longest, .client_kind = kUserName, .key = "denied/"});
  send(longest, kCutUserName, "of-longer-name/");
  send(longest, kAddressName, "of-address/");
  send("bob", kUserName, "of-other/");
  LoadLog log({});
  log.Add(meter.Take());
  const std::string all = ReportLoad(log, Seconds(60), {}, {});
  const std::string own =
      ReportLoad(log, Seconds(60), {},
                 {longest, [](NameKind, std::string_view key, bool) { return key != "denied/"; }});
  EXPECT_NE(own.find("own/"), std::string::npos);
  for (const char* const name : {"denied", "of-longer-name", "of-address", "of-other", "bob"}) {
    EXPECT_NE(all.find(name), std::string::npos) << name;
    EXPECT_EQ(own.find(name), std::string::npos) << name;
  }
}

}  // namespace
}  // namespace lockstep::telemetry
