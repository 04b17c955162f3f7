#include "common/http/request_reader.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

namespace flotilla::http {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Pair;
using State = RequestReader::State;

constexpr Limits kLimits{.header_bytes = 1000, .headers = 5, .body_bytes = 100};

// In one piece, and byte by byte: it must not matter.
State Read(RequestReader& reader, const std::string& bytes) {
  RequestReader slow(kLimits);
  for (const char byte : bytes) {
    if (slow.state() != State::kBad) slow.Append({&byte, 1});
  }
  const State state = reader.Append(bytes);
  EXPECT_EQ(state, slow.state()) << bytes;
  if (state == State::kBad) {
    EXPECT_EQ(reader.error().status, slow.error().status) << bytes;
  } else if (state == State::kWhole) {
    EXPECT_EQ(reader.message().body, slow.message().body) << bytes;
  }
  return state;
}

int StatusOf(const std::string& bytes) {
  RequestReader reader(kLimits);
  return Read(reader, bytes) == State::kBad ? reader.error().status : 200;
}

TEST(HttpRequestReaderTest, ARequestWithABody) {
  RequestReader reader(kLimits);
  ASSERT_EQ(Read(reader,
                 "POST /a?b=c HTTP/1.1\r\nHost: h:1\r\nX-Empty:\r\nContent-Length: 4\r\n\r\nbody"),
            State::kWhole);
  const Message request = reader.Take();
  EXPECT_EQ(request.method, "POST");
  EXPECT_EQ(request.target, "/a?b=c");
  EXPECT_EQ(request.RawPath(), "/a");
  EXPECT_THAT(request.headers,
              ElementsAre(Pair("host", "h:1"), Pair("x-empty", ""), Pair("content-length", "4")));
  EXPECT_EQ(request.body, "body");
  EXPECT_TRUE(request.keep_alive);
  EXPECT_TRUE(reader.empty());
}

TEST(HttpRequestReaderTest, ChunksBecomeOneBody) {
  RequestReader reader(kLimits);
  ASSERT_EQ(Read(reader,
                 "PUT / HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n"
                 "4;name=value\r\nwiki\r\nA\r\n0123456789\r\n0\r\nTrailer: x\r\n\r\n"),
            State::kWhole);
  EXPECT_EQ(reader.Take().body, "wiki0123456789");
}

TEST(HttpRequestReaderTest, RequestsThatFollowEachOtherAreTakenOneByOne) {
  RequestReader reader(kLimits);
  ASSERT_EQ(reader.Append("GET /1 HTTP/1.1\r\nHost: h\r\n\r\n\r\nGET /2 HTTP/1.0\n\nGET /3"),
            State::kWhole);
  EXPECT_EQ(reader.Take().target, "/1");
  ASSERT_EQ(reader.state(), State::kWhole);
  const Message second = reader.Take();
  EXPECT_EQ(second.target, "/2");
  EXPECT_FALSE(second.keep_alive);
  EXPECT_EQ(reader.state(), State::kHeaders);
  EXPECT_FALSE(reader.empty());
  EXPECT_EQ(reader.Append(" HTTP/1.1\r\nHost: h\r\nConnection: Upgrade, Close\r\n\r\n"),
            State::kWhole);
  EXPECT_FALSE(reader.Take().keep_alive);
}

TEST(HttpRequestReaderTest, AClientThatWaitsToSendItsBodyIsSeen) {
  RequestReader reader(kLimits);
  EXPECT_EQ(reader.Append(
                "POST / HTTP/1.1\r\nHost: h\r\nExpect: 100-Continue\r\nContent-Length: 2\r\n\r\n"),
            State::kBody);
  EXPECT_TRUE(reader.AwaitsContinue());
  reader.Append("o");
  EXPECT_FALSE(reader.AwaitsContinue());
  EXPECT_EQ(reader.Append("k"), State::kWhole);
}

TEST(HttpRequestReaderTest, AProxysFormOfATargetIsUnderstood) {
  RequestReader reader(kLimits);
  ASSERT_EQ(Read(reader, "GET http://a.example:80/status?x=1 HTTP/1.1\r\nHost: h\r\n\r\n"),
            State::kWhole);
  EXPECT_EQ(reader.Take().target, "/status?x=1");
}

TEST(HttpRequestReaderTest, TheAuthorityOfATargetReplacesHost) {
  for (const char* rest : {" HTTP/1.1\r\nHost: other\r\n\r\n", " HTTP/1.0\r\n\r\n"}) {
    RequestReader reader(kLimits);
    ASSERT_EQ(Read(reader, std::string("DELETE HTTP://a.example?x=/raw/k") + rest), State::kWhole);
    EXPECT_EQ(reader.message().Header("host"), "a.example");
    EXPECT_EQ(reader.Take().target, "/?x=/raw/k");
  }
}

TEST(HttpRequestReaderTest, ATargetIsAPathOrAUrlWithoutAFragment) {
  for (const std::string target : {"/user#1", "/user?a#", "http://h#/a", "http:///a", "http://:1/a",
                                   "http://u@h/a", "ftp://h/a", "raw/a", "*", "/a\tb"}) {
    EXPECT_EQ(StatusOf("DELETE " + target + " HTTP/1.1\r\nHost: h\r\n\r\n"), 400) << target;
  }
  EXPECT_EQ(StatusOf("OPTIONS * HTTP/1.1\r\nHost: h\r\n\r\n"), 200);
}

TEST(HttpRequestReaderTest, HostIsThereOnceAndValid) {
  const auto status = [](const std::string& host) {
    return StatusOf("GET / HTTP/1.1\r\nHost: " + host + "\r\n\r\n");
  };
  for (const char* host : {"", "h", "A_b.example.:80", "h:", "[::1]", "[fe80::1%25eth0]:1"}) {
    EXPECT_EQ(status(host), 200) << host;
  }
  for (const char* host : {"a b", "a, b", "h/", "http://h", "u@h", "h:x", "::1", "[::1", "[::1]x",
                           "[]", "h\r\nHost: h"}) {
    EXPECT_EQ(status(host), 400) << host;
  }
  EXPECT_EQ(StatusOf("GET / HTTP/1.1\r\n\r\n"), 400);
  EXPECT_EQ(StatusOf("GET http://h/ HTTP/1.1\r\n\r\n"), 400);
  EXPECT_EQ(StatusOf("GET / HTTP/1.0\r\n\r\n"), 200);
  EXPECT_EQ(StatusOf("GET / HTTP/1.0\r\nHost: a\r\nHost: b\r\n\r\n"), 400);
}

TEST(HttpRequestReaderTest, TheLinesOfAChunkedBodyEndWithCrlf) {
  const std::string head = "PUT / HTTP/1.1\nHost: h\nTransfer-Encoding: chunked\n\n";
  EXPECT_EQ(StatusOf(head + "2 ;a=\"b\"\r\n\r\n\r\n0\r\n\r\n"), 200);
  for (const char* body :
       {"1\na\r\n0\r\n\r\n", "1\r\na\n0\r\n\r\n", "1\r\na\r\n0\n\r\n", "1\r\na\r\n0\r\n\n",
        "1;x\na\r\n0\r\n\r\n", "1;x\ry\r\na\r\n0\r\n\r\n", " 1\r\na\r\n0\r\n\r\n",
        "2\r\na\r\n0\r\n", "0\r\nA: b\n\r\n", "0\r\nGET / HTTP/1.1\r\n\r\n"}) {
    EXPECT_EQ(StatusOf(head + body), 400) << body;
  }
}

TEST(HttpRequestReaderTest, LimitsAreNamed) {
  EXPECT_EQ(StatusOf("GET / HTTP/1.1\r\nHost: h\r\nA: " + std::string(1000, 'x')), 431);
  EXPECT_EQ(StatusOf("GET / HTTP/1.1\r\nHost:\r\nB:\r\nC:\r\nD:\r\nE:\r\n\r\n"), 200);
  EXPECT_EQ(StatusOf("GET / HTTP/1.1\r\nHost:\r\nB:\r\nC:\r\nD:\r\nE:\r\nF:\r\n\r\n"), 431);
  EXPECT_EQ(StatusOf("POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 101\r\n\r\n"), 413);
  const std::string chunk = "32\r\n" + std::string(50, 'x') + "\r\n";
  const std::string chunked = "POST / HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n";
  EXPECT_EQ(StatusOf(chunked + chunk + chunk + "0\r\n\r\n"), 200);
  EXPECT_EQ(StatusOf(chunked + chunk + chunk + "1\r\n"), 413);
  RequestReader reader(kLimits);
  reader.Append("POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 101\r\n\r\n");
  EXPECT_THAT(reader.error().message, HasSubstr("100 bytes"));
}

TEST(HttpRequestReaderTest, WhatServersCouldReadDifferentlyIsRefused) {
  const std::string post = "POST / HTTP/1.1\r\nHost: h\r\n";
  EXPECT_EQ(StatusOf(post + "Content-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n"), 400);
  EXPECT_EQ(StatusOf(post + "Content-Length: 1\r\nContent-Length: 2\r\n\r\n"), 400);
  EXPECT_EQ(StatusOf(post + "Content-Length: +1\r\n\r\n"), 400);
  EXPECT_EQ(StatusOf(post + "Content-Length: 99999999999999999999999\r\n\r\n"), 400);
  EXPECT_EQ(StatusOf(post + "Content-Length : 1\r\n\r\n"), 400);
  EXPECT_EQ(StatusOf(post + "A: b\r\n folded\r\n\r\n"), 400);
  EXPECT_EQ(StatusOf(post + "Transfer-Encoding: gzip, chunked\r\n\r\n"), 501);
  EXPECT_EQ(StatusOf(post + "Transfer-Encoding: chunked\r\n\r\n2\r\nabc\r\n"), 400);
  EXPECT_EQ(StatusOf(post + "Transfer-Encoding: chunked\r\n\r\nx\r\n"), 400);
  EXPECT_EQ(StatusOf(post + "Transfer-Encoding: chunked, gzip\r\n\r\n"), 400);
  EXPECT_EQ(StatusOf(post + "Transfer-Encoding:\r\n\r\n"), 400);
  EXPECT_EQ(StatusOf("POST / HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n"), 400);
  EXPECT_EQ(StatusOf(post + "Expect: a-miracle\r\n\r\n"), 417);
  EXPECT_EQ(StatusOf("GET /a b HTTP/1.1\r\nHost: h\r\n"), 400);
  EXPECT_EQ(StatusOf("GET /\r\n"), 400);
  EXPECT_EQ(StatusOf("\x16\x03\x01\x02"), 400) << "TLS, at once";
  EXPECT_EQ(StatusOf("PRI * HTTP/2.0\r\n"), 505);
}

}  // namespace
}  // namespace flotilla::http
