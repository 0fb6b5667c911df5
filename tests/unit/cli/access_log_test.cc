#include "cli/produce/access_log.h"

#include <catch2/catch_test_macros.hpp>

#include <string>

namespace weir::cli {
namespace {

TEST_CASE("a line of an access log is an event") {
    const std::string time = "[05/Mar/2026:08:15:00 +0100]";
    const std::string begin = R"({"timestamp":"05/Mar/2026:08:15:00 +0100","ip":"203.0.113.7")";
    const auto f = [&](const std::string& line, const std::string& want) {
        INFO(line);
        const auto event = access_log_event(line);
        CHECK(event.value_or("none") == want);
    };
    f("203.0.113.7 - - " + time + R"( "GET /p/mug?size=l HTTP/1.1" 200 5120 "https://shop.example/" "Mozilla/5.0")",
      begin + R"(,"method":"GET","path":"/p/mug?size=l","protocol":"HTTP/1.1","status":200,"bytes":5120,)"
              R"("referrer":"https://shop.example/","agent":"Mozilla/5.0"})");
    f("203.0.113.7 - anna b " + time + R"( "POST /cart HTTP/2.0" 302 - "-" "-")",
      begin + R"(,"user":"anna b","method":"POST","path":"/cart","protocol":"HTTP/2.0","status":302})");
    // No request at all: a TLS handshake, a connection that was closed.
    f("203.0.113.7 - - " + time + R"( "\x16\x03\x01" 400 157 "-" "-")",
      begin + R"(,"request":"\\x16\\x03\\x01","status":400,"bytes":157})");
    f("203.0.113.7 - - " + time + R"( "-" 408 0)", begin + R"(,"status":408,"bytes":0})");
    // Apache's \" and nginx's \x22; letters as bytes; a field of one's own at the end.
    f("203.0.113.7 - - " + time + R"( "GET /\xC3\xBC\xFF HTTP/1.1" 200 1 "-" "a \"b\" \x22c\x22 \xC3\xBC" "10.0.0.1")",
      begin +
          R"(,"method":"GET","path":"/\\xC3\\xBC\\xFF","protocol":"HTTP/1.1","status":200,"bytes":1,"agent":"a \"b\" \"c\" ü","rest":"\"10.0.0.1\""})");
    f("shop.example:443 203.0.113.7 - - " + time + R"( "GET / HTTP/1.1" 200 1)",
      R"({"timestamp":"05/Mar/2026:08:15:00 +0100","host":"shop.example:443","ip":"203.0.113.7","method":"GET","path":"/","protocol":"HTTP/1.1","status":200,"bytes":1})");
    for (const std::string& line : {std::string(), std::string("nope"), "203.0.113.7 - - " + time,
                                    "203.0.113.7 - - " + time + " \"GET / HTTP/1.1", "a - - " + time + " \"GET /\" x 1",
                                    "a - - " + time + " \"GET /\" 200 x"})
        f(line, "none");
}

}  // namespace
}  // namespace weir::cli
