#include "server/settings.h"
#include "server/settings_parts.h"
#include "support/ok.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::server {
namespace {

TEST_CASE("listeners are read from the file and from a variable, and shown as they are written") {
    const std::string text =
        R"([{ address = "127.0.0.1:7000", stream = "a", format = "lines" }, )"
        R"({ address = "127.0.0.1:7001", stream = "a", format = "lines", proxy_protocol = true }, )"
        R"({ address = "[::]:5514", stream = "b.c", format = "syslog", from = ["10.0.0.0/8", "::1"] }])";
    const ConfigFile file = ::weir::test::ok(parse_config("[tcp]\nlisteners = " + text, "w.toml"));
    CHECK(show_listeners(::weir::test::ok(load_settings({}, {}, file)).settings) == text);
    CHECK(show_listeners(::weir::test::ok(load_settings({}, {{"WEIR_TCP_LISTENERS", text}})).settings) == text);
    CHECK(::weir::test::ok(load_settings({}, {{"WEIR_TCP_LISTENERS", ""}}, file)).settings.tcp_listeners.empty());
}

TEST_CASE("a wrong listener is reported with its line and what to change") {
    const auto says = [](const std::string& fields, const std::string& want) {
        const std::string text =
            "[tcp]\nlisteners = [\n{ address = '127.0.0.1:1', stream = 'a' },\n{ " + fields + " }]";
        const auto loaded = load_settings({}, {}, ::weir::test::ok(parse_config(text, "w.toml")));
        REQUIRE_FALSE(loaded);
        INFO(loaded.error().detail);
        CHECK(loaded.error().detail.starts_with("w.toml:4: tcp.listeners: expected "));
        CHECK(loaded.error().detail.find("; listener 2: " + want) != std::string::npos);
    };
    says("stream = 'a'", "address is missing");
    says("address = '127.0.0.1:2'", "stream is missing");
    says("address = '127.0.0.1:1', stream = 'b'", "another listener already has the address 127.0.0.1:1");
    says("address = '0.0.0.0:2', stream = 'a'", "other machines can reach 0.0.0.0:2");
    says("address = 'a.example:2'", R"(address "a.example:2" is not an IP address)");
    says("address = 2", "address must be a string, not an integer");
    says("stream = 'a b'", R"(stream "a b" is not a valid name)");
    says("format = 'json'", R"(format "json" is neither lines nor syslog)");
    says("from = []", "from is empty");
    says("from = '10.0.0.0/8'", "from must be a list, not a string");
    says("from = ['10.1.2.3/8']", R"(from "10.1.2.3/8" has bits set after its prefix)");
    says("tls = 'yes'", "tls must be a boolean");
    says("adress = ''", "unknown key adress; did you mean address?");

    const auto of_variable = [](const char* text) {
        return load_settings({}, {{"WEIR_TCP_LISTENERS", text}}).error().detail;
    };
    CHECK(of_variable("127.0.0.1:1").ends_with("; this is not a list in TOML"));
    CHECK(of_variable("[{ address = '127.0.0.1:1', stream = 'a', tls = true }]") ==
          "WEIR_TCP_LISTENERS: a listener with tls = true needs tls.cert_file and tls.key_file");
}

}  // namespace
}  // namespace weir::server
