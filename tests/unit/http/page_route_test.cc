#include "http/routes/page_route.h"

#include "page/page.h"

#include <catch2/catch_test_macros.hpp>

#include <string>

using namespace weir;
using namespace weir::http;

namespace {

std::string asset(std::string_view name) {
    return "/assets/" + std::string(page::version()) + '/' + std::string(name);
}

bool contains(std::string_view text, std::string_view part) {
    return text.find(part) != std::string_view::npos;
}

}  // namespace

TEST_CASE("wants_html") {
    auto f = [](std::string_view accept, bool want) {
        INFO(accept);
        CHECK(wants_html(accept) == want);
    };
    f("text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8", true);
    f("Text/HTML", true);
    f("application/json, text/html;level=1", true);
    f("*/*", false);
    f("", false);
    f("text/html;q=0", false);
    f("text/html; q=0.0", false);
    f("text/htmlx", false);
    f(",,", false);
}

TEST_CASE("the shell finds its files from any depth, and below a prefix that is told") {
    auto f = [](std::string_view path, std::string_view prefix, std::string_view want) {
        RequestHead head;
        head.forwarded_prefix = prefix;
        const Answer a = page_shell(head, path);
        INFO(path << " " << prefix << "\n" << a.body);
        CHECK(a.status == 200);
        CHECK(contains(a.body, "\"" + std::string(want) + "assets/" + std::string(page::version()) + "/app.js\""));
        CHECK_FALSE(contains(a.body, "@assets@"));
        CHECK(contains(a.headers, "Content-Security-Policy: default-src 'none'"));
    };
    f("/", "", "");
    f("/streams", "", "");
    f("/s/orders", "", "../");
    f("/s/orders/", "", "../../");
    f("/s/orders/p/3/o/9", "", "../../../../../");
    f("/s/orders", "/tools/weir", "/tools/weir/");
    f("/", "/weir/", "/weir/");
    f("/", "/", "/");
    // What could leave the attribute, or lead to another host, is no prefix.
    f("/", "/\"><script>", "");
    f("/", "//evil.example", "");
    f("/", "javascript:alert(1)", "");
    f("/s/x", std::string(300, '/'), "../");
}

TEST_CASE("an unchanged shell is 304, without a body") {
    RequestHead head;
    const std::string tag = "\"" + std::string(page::version()) + "\"";
    head.if_none_match = tag;
    const Answer a = page_shell(head, "/");
    CHECK(a.status == 304);
    CHECK(a.body.empty());
    CHECK(contains(a.headers, "ETag: " + tag));
    head.if_none_match = "\"another\"";
    CHECK(page_shell(head, "/").status == 200);
}

TEST_CASE("a file comes compressed where that is taken; another version's is not there") {
    RequestHead head;
    head.accept_encoding = "br, gzip";
    const Answer packed = page_asset(head, asset("app.js"));
    CHECK(packed.status == 200);
    CHECK(contains(packed.headers, "Content-Encoding: gzip"));
    CHECK(contains(packed.headers, "immutable"));
    CHECK(packed.body == page::find("app.js")->gzip);
    head.accept_encoding = "identity, gzip;q=0";
    const Answer plain = page_asset(head, asset("app.js"));
    CHECK(plain.body.size() == page::find("app.js")->size);
    CHECK_FALSE(contains(plain.headers, "Content-Encoding"));
    for (const std::string& path : {asset(""), asset("no.js"), asset("../app.js"), std::string("/assets/"),
                                    std::string("/assets/app.js"), std::string("/assets/0000000000000000/app.js")})
        CHECK(page_asset(head, path).status == 404);
}
