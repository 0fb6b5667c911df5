#include "auth/token.h"

#include <catch2/catch_test_macros.hpp>

#include <string>
#include <string_view>

using namespace weir;
using namespace weir::auth;

namespace {

Grant grant_of_site(const std::string& site) {
    return {"app", 1000, 20, {{false, "top", os::Sha256().of("sql")}}, {{"site", site}}, {"https://a.example"}};
}

}  // namespace

// limit: Definitions: a token
TEST_CASE("a token is valid only with its secret, its key and before its end") {
    const ApiKey key{"app", os::Sha256().of("one")};
    const std::string token = sign_token(grant_of_site("42"), key, "secret").value();
    const auto verify = [](std::string_view text, const ApiKey* found, std::string_view secret, std::int64_t now_ms) {
        return verify_token(
            text, [found](std::string_view) { return found; }, secret, now_ms);
    };
    CHECK(verify(token, &key, "secret", 999).value().encode() == grant_of_site("42").encode());
    CHECK(!verify(token, &key, "secret", 1000));
    CHECK(!verify(token, &key, "other", 0));
    CHECK(!verify(token, nullptr, "secret", 0));
    const ApiKey replaced{"app", os::Sha256().of("two")}, sender{"app", key.sha256, Role::sender};
    CHECK(!verify(token, &replaced, "secret", 0));
    CHECK(!verify(token, &sender, "secret", 0));
    CHECK(!verify(sign_token(grant_of_site("42"), key, "").value(), &key, "", 0));
    for (std::size_t size = 0; size < token.size(); ++size)
        CHECK(!verify(std::string_view(token).substr(0, size), &key, "secret", 0));
    CHECK(sign_token(grant_of_site(std::string(token_bytes_max, 'x')), key, "secret").error().code == Errc::too_large);
}

TEST_CASE("a grant carries the relations that it follows") {
    Grant grant = grant_of_site("42");
    grant.customers = {"7"};
    const std::string without = grant.encode();
    grant.tails = {"Visits", "pages"};
    const Grant read = Grant::decode(grant.encode()).value();
    CHECK(read.follows("visits"));
    CHECK(!read.follows("visit"));
    CHECK(!Grant::decode('\3' + without.substr(1) + std::string(2, '\0')));  // an empty list
    CHECK(!Grant::decode('\4' + grant.encode().substr(1)));
}

TEST_CASE("tokens that fix the same values are one customer") {
    Grant later = grant_of_site("42");
    later.expires_at_ms += 1;
    CHECK(later.customer() == grant_of_site("42").customer());
    CHECK(later.customer() != grant_of_site("43").customer());
    later.fixed = {{"site", "4"}, {"user", "2"}};
    CHECK(later.customer() != grant_of_site("4:user=1:2").customer());
}

TEST_CASE("a grant with customers has a version of its own, and a rate limit for each list") {
    Grant one = grant_of_site("42"), two = one;
    const std::string without = one.encode();
    one.customers = {"7", "8"};
    two.customers = {"7:@1:8"};
    CHECK(without[0] == 1);
    CHECK(one.encode()[0] == 2);
    CHECK(Grant::decode(one.encode()).value().customers == one.customers);
    CHECK(one.customer() != two.customer());
    CHECK(one.customer() != grant_of_site("42").customer());
    CHECK(!Grant::decode('\2' + without.substr(1) + std::string(2, '\0')));  // an empty list
    CHECK(!Grant::decode('\1' + one.encode().substr(1)));
}
