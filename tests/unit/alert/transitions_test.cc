#include "alert/detail/transitions.h"

#include "base/limits.h"

#include <catch2/catch_test_macros.hpp>

#include <cstdint>
#include <string>
#include <utility>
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

TEST_CASE("an alert keeps its newest firings for 30 days") {
    State state;
    for (std::int64_t at_ms = 10'000; at_ms <= 600'000; at_ms += 10'000) {
        check_at(state, at_ms, {{"", "n=1"}});
        check_at(state, at_ms + 1000, {{"", "n=1"}});
        check_at(state, at_ms + 2000, {});
    }
    CHECK(std::ssize(state.past) == past_firings_max);
    check_at(state, 602'000 + past_firing_age_ms_max, {});
    REQUIRE(state.past.size() == 1);
    CHECK(state.past[0].since_ms == 600'000);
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

TEST_CASE("no message suggests a recovery that only a drop or a replacement has caused") {
    for (const int groups : {1, 30}) {  // 30 share a summary
        std::vector<Finding> all;
        all.reserve(static_cast<std::size_t>(groups));
        for (int i = 0; i < groups; ++i)
            all.push_back({std::to_string(i), "x"});
        const auto is_cut_short_by = [&all](const std::vector<std::int64_t>& finders, std::int64_t last) {
            State state;
            std::int64_t now_ms = 0;
            const auto check = [&](std::int64_t query, const std::vector<Finding>& findings) {
                state.has_groups = true;
                state.query = query;
                check_at(state, now_ms += 1000, findings);
            };
            for (const std::int64_t query : finders)
                check(query, all);
            check(last, {});
            REQUIRE(state.outbox.size() == 2);
            CHECK(says(state.outbox[1], R"("state":"resolved")"));
            return says(state.outbox[1], "dropped or replaced");
        };
        CHECK(is_cut_short_by({1, 1}, State::dropped_query));
        CHECK(is_cut_short_by({1, 1}, 2));
        CHECK_FALSE(is_cut_short_by({1, 1}, 1));
        CHECK_FALSE(is_cut_short_by({1, 1, 2}, 2));
    }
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

// limit: Alerts: objects of one built-in alert
// limit: Alerts: undelivered messages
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

// Groups with the names h<first> up to h<end - 1>.
std::vector<Finding> hosts(int first, int end) {
    std::vector<Finding> found;
    for (int i = first; i < end; ++i)
        found.push_back({concat("h", i), concat("host=h", i)});
    return found;
}

// One check of an alert with EACH and without FOR. Returns its messages.
std::vector<Message> check_each(State& state, std::int64_t now_ms, const std::vector<Finding>& findings,
                                const Silences& silences = {}) {
    state.connection = "ops";
    state.has_groups = true;
    advance(state, findings, 0, {now_ms, "n1", ""});
    announce(state, silences, {now_ms, "n1", ""});
    state = decode_state(encode_state(state, true));
    return std::exchange(state.outbox, {});
}

TEST_CASE("a query that fails resolves no group") {
    State state;
    CHECK(check_each(state, 1000, hosts(0, 2)).size() == 2);
    auto sent = check_each(state, 2000, {{"", "failed", "", "[]", true}});
    CHECK((sent.size() == 1 && says(sent[0], R"("object":null,"state":"firing")")));
    sent = check_each(state, 3000, hosts(1, 2));
    REQUIRE(sent.size() == 2);
    CHECK(says(sent[0], R"("object":"h0","state":"resolved")"));
    CHECK(says(sent[1], R"("object":null,"state":"resolved")"));
}

TEST_CASE("on rows that are not current, groups fire and nothing resolves") {
    State state;
    check_each(state, 1000, hosts(0, 1));
    check_each(state, 2000, {{"", "h has stopped", "", "[]", true}});
    state.has_groups = true;
    advance(state, hosts(1, 2), 0, {3000, "n1", ""}, false);
    advance(state, hosts(2, 3), 1000, {3000, "n1", ""}, false);
    advance(state, {}, 0, {3000, "n1", ""}, false);
    announce(state, {}, {3000, "n1", ""});
    CHECK((state.outbox.size() == 1 && says(state.outbox[0], R"("object":"h1","state":"firing")")));
    CHECK((state.instances.size() == 3 && !state.instances.contains("h2")));  // h2 was only pending
    CHECK(check_each(state, 4000, {}).size() == 1 + 3);
    CHECK(state.instances.empty());
}

TEST_CASE("a storm is one summary, which tells each change and resolves with its last group") {
    State state;
    check_each(state, 1000, hosts(0, 1));
    auto sent = check_each(state, 2000, hosts(0, 302), {{"h301", 99'000}});
    REQUIRE(sent.size() == 1);
    CHECK(says(sent[0], R"("object":"many groups","state":"firing")"));
    CHECK((says(sent[0], "300 groups are firing. New: h1; h10;") && says(sent[0], R"("h300")") &&
           !says(sent[0], "h301")));
    for (int i = 1; i <= 4; ++i) {
        sent = check_each(state, 3000, hosts(0, 301 - i));
        CHECK((sent.size() == 1 && says(sent[0], concat("Resolved: h", 301 - i, "."))));
    }
    CHECK(check_each(state, 4000, hosts(0, 296)).empty());
    CHECK(check_each(state, 61'999, hosts(0, 295)).empty());
    sent = check_each(state, 62'000, hosts(0, 295));
    CHECK((sent.size() == 1 && says(sent[0], "Resolved: h296; h295.")));
    sent = check_each(state, 63'000, {}, {{"", 99'000}});
    REQUIRE(sent.size() == 2);
    CHECK(says(sent[0], R"("object":"h0","state":"resolved")"));
    CHECK((says(sent[1], R"("object":"many groups","state":"resolved")") && says(sent[1], R"("count":294)")));
    CHECK(check_each(state, 64'000, {}).empty());
}

TEST_CASE("groups that fail one after the other, or flap, become a storm too") {
    State rising, flapping;
    std::size_t of_rising = 0, of_flapping = 0;
    for (int i = 1; i <= 200; ++i) {
        of_rising += check_each(rising, i, hosts(0, i)).size();
        of_flapping += check_each(flapping, i, hosts(0, i % 2)).size();
    }
    CHECK(of_rising == 20 + 5);
    CHECK(of_flapping == 2 * (20 + 5));
    const auto sent = check_each(flapping, 70'000, {});
    CHECK((sent.size() == 2 && says(sent[0], "New: h0; h0;") && says(sent[1], R"("state":"resolved","since")")));
}

// limit: Alerts: groups of an alert
TEST_CASE("an alert says when it has too many groups, and its state fits into the log") {
    State state;
    std::vector<Finding> many = hosts(0, 1005);
    for (Finding& group : many) {
        group.object += std::string(123, '"');
        group.text = std::string(1000, '\xff');
        group.rows = '"' + std::string(2046, 'x') + '"';
    }
    state.has_groups = true;
    advance(state, many, 0, {1000, "n1", ""});
    CHECK(encode_state(state, true).size() < limits::mib - 3 * outbox_bytes_max);
    auto sent = check_each(state, 1000, many);
    CHECK((sent.size() == 2 && says(sent[0], "has no room for 5 more, such as h1000")));
    many.erase(many.begin(), many.begin() + 5);
    sent = check_each(state, 2000, many);
    CHECK((says(sent.at(0), R"("object":null,"state":"resolved")") && says(sent.at(1), R"("object":"h1000)")));
    CHECK(state.instances.size() == groups_max);
}

// The finding of an alert without EACH.
std::vector<Finding> incident(int first, int end) {
    return {{"", concat("from h", first), "", "[]", false, hosts(first, end)}};
}

TEST_CASE("without EACH a new group is announced after FOR, and at most once a minute after the first few") {
    State state;
    state.connection = "ops";
    const auto check = [&state](std::int64_t now_ms, const std::vector<Finding>& findings) {
        const Advanced advanced = advance(state, findings, 1000, {now_ms, "n1", ""});
        announce(state, {}, {now_ms, "n1", ""});
        return advanced.check_again_ms.value_or(0);
    };
    check(1000, incident(0, 1));
    check(2000, incident(0, 1));
    state = decode_state(encode_state(state, true));
    CHECK(check(3000, incident(0, 2)) == 4000);
    CHECK(state.outbox.size() == 1);
    check(4000, incident(0, 2));
    CHECK((state.outbox.size() == 2 && says(state.outbox[1], R"("message":"host=h1\nhost=h0")")));
    for (int i = 5; i < 40; ++i)
        check(i * 1000, incident(0, i));
    CHECK(state.outbox.size() == 6);
    check(64'000, incident(0, 39));
    CHECK((state.outbox.size() == 7 && says(state.outbox[6], "host=h8")));

    CHECK(check(65'000, incident(1, 39)) == 124'000);
    CHECK(state.instances[""].finding.text != "from h1");
    check(124'000, incident(1, 39));
    CHECK(state.instances[""].finding.text == "from h1");
    check(125'000, incident(0, 39));
    check(126'000, incident(0, 39));
    CHECK((state.outbox.size() == 8 && says(state.outbox[7], R"("message":"host=h0\n)")));
}

TEST_CASE("an incident with groups says once that its query has begun to fail") {
    State state;
    for (const std::int64_t now_ms : {1000, 2000})
        check_at(state, now_ms, incident(0, 1));
    for (const std::int64_t now_ms : {3000, 4000})
        check_at(state, now_ms, {{"", "h has stopped", "", "[]", true}});
    check_at(state, 5000, incident(0, 1));
    CHECK((state.outbox.size() == 2 && says(state.outbox[1], "h has stopped")));
}

}  // namespace
}  // namespace weir::alert
