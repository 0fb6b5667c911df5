#include "cli/key_command.h"

#include "capture.h"
#include "cli/detail/json.h"
#include "os/digest.h"
#include "server/settings.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::cli {
namespace {

std::string created(const std::string& name, const std::string& role, OutputFormat format) {
    const test::Capture capture;
    const Result<Exit> exit = run_key_create(capture.console, name, role, format);
    REQUIRE(exit);
    CHECK(exit.value() == Exit::ok);
    CHECK(capture.err().empty() == (format != OutputFormat::table));
    return capture.out();
}

TEST_CASE("a server accepts the created key with the line that was printed") {
    const std::string out = created("ops", "admin", OutputFormat::table);
    const std::string key = out.substr(0, out.find('\n'));
    CHECK(key.size() == 64);
    const auto file = server::parse_config("[auth]\nkeys = [\n" + out.substr(key.size() + 1) + "]\n", "weir.toml");
    REQUIRE(file);
    const auto loaded = server::load_settings({}, {}, file.value());
    REQUIRE(loaded);
    std::vector<auth::ApiKey> keys = loaded.value().settings.door.keys;
    CHECK_FALSE(std::exchange(keys.at(0).scram, "").empty());  // the settings have checked it against the digest
    CHECK(keys == std::vector<auth::ApiKey>{{"ops", os::Sha256().of(key), auth::Role::admin}});
}

TEST_CASE("a created key as JSON") {
    const auto rows = parse_json(created("shop.till-1", "writer", OutputFormat::json));
    REQUIRE(rows);
    const Json& row = rows.value().at(0);
    CHECK(row.at("name") == "shop.till-1");
    CHECK(row.at("role") == "writer");
    CHECK(row.at("sha256") == os::hex_of(os::Sha256().of(row.at("key").get<std::string>())));
    CHECK(created("a", "reader", OutputFormat::csv) != created("a", "reader", OutputFormat::csv));
}

TEST_CASE("a key needs a name and a role that a server accepts") {
    const auto refused = [](const std::string& name, const std::string& role, const std::string& why) {
        const test::Capture capture;
        const Result<Exit> exit = run_key_create(capture.console, name, role, OutputFormat::table);
        REQUIRE_FALSE(exit);
        CHECK(exit.error().detail.find(why) != std::string::npos);
        CHECK(capture.out().empty());
    };
    refused("", "admin", "1 to 64 letters");
    refused("two words", "admin", "1 to 64 letters");
    refused(std::string(65, 'a'), "admin", "1 to 64 letters");
    refused("root", "admin", "is not \"root\"");
    refused("ops", "owner", "reader, writer or admin, not \"owner\"");
}

}  // namespace
}  // namespace weir::cli
