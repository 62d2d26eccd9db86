// The C interface, linked as objects, so that sanitizers see it.
#include "docs-memory/c/lockstep/docs.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <csignal>
#include <filesystem>
#include <string>
#include <thread>
#include <vector>

#include "tests/docs-memory/json.h"

namespace lockstep::docs {
namespace {

class DocsTest : public testing::Test {
 protected:
  DocsTest()
      : directory_(testing::TempDir() + "c-" + std::to_string(getpid()) + "-" +
                   testing::UnitTest::GetInstance()->current_test_info()->name()) {
    std::filesystem::remove_all(directory_);
  }
  ~DocsTest() override {
    if (store_ != 0) lockstep_docs_close(store_, nullptr, nullptr);
    std::filesystem::remove_all(directory_);
  }

  void Open() {
    ASSERT_EQ(lockstep_docs_open(directory_.c_str(), nullptr, 0, &store_, nullptr, nullptr),
              LOCKSTEP_DOCS_OK);
    ASSERT_NE(store_, 0u);
  }
  // The reply, whose `ok` fits what was returned.
  static Document Take(int outcome, void* reply, size_t size) {
    const std::string bytes(static_cast<const char*>(reply), size);
    lockstep_docs_free(reply);
    auto document = ParseDocument(bytes);
    CHECK_OK(document.status());
    EXPECT_EQ(document->Find("ok")->int32() == 1, outcome == LOCKSTEP_DOCS_OK);
    return *std::move(document);
  }
  static Document Run(lockstep_docs_store store, const Document& command) {
    void* reply = nullptr;
    size_t size = 0;
    const int outcome =
        lockstep_docs_run(store, command.bytes().data(), command.bytes().size(), &reply, &size);
    return Take(outcome, reply, size);
  }
  static std::string Code(const Document& reply) {
    const auto code = reply.Find("code");
    return code ? std::string(code->string()) : "";
  }

  const std::string directory_;
  lockstep_docs_store store_ = 0;
};

TEST_F(DocsTest, RunsCommandsAsBsonAndAsJson) {
  Open();
  EXPECT_EQ(Code(Run(store_, Json(R"({"insert": "c", "documents": [{"_id": 1, "n": 5}]})"))), "");
  char* text = nullptr;
  ASSERT_EQ(lockstep_docs_run_json(store_, R"({"get": "c", "id": 1})", &text), LOCKSTEP_DOCS_OK);
  EXPECT_EQ(ToText(*Json(text).Find("document")), R"({ "_id" : 1, "n" : 5 })");
  lockstep_docs_free(text);
  EXPECT_EQ(lockstep_docs_run_json(store_, "{not json", &text), LOCKSTEP_DOCS_FAILED);
  EXPECT_EQ(Code(Json(text)), "E_BSON");
  lockstep_docs_free(text);
  EXPECT_EQ(lockstep_docs_version(), uint32_t{LOCKSTEP_DOCS_VERSION});
}

TEST_F(DocsTest, OptionsOfOpenCount) {
  const auto open = [&](const std::string& options) {
    void* reply = nullptr;
    size_t size = 0;
    const Document document = Json(options);
    const int outcome = lockstep_docs_open(directory_.c_str(), document.bytes().data(),
                                           document.bytes().size(), &store_, &reply, &size);
    return Code(Take(outcome, reply, size));
  };
  EXPECT_EQ(open(R"({"passphrase": 5})"), "E_COMMAND");
  EXPECT_EQ(store_, 0u);
  EXPECT_EQ(open(R"({"documentBytesMax": 100})"), "");
  const Document large{
      {"insert", "c"},
      {"documents", Value::Array({Value(Document{{"t", std::string(200, 'x')}})})}};
  EXPECT_EQ(Code(Run(store_, large)), "E_DOC_TOO_LARGE");
  lockstep_docs_close(store_, nullptr, nullptr);
  EXPECT_EQ(open(R"({"passphrase": "p"})"), "E_BAD_PASSPHRASE");
}

TEST_F(DocsTest, WhatIsMissingOrClosedIsAFailure) {
  EXPECT_EQ(lockstep_docs_open(nullptr, nullptr, 0, &store_, nullptr, nullptr),
            LOCKSTEP_DOCS_FAILED);
  EXPECT_EQ(lockstep_docs_open("", nullptr, 0, &store_, nullptr, nullptr), LOCKSTEP_DOCS_FAILED);
  EXPECT_EQ(lockstep_docs_open(directory_.c_str(), nullptr, 0, nullptr, nullptr, nullptr),
            LOCKSTEP_DOCS_FAILED);
  EXPECT_EQ(lockstep_docs_run(0, nullptr, 0, nullptr, nullptr), LOCKSTEP_DOCS_FAILED);
  EXPECT_EQ(lockstep_docs_run_json(0, nullptr, nullptr), LOCKSTEP_DOCS_FAILED);
  const Document count = Json(R"({"count": "c"})");
  EXPECT_EQ(Code(Run(0, count)), "E_CLOSED");
  Open();
  lockstep_docs_store second = 0;
  EXPECT_EQ(lockstep_docs_open(directory_.c_str(), nullptr, 0, &second, nullptr, nullptr),
            LOCKSTEP_DOCS_OK);
  EXPECT_EQ(lockstep_docs_close(store_, nullptr, nullptr), LOCKSTEP_DOCS_OK);
  EXPECT_EQ(lockstep_docs_run_json(second, R"({"count": "c"})", nullptr), LOCKSTEP_DOCS_OK);
  EXPECT_EQ(lockstep_docs_close(second, nullptr, nullptr), LOCKSTEP_DOCS_OK);
  EXPECT_EQ(Code(Run(store_, count)), "E_CLOSED");
  EXPECT_EQ(lockstep_docs_close(store_, nullptr, nullptr), LOCKSTEP_DOCS_FAILED);
  EXPECT_EQ(lockstep_docs_wait(store_, 0, 0, nullptr), LOCKSTEP_DOCS_FAILED);
}

TEST_F(DocsTest, WaitsForAChangeAndACloseEndsTheWait) {
  Open();
  uint64_t before = 99;
  ASSERT_EQ(lockstep_docs_wait(store_, 0, 0, &before), LOCKSTEP_DOCS_OK);
  EXPECT_EQ(before, 0u);
  std::thread writer([&] { Run(store_, Json(R"({"insert": "c", "documents": [{}]})")); });
  uint64_t after = 0;
  EXPECT_EQ(lockstep_docs_wait(store_, before, 60'000, &after), LOCKSTEP_DOCS_OK);
  EXPECT_GT(after, before);
  writer.join();
  std::thread closer([&] { lockstep_docs_close(store_, nullptr, nullptr); });
  // (Whichever comes first: a store that is closed waits for nobody.)
  EXPECT_EQ(lockstep_docs_wait(store_, 1'000'000, 600'000, nullptr), LOCKSTEP_DOCS_FAILED);
  closer.join();
}

TEST_F(DocsTest, ThreadsWriteReadAndCloseAtOnce) {
  Open();
  std::vector<std::thread> threads;
  threads.reserve(4);
  for (int t = 0; t < 4; ++t) {
    threads.emplace_back([&, t] {
      for (int i = 0;; ++i) {
        const Document one{{"_id", t * 1'000'000 + i}};
        const Document reply =
            Run(store_, {{"insert", "c"}, {"documents", Value::Array({Value(one)})}});
        if (Code(reply) == "E_CLOSED") return;
        ASSERT_EQ(Code(reply), "");
        const Document got = Run(store_, {{"get", "c"}, {"id", t * 1'000'000 + i}});
        if (Code(got) == "E_CLOSED") return;
        ASSERT_TRUE(got.Find("document")->is(Type::kDocument));
      }
    });
  }
  uint64_t sequence = 0;
  while (sequence < 100) lockstep_docs_wait(store_, sequence, 1000, &sequence);
  EXPECT_EQ(lockstep_docs_close(store_, nullptr, nullptr), LOCKSTEP_DOCS_OK);
  for (std::thread& thread : threads) thread.join();
}

TEST_F(DocsTest, SignalsOfTheProgramStayAsTheyWere) {
  struct sigaction before;
  sigaction(SIGPIPE, nullptr, &before);
  Open();
  struct sigaction after;
  sigaction(SIGPIPE, nullptr, &after);
  EXPECT_EQ(before.sa_handler, after.sa_handler);
}

}  // namespace
}  // namespace lockstep::docs
