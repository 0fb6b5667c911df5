#include "connection/connection.h"
#include "server/current_settings.h"
#include "server/settings_parts.h"
#include "support/ok.h"
#include "support/temp_dir.h"

#include <catch2/catch_test_macros.hpp>

#include <fstream>
#include <string>
#include <sys/stat.h>
#include <vector>

namespace weir::server {
namespace {

Result<LoadedSettings> with_connections(const std::string& text) {
    return load_settings({}, {}, ::weir::test::ok(parse_config(text, "w.toml")));
}

TEST_CASE("connections come from the file or a variable, and a new secret counts as a change") {
    const ::weir::test::TempDir dir;
    const std::string path = dir.path() + "/secret";
    std::ofstream(path) << "first\n";
    REQUIRE(::chmod(path.c_str(), 0600) == 0);
    const std::string text = "[connections.hook]\nurl = 'https://a.example/token'\nsecret_file = '" + path +
                             "'\n[connections.out]\nurl = 'file:///out'\n";
    CurrentSettings current(::weir::test::ok(with_connections(text)));
    CHECK(show_connections(current.now()->settings) == list_text({"hook=https://a.example", "out=file:///out"}));
    CHECK(current.now()->settings.connections->find("hook")->secret == "first");
    std::ofstream(path) << "second\n";
    CHECK(::weir::test::ok(current.take(::weir::test::ok(with_connections(text)), 0)).changed ==
          std::vector<std::string>{"connections"});
    CHECK(current.now()->settings.connections->find("hook")->secret == "second");

    const auto from_variable = load_settings({}, {{"WEIR_CONNECTIONS", "{ out = { url = 'file:///out' } }"}});
    CHECK(show_connections(::weir::test::ok(from_variable).settings) == "out=file:///out");
}

TEST_CASE("a ca_file gets a warning if the URL rules out TLS") {
    const auto f = [](const std::string& url, std::size_t want) {
        CAPTURE(url);
        const LoadedSettings loaded =
            ::weir::test::ok(with_connections("[connections.a]\nca_file = '/ca.pem'\nurl = '" + url + "'\n"));
        REQUIRE(loaded.warnings.size() == want);
        if (want > 0) CHECK(loaded.warnings[0].starts_with("the connection a has a ca_file, but it is not encrypted"));
    };
    for (const char* url : {"redis://a", "clickhouse://u@a/shop", "mysql://u@a/shop?tls=false", "iceberg+http://a"})
        f(url, 1);
    for (const char* url : {"rediss://a", "mysql://u@a/shop", "kafka://a:9092", "mqtt://a", "https://a/hook"})
        f(url, 0);
}

TEST_CASE("the key for readers of a bucket is complete, and is no key that sinks write with") {
    const ::weir::test::TempDir dir;
    const std::string path = dir.path() + "/secret", file = "reader_secret_file = '" + path + "'\n";
    std::ofstream(path) << "hunter2\n";
    REQUIRE(::chmod(path.c_str(), 0600) == 0);
    const std::string bucket = "[connections.a]\nurl = 's3://w@b'\n", id = "reader_key_id = 'r'\n";
    CHECK(::weir::test::ok(with_connections(bucket + id + file)).settings.connections->find("a")->reader_secret ==
          "hunter2");
    const auto refuses = [](const std::string& text, const std::string& why) {
        const auto loaded = with_connections(text);
        return !loaded && loaded.error().detail.find(why) != std::string::npos;
    };
    CHECK(refuses(bucket + id, "set both"));
    CHECK(refuses(bucket + file, "set both"));
    CHECK(refuses("[connections.a]\nurl = 'file:///a'\n" + id + file, "only a connection to S3"));
    CHECK(refuses(bucket + id + file + "secret_file = '" + path + "'", "a secret that sinks write with"));
}

TEST_CASE("a wrong connection is reported with its line, and without its URL") {
    const auto says = [](const Result<LoadedSettings>& loaded, const std::string& where, const std::string& why) {
        REQUIRE_FALSE(loaded);
        INFO(loaded.error().detail);
        CHECK(loaded.error().detail.starts_with(where));
        CHECK(loaded.error().detail.find(why) != std::string::npos);
        CHECK(loaded.error().detail.find("hunter2") == std::string::npos);
    };
    const std::string good = "[connections.a]\nurl = 'file:///a'\n[connections.b]\n";
    says(with_connections(good + "url = 'redis://u:hunter2@h'"), "w.toml:3:", "b: url contains a password");
    says(with_connections(good + "url = 'redis://h'\npassword = 'hunter2'"), "w.toml:3:", "unknown key password");
    says(with_connections(good), "w.toml:3:", "url is missing");
    says(with_connections(good + "url = 'redis://h'\nsecret_file = '/no/such'"), "w.toml:1:", "cannot be read");
    says(with_connections("[connections]\na = 'redis://u:hunter2@h'"), "w.toml:2:", "must be a table");
    says(with_connections("connections = 'redis://u:hunter2@h'"), "w.toml:1:", "expected tables");
    says(load_settings({}, {{"WEIR_CONNECTIONS", "redis://u:hunter2@h"}}), "WEIR_CONNECTIONS:", "inline table");
}

}  // namespace
}  // namespace weir::server
