#include "connection/url.h"

#include "connection/connection.h"

#include <catch2/catch_test_macros.hpp>

#include <string>

namespace weir::connection {
namespace {

TEST_CASE("an origin has a scheme, a host and perhaps a port") {
    CHECK(parse_origin("https://a.example").value_or(HttpUrl()).server.text() == "a.example:443");
    CHECK(parse_origin("http://[fd00::a]").value_or(HttpUrl()).server.text() == "[fd00::a]:80");
    for (const char* text : {"a.example", "ftp://a", "http://", "http://a/b", "http://a/", "http://a?b", "http://a#b",
                             "http://u@a", "http://@a", "http://a:99999999999"})
        CHECK_FALSE(parse_origin(text));
}

TEST_CASE("the target of an HTTP URL is its path and its query") {
    const auto f = [](const char* text, const std::string& want) {
        const HttpUrl url = parse_http_url(text).value_or(HttpUrl());
        CHECK(concat(url.origin, ' ', url.target) == want);
    };
    f("https://a:1", "https://a:1 /");
    f("https://a?next=/b@c", "https://a /?next=/b@c");
    f("http://a/b/../%2F?c=d", "http://a /b/../%2F?c=d");
    f("http://u:p@a/", " ");
    f("http://a/b c", " ");
}

TEST_CASE("a password is taken only from before the hosts") {
    const auto f = [](std::string url, const std::string& password, const std::string& rest) {
        CHECK(take_password(url) == password);
        CHECK(url == rest);
    };
    f("redis://u:a%2Fb:c@d@h:1/2", "a/b:c@d", "redis://u@h:1/2");
    f("redis://:p@h", "p", "redis://@h");
    f("redis://u:@h", "", "redis://u@h");
    f("smtp://h:25?from=a:b@c", "", "smtp://h:25?from=a:b@c");
    f("u:p@h", "", "u:p@h");
}

TEST_CASE("Amazon's regions in China have their own domain") {
    const Url bucket{"s3", "", "lake", "", ""};
    CHECK(s3_origin(bucket, "", "eu-central-1") == "https://lake.s3.eu-central-1.amazonaws.com");
    CHECK(s3_origin(bucket, "", "cn-north-1") == "https://lake.s3.cn-north-1.amazonaws.com.cn");
}

TEST_CASE("a query has options with and without values") {
    std::string seen;
    for (const auto& [name, value] : query_options("a=1=2&b&&c=&d=%20"))
        append_all(seen, name, ':', value, ';');
    CHECK(seen == "a:1=2;b:;:;c:;d:%20;");
}

}  // namespace
}  // namespace weir::connection
