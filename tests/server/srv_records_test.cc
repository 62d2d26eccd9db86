#include "server/bootstrap/srv_records.h"

#include <gtest/gtest.h>

namespace lockstep::server {
namespace {

// A DNS answer, byte by byte: two SRV records of _etcd-client._tcp.x.
std::string Answer() {
  using std::string_literals::operator""s;
  const std::string header = "\x12\x34\x81\x80\0\x01\0\x02\0\0\0\0"s;
  const std::string question = "\x0c_etcd-client\x04_tcp\x01x\0\0\x21\0\x01"s;
  const std::string record = "\xc0\x0c\0\x21\0\x01\0\0\0\x3c"s;  // name, type, class, TTL
  return header + question + record + "\0\x0c\0\x02\0\x05\x09\x4b\x02n2\x01x\0"s + record +
         "\0\x0c\0\x01\0\x05\x09\x4b\x02n1\x01x\0"s;
}

TEST(Discovery, TheLowestPriorityComesFirst) {
  const auto found = ParseSrvRecords(Answer());
  ASSERT_TRUE(found.ok()) << found.status();
  EXPECT_EQ(*found, (std::vector<std::string>{"n1.x:2379", "n2.x:2379"}));
}

TEST(Discovery, AnAnswerThatIsCutOffIsNone) {
  for (size_t size = 0; size < Answer().size(); ++size) {
    EXPECT_FALSE(ParseSrvRecords(Answer().substr(0, size)).ok()) << size;
  }
}

}  // namespace
}  // namespace lockstep::server
