#include "server/setting_values.h"

#include "base/ascii.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::server {
namespace {

void size_is(const char* text, std::uint64_t want) {
    INFO(text);
    const auto got = parse_size(text);
    REQUIRE(got);
    CHECK(got.value() == want);
}

TEST_CASE("sizes with units") {
    size_is("0", 0);
    size_is("4096", 4096);
    size_is("1KB", 1000);
    size_is("1KiB", 1024);
    size_is("512MiB", 512ull << 20);
    size_is("1.5 GiB", 3ull << 29);
    size_is(" 2GB ", 2'000'000'000);
    size_is("1TiB", 1ull << 40);
    for (const char* text : {"", "MiB", "-1", "1kb", "1 XB", "1e3", "nan", "inf", "5000000TiB", "1MiB2"}) {
        INFO(text);
        CHECK_FALSE(parse_size(text));
    }
}

TEST_CASE("words and lists") {
    for (const char* yes : {"true", "yes", "on", "1"})
        CHECK(parse_bool(yes).value());
    for (const char* no : {"false", "no", "off", "0"})
        CHECK_FALSE(parse_bool(no).value());
    for (const char* neither : {"", "maybe", "TRUE", "2"})
        CHECK_FALSE(parse_bool(neither));
    CHECK(parse_list(" a , b,,c ") == std::vector<std::string>{"a", "b", "c"});
    CHECK(parse_list("a\n b,\r\nc\r\n") == std::vector<std::string>{"a", "b", "c"});
    CHECK(parse_list(" , \n").empty());
    CHECK(trimmed("\t a b ") == "a b");
}

TEST_CASE("what Host may carry, and what no browser sends") {
    for (const char* host : {"a", "weir.example.com", "weir.example.com.", "weir.example.com:8080", "my_service",
                             "xn--bcher-kva.example", "10.0.0.1", "10.0.0.1:80", "::1", "[::1]", "[fe80::1]:8080"}) {
        INFO(host);
        CHECK(is_host(host));
    }
    for (const char* none : {"",       "[\"a\"", "\"b\"]",   "[a]",      "[]",
                             "[",      "]",      "a]:80",    "[::1",     "[::1]x",
                             "[::1]:", "a:",     "a:b",      "a:123456", "a:b:1",
                             ":80",    ".a",     "a..b",     "*",        "*.example.com",
                             "a b",    "a/",     "http://a", "a,b",      "b\u00fccher.example"}) {
        INFO(none);
        CHECK_FALSE(is_host(none));
    }
}

}  // namespace
}  // namespace weir::server
