#include "alert/detail/transitions.h"

#include <catch2/catch_test_macros.hpp>

#include <cstdint>
#include <string>
#include <vector>

namespace weir::alert {
namespace {

// One check at `now_ms`, with FOR 1s. The state goes through the log each time.
void check_at(State& state, std::int64_t now_ms, const std::vector<Finding>& findings, const Silences& silences = {}) {
    state.alert = "errors";
    state.connection = "ops";
    const Moment moment{now_ms, "n1", "prod"};
    advance(state, findings, 1000, moment);
    announce(state, silences, moment);
    state = decode_state(encode_state(state, true));
}

bool says(const Message& message, const std::string& part) {
    return message.body.find(part) != std::string::npos;
}

TEST_CASE("an alert fires when it was found without a break for FOR, and says so once") {
    State state;
    check_at(state, 1000, {{"", "n=1"}});
    check_at(state, 1999, {});
    check_at(state, 2000, {{"", "n=2"}});
    check_at(state, 2999, {{"", "n=3"}});
    CHECK(state.outbox.empty());
    check_at(state, 3000, {{"", "<!channel> @all"}});
    check_at(state, 4000, {{"", "n=5"}});
    check_at(state, 5000, {});
    check_at(state, 6000, {});
    REQUIRE(state.outbox.size() == 2);
    CHECK(says(state.outbox[0], "\"text\":\"[FIRING] prod: errors: &lt;!channel&gt; @\u200ball\""));
    CHECK(says(state.outbox[0], "\"message\":\"<!channel> @all\""));
    CHECK(says(state.outbox[1], "\"state\":\"resolved\",\"since\":\"1970-01-01T00:00:02.000Z\""));
    CHECK(state.outbox[0].id != state.outbox[1].id);
}

TEST_CASE("a silence delays the first message, and nobody hears of what resolves within it") {
    State state;
    const Silences silences{{"a", 9000}, {"b", 9000}};
    for (const std::int64_t now_ms : {1000, 2000})
        check_at(state, now_ms, {{"a", "x"}, {"b", "x"}, {"c", "x"}}, silences);
    check_at(state, 8999, {{"a", "x"}}, {{"", 9000}});
    check_at(state, 9000, {{"a", "x"}}, silences);
    REQUIRE(state.outbox.size() == 3);
    CHECK(says(state.outbox[0], "\"object\":\"c\",\"state\":\"firing\""));
    CHECK(says(state.outbox[1], "\"object\":\"c\",\"state\":\"resolved\""));
    CHECK(says(state.outbox[2], "\"object\":\"a\",\"state\":\"firing\""));
}

TEST_CASE("objects and undelivered messages are limited") {
    State state;
    std::vector<Finding> many;
    for (int i = 100; i < 200; ++i)
        many.push_back({std::to_string(i), std::string(2000, 'x')});
    check_at(state, 1000, many);
    many.insert(many.begin(), {"0", "new objects do not push out those that are known"});
    check_at(state, 2000, many);
    CHECK((state.instances.size() == instances_max && !state.instances.contains("0")));
    CHECK(trim_outbox(state, 2000) == 5);
    CHECK(says(state.outbox.back(), "\"object\":\"119\""));
    CHECK(trim_outbox(state, 1999 + message_age_ms_max) == 0);
    CHECK(trim_outbox(state, 2000 + message_age_ms_max) == 15);
}

}  // namespace
}  // namespace weir::alert
