#include "auth/authenticator.h"

#include "os/clock.h"

#include <catch2/catch_test_macros.hpp>

#include <string>
#include <vector>

using namespace weir;
using namespace weir::auth;

namespace {

ApiKey key_of(const char* name, Role role) {
    return {name, os::Sha256().of(std::string(name) + "-secret"), role};
}

std::string verdict(const Status& status) {
    return status ? "ok" : std::string(errc_name(status.error().code)) + ": " + status.error().detail;
}

}  // namespace

TEST_CASE("roles have names, and each may what the ones before it may") {
    for (const Role role : roles)
        CHECK(parse_role(role_name(role)) == role);
    for (const char* none : {"", "root", "Admin", "readers"})
        CHECK_FALSE(parse_role(none));
    CHECK(Role::reader < Role::writer);
    CHECK(Role::writer < Role::admin);
}

TEST_CASE("a per-customer key reads only for a customer, and otherwise does at most what a sender does") {
    os::RealClock clock;
    obs::Metrics metrics;
    std::vector<ApiKey> all{key_of("reads", Role::reader), key_of("writes", Role::writer), key_of("bi", Role::reader)};
    all[0].is_per_customer = all[1].is_per_customer = true;
    Authenticator keys(all, metrics, clock);
    Caller caller;
    for (const bool writes : {false, true}) {
        REQUIRE(keys.identify(writes ? "writes-secret" : "reads-secret", "login", caller));
        CHECK(caller.lacks_customer());
        for (const Role role : roles)
            CHECK_FALSE(keys.check_role(caller, role, "this"));
        CHECK(keys.check_sends(caller, "this").has_value() == writes);
        CHECK(keys.check_any_role(caller, "this").has_value() == writes);
        caller.streams = caller.streams.for_customers({"7"}).value();
        for (const Role role : roles)
            CHECK(keys.check_role(caller, role, "this").has_value() == (role == Role::reader));
    }
    // The next request of a connection can have another key.
    REQUIRE(keys.identify("bi-secret", "login", caller));
    CHECK(verdict(keys.check_role(caller, Role::reader, "this")) == "ok");
}

TEST_CASE("a secret gives the caller its key's name, role and scope") {
    os::RealClock clock;
    obs::Metrics metrics;
    ApiKey shop = key_of("shop", Role::sender);
    shop.streams = sql::StreamScope::of({"shop_*"}).value();
    Authenticator keys({key_of("bi", Role::reader), shop}, metrics, clock);
    Caller caller;
    REQUIRE(keys.identify("shop-secret", "login", caller));
    CHECK(verdict(keys.check_sends(caller, "produce")) == "ok");
    CHECK(verdict(keys.check_role(caller, Role::reader, "fetch")) ==
          "forbidden: fetch needs the role reader; this key (shop) is a sender");
    CHECK(verdict(keys.check_stream(caller, "shop_orders", "produce")) == "ok");
    CHECK(verdict(keys.check_stream(caller, "logs", "produce")) ==
          "not_found: there is no stream logs; this key (shop) is limited to the streams shop_*");
    CHECK_FALSE(keys.check_unlimited(caller, "backup"));

    REQUIRE(keys.identify("bi-secret", "login", caller));
    CHECK(verdict(keys.check_sends(caller, "produce")) ==
          "forbidden: produce needs the role writer; this key (bi) is a reader");
    CHECK(keys.check_stream(caller, "logs", "fetch"));
    CHECK(keys.check_unlimited(caller, "metrics"));

    CHECK(verdict(keys.identify("bi", "login", caller)) == "unauthorised: this server does not know the API key");
    CHECK(caller.name.empty());
    keys.change({});
    CHECK(keys.identify("", "login", caller));
    CHECK(caller.role == Role::admin);
}

TEST_CASE("a connection stays only while its key is unchanged") {
    const std::vector<ApiKey> before{key_of("a", Role::admin), key_of("b", Role::reader)};
    CHECK(is_still_valid("a", before, {key_of("a", Role::admin)}));
    CHECK(is_still_valid("a", before, {}));
    CHECK_FALSE(is_still_valid("b", before, {key_of("a", Role::admin)}));
    CHECK_FALSE(is_still_valid("a", before, {key_of("a", Role::reader)}));
    CHECK_FALSE(is_still_valid("", {}, before));
}
