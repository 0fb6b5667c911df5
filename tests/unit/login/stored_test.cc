#include "login/stored.h"

#include "login/oidc.h"

#include <catch2/catch_test_macros.hpp>

#include <memory>
#include <string>
#include <utility>

namespace weir::login {
namespace {

auth::ApiKey key_named(const std::string& name, auth::Role role, const std::string& streams = "") {
    const sql::StreamScope scope = streams.empty() ? sql::StreamScope() : scope_of(streams).value();
    return {name, os::Sha256().of(name), role, scope, scope};
}

apply::NamedObject object_of(std::string_view kind, std::string name, apply::ObjectBody body) {
    return {{std::string(kind), std::move(name)},
            std::make_shared<const apply::CatalogObject>(apply::CatalogObject{std::move(body)})};
}

apply::NamedObject login_of(const StoredLogin& login) {
    return object_of(login_kind, os::hex_of(os::Sha256().of(login.caller)), login.body());
}

}  // namespace

TEST_CASE("a stored key counts until it expires, and only beside an unlimited admin") {
    const auth::ApiKey ops = key_named("ops", auth::Role::admin);
    auth::ApiKey shop = key_named("shop", auth::Role::writer, "shop_*, returns");
    shop.limit = {5, 1000};
    const Stored stored = decode(encode({object_of(key_kind, "shop", key_body(shop, 100))})).value();
    REQUIRE(in_force({{ops}, {}}, stored, 99).keys == std::vector{ops, shop});
    REQUIRE(in_force({{ops}, {}}, stored, 99).until_ms == 100);
    REQUIRE(in_force({{ops}, {}}, stored, 100).keys == std::vector{ops});
    REQUIRE(in_force({}, stored, 0).keys.empty());
    REQUIRE(in_force({{key_named("ops", auth::Role::admin, "*")}, {}}, stored, 0).keys.size() == 1);
    const auth::ApiKey namesake = key_named("shop", auth::Role::reader);
    REQUIRE(in_force({{ops, namesake}, {}}, stored, 0).keys == std::vector{ops, namesake});
    REQUIRE(!decode(encode(stored).substr(0, 30)));
}

TEST_CASE("a stored key has its maker and its verifier, unless version 0.3 stored it") {
    auth::ApiKey shop = key_named("shop", auth::Role::reader);
    shop.scram = "verifier";
    const auto listed = [](const apply::ObjectBody& body, std::size_t members_sent) {
        CHECK(apply::stored_members(*apply::find_catalog_kind(key_kind), body) == members_sent);
        return in_force({}, decode(encode({object_of(key_kind, "shop", body)})).value(), 0).listed.at(0);
    };
    apply::ObjectBody body = key_body(shop, 0, "oidc:\"7\"");
    CHECK(listed(body, 8).made_by == "oidc:\"7\"");
    CHECK(listed(body, 8).key == shop);
    body.back().clear();  // as version 0.3 stored it
    CHECK(listed(body, 7).made_by.empty());
    CHECK(listed(body, 7).key.scram.empty());
}

TEST_CASE("a login ends at its time, and when its key changes") {
    const auth::ApiKey key = key_named("shop", auth::Role::reader, "shop_*");
    const Stored stored{login_of({basis_of(key), "shop", "", 100})};
    REQUIRE(in_force({{key}, {}}, stored, 99).logins.at(0).key == key);
    REQUIRE(in_force({{key}, {}}, stored, 99).until_ms == 100);
    REQUIRE(in_force({{key}, {}}, stored, 100).logins.empty());
    auth::ApiKey renewed = key;
    renewed.sha256 = os::Sha256().of("another");
    for (const auth::ApiKey& other :
         {renewed, key_named("shop", auth::Role::admin, "shop_*"), key_named("shop", auth::Role::reader)})
        REQUIRE(in_force({{other}, {}}, stored, 0).logins.empty());
}

TEST_CASE("a login by single sign-on ends when its provider or its group changes") {
    Trusted trusted{{key_named("ops", auth::Role::admin)}, {}};
    trusted.provider.issuer = "https://id.example";
    trusted.provider.groups = {key_named("staff", auth::Role::reader)};
    const Stored stored{login_of({basis_of(trusted.provider, trusted.provider.groups[0]), "oidc:7", "seven", 100})};
    REQUIRE(in_force(trusted, stored, 0).logins.at(0).key.name == "oidc:7");
    SECTION("role") {
        trusted.provider.groups[0].role = auth::Role::admin;
    }
    SECTION("issuer") {
        trusted.provider.issuer = "https://other.example";
    }
    SECTION("no admin") {
        trusted.keys[0].role = auth::Role::writer;
    }
    REQUIRE(in_force(trusted, stored, 0).logins.empty());
}

TEST_CASE("a provider is reached by https, or on this machine") {
    for (const char* url : {"https://id.example", "https://id.example:8443/realms/a", "http://127.0.0.1:9/",
                            "http://[::1]/a", "http://localhost"})
        REQUIRE(is_safe_url(url));
    for (const char* url : {"", "https://", "id.example", "http://id.example", "http://localhost@id.example",
                            "http://127.0.0.1.example/", "https://a/\r\nb"})
        REQUIRE(!is_safe_url(url));
}

}  // namespace weir::login
