#include "common/config/address.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/config/own_address.h"

namespace flotilla::config {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr AddressRules kListenRules = {AddressUse::kListen, 20160};
constexpr AddressRules kConnectRules = {AddressUse::kConnect, 2379};

std::string Read(std::string_view text, const AddressRules& rules = kConnectRules) {
  const absl::StatusOr<Address> address = ParseAddress(text, rules);
  return address.ok() ? address->ToString() : std::string(address.status().message());
}

TEST(AddressTest, FormsThatPeopleWrite) {
  const std::pair<const char*, const char*> forms[] = {
      {"pd-1:2380", "pd-1:2380"},
      {"pd-1", "pd-1:2379"},
      {"PD_1.Example.com.:1", "PD_1.Example.com.:1"},
      {" 10.0.0.1:2379\r\n", "10.0.0.1:2379"},
      {"http://10.0.0.1:2379/", "10.0.0.1:2379"},
      {"HTTPS://pd", "pd:2379"},
      {"pd:2379/", "pd:2379"},
      {"[::1]:5", "[::1]:5"},
      {"[::1]", "[::1]:2379"},
      {"http://[0:0:0:0:0:0:0:1]:5", "[::1]:5"},
      {"::1", "[::1]:2379"},
      {"2001:DB8::5", "[2001:db8::5]:2379"},
      {"1:2:3:4:5:6:7:8", "[1:2:3:4:5:6:7:8]:2379"},
      {"1:2:3:4:5:6:7:8:2379", "[1:2:3:4:5:6:7:8]:2379"},
      {"::1:20160", "[::1]:20160"},
      {"[fe80::1%eth0]:5", "[fe80::1%eth0]:5"},
      {"http://[fe80::1%25eth0]:5", "[fe80::1%eth0]:5"},
      {"fe80::1%eth0", "[fe80::1%eth0]:2379"},
      {"[fe80::1%25]:5", "[fe80::1%25]:5"},
      {"0.0.0.0:1", "0.0.0.0:1"},
      {"pd:65535", "pd:65535"},
  };
  for (const auto& [text, canonical] : forms) {
    EXPECT_EQ(Read(text), canonical) << text;
    EXPECT_EQ(Read(canonical), canonical);
  }
}

TEST(AddressTest, ErrorsQuoteTheAddressAndNameTheProblem) {
  const std::pair<const char*, const char*> bad[] = {
      {"", "is not an address"},
      {"http://", "is not an address"},
      {":2379", "the host is missing"},
      {"pd:", "no port after the colon"},
      {"pd:http", "not a number"},
      {"pd:-1", "not a number"},
      {"pd:65536", "above 65535"},
      {"pd:99999999999999999999", "above 65535"},
      {"pd:0", "port 0"},
      {"2379", "a number, not a host"},
      {"10.0.0.256:1", "not an IPv4 address"},
      {"10.0.1:1", "not an IPv4 address"},
      {"p d:1", "' '"},
      {"pd,pd2:1", "','"},
      {"\"pd:1\"", "'\"'"},
      {"p\xC3\xA4:1", "'\\xc3'"},
      {"a..b:1", "empty part"},
      {"ftp://pd:1", "only http:// and https://"},
      {"http://pd:1/pd/api", "no path"},
      {"me@pd:1", "no user"},
      {"[::1", "not closed"},
      {"[::1]5", "only :PORT"},
      {"[10.0.0.1]:5", "not an IPv6 address"},
      {"[fe80::1%]:5", "not an IPv6 address"},
      {"a:b:1", "[IPV6]:PORT"},
      {"2001:db8::1:2379", "write [2001:db8::1]:2379 with port 2379, or [2001:db8::1:2379]"},
  };
  for (const auto& [text, problem] : bad) EXPECT_THAT(Read(text), HasSubstr(problem)) << text;
  EXPECT_THAT(Read("pd 1:2379"), HasSubstr("\"pd 1:2379\""));
  EXPECT_THAT(Read(std::string(300, 'a')), HasSubstr("253"));
  EXPECT_LT(Read(std::string(300'000, '\xFF')).size(), 600u);
}

TEST(AddressTest, AServerMayListenOnAllAddressesAndAnyPort) {
  EXPECT_EQ(Read(":20160", kListenRules), ":20160");
  EXPECT_EQ(Read("[::]:0", kListenRules), "[::]:0");
  EXPECT_EQ(Read("0.0.0.0", kListenRules), "0.0.0.0:20160");
  EXPECT_THAT(Read("pd", {AddressUse::kListen}), HasSubstr("the port is missing"));
  EXPECT_THAT(Read("[fe80::1%eth0]:1", {AddressUse::kAdvertise}), HasSubstr("zone"));
}

TEST(AddressTest, ListsHaveCommasOrSpaces) {
  const auto read = [](std::string_view text) {
    std::vector<std::string> texts;
    const auto addresses = ParseAddresses(text, kConnectRules);
    if (!addresses.ok()) return std::vector{std::string(addresses.status().message())};
    for (const Address& address : *addresses) texts.push_back(address.ToString());
    return texts;
  };
  EXPECT_THAT(read("a:1, http://b:2,,c ,a:1\n"), ElementsAre("a:1", "b:2", "c:2379"));
  EXPECT_THAT(read("a:1 b:2"), ElementsAre("a:1", "b:2"));
  EXPECT_THAT(read(" , "), IsEmpty());
  EXPECT_THAT(read("a:1,b:x"), ElementsAre(HasSubstr("\"b:x\"")));
}

TEST(OwnAddressTest, InterfacesWithADefaultRouteComeFirst) {
  std::vector<InterfaceAddress> addresses = {{"docker0", "172.17.0.1"},
                                             {"eth0", "2001:db8::9"},
                                             {"wlan0", "10.0.0.8"},
                                             {"eth0", "10.0.0.9"},
                                             {"docker0", "fd00::1"}};
  SortByRoute(addresses,
              "Iface\tDestination\tGateway\tFlags\tRefCnt\tUse\tMetric\tMask\tMTU\tWindow\tIRTT\n"
              "wlan0\t00000000\t0100000A\t0003\t0\t0\t600\t00000000\t0\t0\t0\n"
              "eth0\t00000000\t0100000A\t0003\t0\t0\t100\t00000000\t0\t0\t0\n"
              "docker0\t000011AC\t00000000\t0001\t0\t0\t0\t0000FFFF\t0\t0\t0\n",
              "00000000000000000000000000000000 00 00000000000000000000000000000000 00 "
              "fe800000000000000000000000000001 00000400 00000000 00000000 00000003 eth0\n"
              "00000000000000000000000000000000 00 00000000000000000000000000000000 00 "
              "00000000000000000000000000000000 ffffffff 00000001 00000000 00200200 lo\n");
  std::vector<std::string> order;
  for (const InterfaceAddress& address : addresses) order.push_back(address.host);
  EXPECT_THAT(order, ElementsAre("10.0.0.9", "10.0.0.8", "2001:db8::9", "172.17.0.1", "fd00::1"));
}

std::string Advertised(const std::string& listen, const std::string& advertise,
                       const std::vector<InterfaceAddress>& own) {
  const auto address = AdvertisedAddress(listen, advertise, own);
  return address.ok() ? *address : std::string(address.status().message());
}

TEST(OwnAddressTest, AllAddressesAreNeverAdvertised) {
  const std::vector<InterfaceAddress> both = {{"eth0", "2001:db8::9"}, {"eth0", "10.0.0.9"}};
  EXPECT_EQ(Advertised("10.0.0.1:1", "", both), "10.0.0.1:1");
  EXPECT_EQ(Advertised("0.0.0.0:1", "store:2", both), "store:2");
  EXPECT_EQ(Advertised("0.0.0.0:1", "", both), "10.0.0.9:1");
  EXPECT_EQ(Advertised("[::]:1", "", both), "[2001:db8::9]:1");
  EXPECT_EQ(Advertised(":1", "", both), "[2001:db8::9]:1");
  EXPECT_EQ(Advertised("10.0.0.1:1", "0.0.0.0:2", both), "10.0.0.9:2");
  EXPECT_EQ(Advertised("[::ffff:0.0.0.0]:1", "", both), "[2001:db8::9]:1");
  EXPECT_THAT(Advertised("0.0.0.0:1", "", {}), HasSubstr("listen: 0.0.0.0:1 stands for all"));
  EXPECT_THAT(Advertised("h:1", "[::]:1", {}), HasSubstr("advertise: [::]:1 stands for all"));
  EXPECT_THAT(Advertised("[fe80::1%eth0]:1", "", both), HasSubstr("--advertise"));
}

TEST(OwnAddressTest, WithoutAPortTheOneToListenAtIsAdvertised) {
  const std::string advertise = Read("node-1", {AddressUse::kAdvertise});
  EXPECT_EQ(Advertised("0.0.0.0:20161", advertise, {}), "node-1:20161");
  EXPECT_EQ(Read(advertise, {AddressUse::kAdvertise}), advertise);
  EXPECT_EQ(DescribeAdvertised("0.0.0.0:20161", advertise, "node-1:20161"), "");
}

TEST(OwnAddressTest, TheStatusAddressHasTheSameHost) {
  EXPECT_EQ(WithHostOf("10.0.0.9:1", "0.0.0.0:2"), "10.0.0.9:2");
  EXPECT_EQ(WithHostOf("[::1]:1", ":2"), "[::1]:2");
  EXPECT_EQ(WithHostOf("10.0.0.9:1", "127.0.0.1:2"), "127.0.0.1:2");
  EXPECT_EQ(WithHostOf("10.0.0.9:1", ""), "");
}

TEST(OwnAddressTest, AnyFreePortIsReplacedByTheOneThatWasFound) {
  EXPECT_EQ(WithPortOf("10.0.0.9:0", "0.0.0.0:1234"), "10.0.0.9:1234");
  EXPECT_EQ(WithPortOf("proxy:1", "0.0.0.0:1234"), "proxy:1");
  EXPECT_EQ(WithPortOf("", "0.0.0.0:1234"), "");
}

TEST(OwnAddressTest, AReplacedAddressIsDescribed) {
  EXPECT_EQ(DescribeAdvertised("h:1", "", "h:1"), "");
  EXPECT_THAT(DescribeAdvertised("0.0.0.0:1", "", "10.0.0.9:1"), HasSubstr("10.0.0.9:1"));
}

}  // namespace
}  // namespace flotilla::config
