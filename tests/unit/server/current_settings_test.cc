#include "server/current_settings.h"

#include "server/config_file.h"
#include "support/certificate.h"
#include "support/temp_dir.h"
#include "tls/context.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>
#include <string>

namespace weir::server {
namespace {

const std::string digest_of_as(64, 'a'), digest_of_bs(64, 'b');

LoadedSettings read_from(const std::string& text) {
    const auto file = parse_config(text, "w.toml");
    REQUIRE(file);
    auto loaded = load_settings({}, {}, file.value());
    if (!loaded) FAIL(loaded.error().detail);
    return std::move(loaded).value();
}

std::string with_key(const std::string& digest, const std::string& more = {}) {
    return more + "[auth]\nkeys = [{ name = \"ops\", role = \"admin\", sha256 = \"" + digest + "\" }]\n";
}

constexpr std::int64_t now_ms = 1'700'000'000'000;

using Names = std::vector<std::string>;

}  // namespace

TEST_CASE("what may change while a node runs does, and the rest waits for its next start") {
    CurrentSettings now(read_from("http.hosts = [\"a\"]\nnode.id = \"n1\"\ninsecure = true\n"));
    const auto taken =
        now.take(read_from("http.hosts = [\"b\"]\nnode.id = \"n2\"\nui.label = \"prod\"\ninsecure = true\n"), now_ms);
    REQUIRE(taken);
    CHECK(taken.value().changed == Names{"http.hosts", "ui.label"});
    CHECK(taken.value().waiting == Names{"node.id"});
    CHECK(now.now()->settings.door.hosts == Names{"b"});
    CHECK(now.now()->settings.door.label == "prod");
    const auto shown = [&](const char* name) {
        const auto all = now.now()->effective;
        const auto found = std::ranges::find(all, name, &EffectiveSetting::name);
        REQUIRE(found != all.end());
        return found->value + " " + found->source;
    };
    CHECK(shown("http.hosts") == "b w.toml:1");
    CHECK(shown("ui.label") == "prod w.toml:3");
    CHECK(shown("node.id") == "n1 w.toml:2");
    // The same once more: only what waits is told.
    const auto again =
        now.take(read_from("http.hosts = [\"b\"]\nnode.id = \"n2\"\nui.label = \"prod\"\ninsecure = true\n"), now_ms);
    REQUIRE(again);
    CHECK(again.value().changed.empty());
    CHECK(again.value().waiting == Names{"node.id"});
}

TEST_CASE("a reload opens no server without keys to a proxy") {
    CurrentSettings now(read_from(""));
    CHECK(!now.take(read_from("insecure = true\nhttp.hosts = [\"a\"]\n"), now_ms));
    REQUIRE(now.take(read_from("insecure = true\n"), now_ms));
    CHECK(!now.now()->settings.door.is_insecure);
}

TEST_CASE("a key that is exchanged under its name is a change") {
    CurrentSettings now(read_from(with_key(digest_of_as)));
    const auto taken = now.take(read_from(with_key(digest_of_bs)), now_ms);
    REQUIRE(taken);
    CHECK(taken.value().changed == Names{"auth.keys"});
    CHECK(now.now()->settings.door.keys == read_from(with_key(digest_of_bs)).settings.door.keys);
}

TEST_CASE("a file that lost its keys opens no node") {
    CurrentSettings now(read_from(with_key(digest_of_as)));
    for (const std::string& text : {std::string(), std::string("auth.mode = \"none\"\n")}) {
        const auto taken = now.take(read_from("ui.label = \"x\"\n" + text), now_ms);
        REQUIRE_FALSE(taken);
        CHECK(taken.error().detail.starts_with("there is no API key in the settings any more"));
    }
    CHECK(now.now()->settings.door.keys.size() == 1);
    CHECK(now.now()->settings.door.label.empty());
}

TEST_CASE("a new certificate replaces the old one only if it is valid, and TLS stays on or off") {
    const ::weir::test::TempDir dir;
    const auto with_certificate = [&](const char* host, std::int64_t until_s = ::weir::test::certificate_until_s) {
        const auto files = ::weir::test::make_certificate(dir.file("server"), host, until_s);
        return read_from("[tls]\ncert_file = \"" + files.cert + "\"\nkey_file = \"" + files.key + "\"\n");
    };
    CurrentSettings now(with_certificate("a.test"));
    const auto subject = [&] { return now.now()->settings.door.tls->certificate().subject; };
    CHECK(now.take(with_certificate("b.test"), now_ms).value().changed == Names{"tls.cert_file"});
    CHECK(subject() == "CN=b.test");
    const auto expired = now.take(with_certificate("c.test", now_ms / 1000 - 1), now_ms);
    REQUIRE_FALSE(expired);
    CHECK(expired.error().detail.ends_with("server.crt has expired; the old one stays in use"));
    CHECK(now.take(read_from(""), now_ms).value().waiting == Names{"tls.cert_file", "tls.key_file"});
    CHECK(subject() == "CN=b.test");

    CurrentSettings plain(read_from(""));
    CHECK(plain.take(with_certificate("a.test"), now_ms).value().changed.empty());
    CHECK(plain.now()->settings.door.tls == nullptr);
}

}  // namespace weir::server
