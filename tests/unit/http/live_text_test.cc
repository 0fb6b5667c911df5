#include "http/live/live_text.h"

#include <catch2/catch_test_macros.hpp>

#include <string>
#include <string_view>
#include <vector>

using namespace weir;
using namespace weir::http;

TEST_CASE("how large a row of a view becomes is known before it is made") {
    constexpr std::size_t many = 100'000;
    const auto f = [](const std::string& type, const store::Value& value, std::size_t at_least) {
        const std::vector<query::QueryColumn> columns{{"c", type}};
        const std::vector<store::Value> values{value};
        std::string row;
        append_view_row(row, columns, "key", &values);
        const std::size_t most = view_row_bytes_max(columns, "key", &values);
        INFO(type << ' ' << std::string_view(row).substr(0, 100));
        CHECK(row.size() >= at_least);
        CHECK(row.size() <= most);
        if (row.size() > many) CHECK(most <= row.size() + 1'000);
    };
    const auto text = [&f](const std::string& part, std::size_t as_json, const std::string& type = "TEXT") {
        std::string all;
        while (all.size() < many)
            all += part;
        f(type, store::Value::of(std::string_view(all)), all.size() / part.size() * as_json);
    };
    f("INTEGER", store::Value::of(INT64_MIN), 20);
    f("TIMESTAMP", store::Value::of(INT64_MIN), 20);
    f("DOUBLE", store::Value::of(-1.2345678901234567e-300), 20);
    f("TEXT", store::Value::null(), 4);
    f("TEXT", store::Value::of(std::string_view("\x01\"")), 8);
    text("x", 1);
    text("\x01", 6);
    text("\"\\\n\r\t", 10);
    text("\x7f", 1);
    text("\xc3\xa4\xf0\x9f\x98\x80", 6);
    const std::string blob(many, '\0');
    f("BLOB", store::Value::of_blob(blob), many / 3 * 4);
    const std::string json = "[\"" + std::string(many, 'x') + "\",\n\"\\u0001\"]";
    f("JSON", store::Value::of(std::string_view(json)), json.size());
    f("JSON", store::Value::of(std::string_view(json).substr(1)), json.size());  // none: a string
    // What is no UTF-8 may become less than was thought.
    const std::vector<query::QueryColumn> columns{{"c", "TEXT"}};
    const std::string bad = std::string(many, 'x') + "\xff\xff";
    const std::vector<store::Value> values{store::Value::of(std::string_view(bad))};
    std::string row;
    append_view_row(row, columns, "key", &values);
    CHECK(row.size() <= view_row_bytes_max(columns, "key", &values));
    CHECK(view_row_bytes_max(columns, std::string(5, 'k'), nullptr) < 100);
}
