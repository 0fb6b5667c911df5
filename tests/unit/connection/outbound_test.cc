// Nothing here opens a socket or looks up a name: the addresses are only arguments.
#include "connection/outbound.h"

#include "base/reason.h"
#include "connection/request.h"
#include "support/ok.h"

#include <catch2/catch_test_macros.hpp>

#include <optional>
#include <string>
#include <vector>

namespace weir::connection {
namespace {

// "yes", "never", or the entry that is lacking. `to` is what the URL says, and `ip` what its name has led to.
std::string outbound_verdict(const Outbound& outbound, const std::string& to, const std::string& ip = "") {
    const os::HostPort server = ::weir::test::ok(os::parse_host_port(to));
    os::SocketAddress address;
    REQUIRE(os::parse_literal({ip.empty() ? server.host : ip, server.port}, address));
    const Status checked = check_address(outbound, server, address);
    if (checked) CHECK(check_host(outbound, server));
    if (checked) return "yes";
    CHECK(checked.error().code == Errc::forbidden);
    return checked.error().reason == Reason::host_not_allowed ? checked.error().subject : "never";
}

TEST_CASE("outbound: an entry is a name, a pattern or a network, with or without a port") {
    for (const char* good :
         {"*", "hooks.slack.com", "DB.internal.:5432", "*.db.internal:5432", "10.0.3.0/24", "n1", "10.0.3.0/24:5432",
          "10.0.3.7", "fd12::/16", "[fd12::/16]:443", "[fd12::1]", "127.0.0.1:5432", "localhost:80", "[::1]:80"}) {
        CAPTURE(good);
        CHECK(check_allow_entry(good));
    }
    for (const char* bad : {"",
                            ":",
                            "[",
                            "[]",
                            "*.",
                            "**",
                            "*:443",
                            "a.*.com",
                            "*slack.com",
                            ".com",
                            "https://a.example",
                            "a.example/path",
                            "a b",
                            "a.example:0",
                            "a.example:65536",
                            "a.example:",
                            "10.0.3",
                            "10.0.3.*",
                            "10.0.3.1/24",
                            "@a",
                            "127.0.0.1",
                            "127.0.0.0/8",
                            "localhost",
                            "::1",
                            "169.254.169.254",
                            "169.254.169.254:80",
                            "0.0.0.0:80",
                            "fe80::1"}) {
        CAPTURE(bad);
        CHECK(!check_allow_entry(bad));
    }
    CHECK((allows_every_host("*") && allows_every_host("0.0.0.0/0") && allows_every_host("[::/0]:443")));
    CHECK((!allows_every_host("*.com") && !allows_every_host("10.0.0.0/8")));
}

TEST_CASE("outbound: a host must be listed by its name or by its address") {
    const Outbound listed{{"hooks.slack.com", "*.db.internal:5432", "10.0.3.0/24", "[fd12::/16]:443"}};
    const auto f = [&](const char* to, const char* ip, const char* want) {
        CAPTURE(to, ip);
        CHECK(outbound_verdict(listed, to, ip) == want);
    };
    f("hooks.slack.com:443", "192.0.2.1", "yes");
    f("Hooks.Slack.com.:8443", "192.0.2.1", "yes");
    f("xhooks.slack.com:443", "192.0.2.1", "xhooks.slack.com:443");
    f("hooks.slack.com.example:443", "192.0.2.1", "hooks.slack.com.example:443");
    f("a.b.db.internal:5432", "10.9.9.9", "yes");
    f("a.db.internal:5433", "10.9.9.9", "a.db.internal:5433");
    f("db.internal:5432", "10.9.9.9", "db.internal:5432");
    f("adb.internal:5432", "10.9.9.9", "adb.internal:5432");
    f("any.example:1", "10.0.3.255", "yes");
    f("any.example:1", "::ffff:10.0.3.1", "yes");
    f("10.0.4.0:1", "", "10.0.4.0:1");
    f("[fd12::5]:443", "", "yes");
    f("[fd12::5]:80", "", "[fd12::5]:80");
    CHECK(outbound_verdict({}, "192.0.2.1:443") == "192.0.2.1:443");
    // Such a name is refused before it is looked up.
    CHECK(!check_host({{"hooks.slack.com", "10.0.3.0/24:5432"}}, {"other.example", 443}));
}

TEST_CASE("outbound: no entry allows link-local, unspecified or metadata addresses") {
    const Outbound all{{"*", "0.0.0.0/0", "::/0", "169.254.0.0/16", "a.example:80"}};
    for (const char* ip : {"169.254.169.254",
                           "169.254.0.0",
                           "169.254.255.255",
                           "169.254.170.2",
                           "0.0.0.0",
                           "0.1.2.3",
                           "::",
                           "fe80::1",
                           "febf::1",
                           "::ffff:169.254.169.254",
                           "::ffff:0.0.0.0",
                           "::169.254.169.254",
                           "64:ff9b::169.254.169.254",
                           "64:ff9b::127.0.0.1",
                           "fd00:ec2::254",
                           "fd00:ec2::23",
                           "fd20:ce::254",
                           "168.63.129.16",
                           "100.100.100.200",
                           "192.0.0.192",
                           "224.0.0.1",
                           "255.255.255.255",
                           "ff02::1"}) {
        CAPTURE(ip);
        CHECK(outbound_verdict(all, "a.example:80", ip) == "never");
        CHECK(!check_host(all, {ip, 80}));
    }
    for (const char* ip : {"169.253.255.255", "169.255.0.0", "1.0.0.0", "100.100.100.201", "64:ff9b::192.0.2.1",
                           "223.255.255.255", "2001:db8::1"}) {
        CAPTURE(ip);
        CHECK(outbound_verdict(all, "a.example:80", ip) == "yes");
    }
}

TEST_CASE("outbound: loopback needs an entry of its own, and the ports of nodes are closed") {
    const Outbound wide{{"*", "0.0.0.0/0:80", "a.example:80"}};
    CHECK(outbound_verdict(wide, "a.example:80", "127.0.0.1") == "127.0.0.1:80");
    CHECK(outbound_verdict(wide, "a.example:80", "::ffff:127.8.8.8") == "127.8.8.8:80");
    CHECK(outbound_verdict(wide, "[::1]:80") == "[::1]:80");
    CHECK(outbound_verdict(wide, "localhost:80") == "localhost:80");
    const Outbound local{{"*", "localhost:80", "127.0.0.2:81", "127.0.0.1:8080"},
                         {{"0.0.0.0", 8080}, {"192.0.2.2", 7400}}};
    CHECK(outbound_verdict(local, "127.0.0.1:80") == "yes");
    CHECK(outbound_verdict(local, "[::1]:80") == "yes");
    CHECK(outbound_verdict(local, "127.0.0.2:80") == "127.0.0.2:80");
    CHECK(outbound_verdict(local, "a.example:81", "127.0.0.2") == "yes");
    CHECK(outbound_verdict(local, "127.0.0.1:8080") == "never");
    CHECK(outbound_verdict(local, "198.51.100.77:8080") == "yes");
    CHECK(outbound_verdict(local, "a.example:7400", "::ffff:192.0.2.2") == "never");
    CHECK(outbound_verdict(local, "192.0.2.2:7401") == "yes");
    CHECK(outbound_verdict(local, "192.0.2.3:7400") == "yes");
}

TEST_CASE("outbound: a connector's process gets the list, also if that is empty") {
    using Rules = std::optional<Outbound>;
    for (const Rules& rules : {Rules(), Rules(Outbound()), Rules({{"*", "[::1]:80"}, {{"::", 1}, {"n2", 7400}}})}) {
        Connection sent, received;
        sent.outbound = rules;
        sent.headers = {"A: b"};
        sent.cert_file = "/a.crt";
        sent.key_file = "/a.key";
        received.set_options(sent.options());
        CHECK(received == sent);
    }
}

TEST_CASE("a request's connection leads to these servers") {
    const auto f = [](const char* url, const std::string& want, const char* secret = "") {
        CAPTURE(url);
        const Connection made = ::weir::test::ok(requested_connection("c", {url, secret}));
        CHECK(made.outbound == Outbound());
        std::string servers;
        for (const os::HostPort& server : ::weir::test::ok(servers_of(made)))
            servers += server.text() + ' ';
        CHECK(servers == want + ' ');
    };
    f("https://hooks.example/T/token?a=b", "hooks.example:443");
    f("http://[fd12::1]", "[fd12::1]:80");
    f("postgresql://u:p@a,b:6432/shop?sslmode=require&connect_timeout=3&target_session_attrs=read-write",
      "a:5432 b:6432");
    f("clickhouse://u@ch/shop?tls=true", "ch:8443");
    f("rediss://:p@cache/2", "cache:6379");
    f("smtps://u@mail?from=a@b.c&to=d@e.f", "mail:465", "p");
    f("smtp://mail?from=a@b.c&to=d@e.f", "mail:25");
    f("s3://KEY@lake/in?region=eu-west-1", "lake.s3.eu-west-1.amazonaws.com:443", "s");
    f("s3://KEY@my.lake", "s3.us-east-1.amazonaws.com:443", "s");
    f("s3://KEY@lake?endpoint=http://minio:9000/", "minio:9000", "s");
    f("s3://KEY@lake?endpoint=https://oss.example&addressing_style=virtual", "lake.oss.example:443", "s");
}

TEST_CASE("a request names no file, no socket, no free option and no identity of the server") {
    const auto f = [](const Request& request, const char* why) {
        CAPTURE(request.url);
        const Result<Connection> made = requested_connection("c", request);
        REQUIRE(!made);
        CAPTURE(made.error().detail);
        CHECK(made.error().code == Errc::invalid_argument);
        CHECK(made.error().detail.find(why) != std::string::npos);
        CHECK(made.error().detail.find("sesame") == std::string::npos);
    };
    for (const char* url : {"file:///sesame", "kafka://a:9092", "mongodb://a/shop", "iceberg+https://a/sesame"})
        f({url}, "a request can add");
    f({"mysql://u@a/shop"}, "Add mysql:// in the settings, or with `weir connection add`");
    f({"mqtt://a"}, "Add mqtt:// in the settings");
    for (const char* url : {"postgresql://u@/shop", "postgresql://u@%2Frun%2Fpostgresql/shop", "postgresql://u@a,/shop",
                            "postgresql://u@:5432/shop", "postgresql://u@[a.example]/shop", "http://a:0/sesame",
                            "http://a%2eb/sesame", "http://a#b/", "http://a\\b/", "http://{host}/", "redis://a,b"})
        f({url}, "needs a host");
    for (const char* option : {"passfile=/sesame", "sslkey=/k", "sslrootcert=/c", "service=s", "hostaddr=192.0.2.1",
                               "host=/run", "options=-c", "password=sesame", "%68ost=b", "sslmode", "&",
                               "sslmode=a%20b", "sslmode=require&sslmode=disable"})
        f({std::string("postgresql://u@a/shop?") + option}, "only the options");
    f({"postgresql://a/shop"}, "needs a user");
    f({"postgresql://u@a/sh%00op"}, "control character");
    f({"postgresql://u@a,b,c,d,e,f,g,h,i/shop"}, "at most 8");
    f({"postgresql://u:sesame@a/shop", "sesame"}, "secret must be left out");
    f({"s3://lake"}, "needs a key");
    f({"s3://KEY@lake"}, "needs a key");
    f({"s3://lake", "sesame"}, "needs a key");
    f({"s3://KEY@lake?region=a.b", "sesame"}, "needs a region");
    f({"s3://KEY%0D%0AA@lake", "sesame"}, "control character");
    f({"smtp://u@a?from=a@b.c&to=d@e.f"}, "needs both");
    f({"redis://a", "open\nsesame"}, "control character");
    f({"redis://a", std::string(8193, 's')}, "8 KiB");
    f({"redis://a", "", {"A: sesame"}}, "only a webhook");
    f({"https://a", "", {"Host: sesame"}}, "cannot have host");
    f({"https://a", "", {"A: sesame\r\nB: c"}}, "printable ASCII");
    f({"https://a", "", std::vector<std::string>(21, "A: b")}, "at most 20");
    f({"https://a", "", {}, std::string(256 * 1024 + 1, 'c')}, "256 KiB");
}

TEST_CASE("a request with a certificate needs a URL that uses TLS") {
    const auto f = [](const char* url, bool is_accepted) {
        CAPTURE(url);
        const Result<Connection> made = requested_connection("c", {url, "secret", {}, "a certificate"});
        REQUIRE(made.has_value() == is_accepted);
        if (!made) CHECK(made.error().detail.starts_with("ca is given, but url does not use TLS"));
    };
    for (const char* url : {"redis://a", "clickhouse://u@a/shop", "http://a/hook", "s3://KEY@lake?endpoint=http://a",
                            "postgresql://u@a/shop?sslmode=disable"})
        f(url, false);
    for (const char* url : {"rediss://a", "clickhouse://u@a/shop?tls=true", "https://a/hook", "s3://KEY@lake",
                            "postgresql://u@a/shop", "smtp://u@a?from=a@b.c&to=d@e.f"})
        f(url, true);
}

TEST_CASE("a receiver that quotes a request's header shows no token") {
    const Connection made = ::weir::test::ok(
        requested_connection("c", {"https://a/hook-path", "", {"Authorization: Bearer open-sesame", "Version: 2"}}));
    CHECK(made.without_secrets("v2: Bearer open-sesame, open-sesame at /hook-path") ==
          "v2: (hidden), (hidden) at (hidden)");
}

}  // namespace
}  // namespace weir::connection
