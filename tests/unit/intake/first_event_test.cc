#include "intake/detail/first_event.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::intake {

using catalog::Undeclared;

TEST_CASE("The first event for an unknown name says where its stream's ids are") {
    const auto f = [](std::string_view body, Undeclared kind, std::string_view maybe_id = "") {
        const auto shape =
            body.find('\n') == std::string_view::npos ? record::BodyShape::json : record::BodyShape::ndjson;
        const FirstEvent first = look_at_first_event(shape, body, "orders");
        INFO(body);
        CHECK(first.kind == kind);
        CHECK(first.maybe_id == maybe_id);
        const auto warnings = first_warnings("orders", first);
        CHECK((!warnings.empty() && warnings[0].code == "no_event_id") == (kind == Undeclared::without_id));
    };
    f(R"({"event_id":"a","uuid":"b"})", Undeclared::events);
    f(R"({"event_id":4624})", Undeclared::events);
    f(R"({"event_id":"","uuid":"b"})", Undeclared::by_uuid);
    f(R"([{"message_id":"b"},{"event_id":"a"}])", Undeclared::by_message_id);
    f(R"({"data":{"uuid":"}\"{"},"message_id":"b"})", Undeclared::by_message_id);
    f("{\"uuid\":\"b\"}\n{\"event_id\":\"a\"}\n", Undeclared::by_uuid);
    f("\n\n{\"n\":1}\nnope", Undeclared::without_id);
    f(R"({"event_id":null,"uuid":{},"message_id":[]})", Undeclared::without_id);
    f(R"({"uuid":"a","uuid":null})", Undeclared::by_uuid);
    f("{}", Undeclared::without_id);
    f(R"({"user_id":1,"id":2,"order_id":3,"paid":4})", Undeclared::without_id, "id");
    f(R"({"n":1,"orderId":"x"})", Undeclared::without_id, "orderId");
    f(R"({"user_id":1})", Undeclared::without_id);
    f(R"([{"id":1},{"id":1}])", Undeclared::without_id);
    f(R"({"paid":true,"id":""})", Undeclared::without_id);
    // What is no event says why in its answer.
    for (const char* body : {"", "nope", "nope\n", "[1]", "{\"a\":", "[[", "]}", "{\"\\"})
        f(body, Undeclared::events);
    const FirstEvent with_id = look_at_first_event(record::BodyShape::json, R"({"id":2})", "s");
    CHECK(first_warnings("s", with_id).at(0).message.find("DEDUP KEY (id)") != std::string::npos);
}

}  // namespace weir::intake
