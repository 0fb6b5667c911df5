// Kafka's records as columns: keys, headers, timestamps, null values, and values that are not JSON.
#include "record/batch.h"
#include "record/json.h"
#include "record/path.h"

#include <catch2/catch_test_macros.hpp>

#include <optional>
#include <string>
#include <vector>

namespace weir::record {
namespace {

using namespace std::string_view_literals;

Column part_column(ColumnType type, ColumnSource source, const char* path = "$") {
    Column made;
    made.name = "c";
    made.type = type;
    made.source = source;
    if (source == ColumnSource::header) made.header = "h";
    made.path = parse_path(path).value();
    return made;
}

std::string first_row_text(const Schema& schema, const ColumnBatch& batch) {
    std::string text;
    for (std::size_t c = 0; c < schema.columns.size(); ++c) {
        text += c == 0 ? "" : "|";
        if (batch.columns[c].present[0] == 0)
            text += "NULL";
        else if (is_sliced(schema.columns[c].type))
            text += batch.text(c, 0);
        else
            text += std::to_string(batch.columns[c].number[0]);
    }
    return text;
}

// The stored record's columns, or why it is rejected. Unless the value is null, the door must read the same.
std::string read_record(const Schema& schema, std::optional<std::string_view> key, std::string_view value,
                        const std::vector<Header>& headers = {}) {
    BatchBuilder builder;
    builder.add(5000, key, value, headers);
    std::string bytes(builder.finish(0, 0, Codec::none, reader_version));
    bytes.append(JsonDecoder::padding_bytes, '"');
    std::vector<Record> records;
    const auto valid = validate(read_batch(bytes).value(), 1 << 20, [&](const Record& r) { records.push_back(r); });
    JsonDecoder decoder;
    DecodedEvents events;
    decoder.decode_records(schema, records, valid.value().bytes(), 9000, {}, nullptr, events);
    if (!events.rejected.empty()) return std::string(reject_name(events.rejected[0].reason));
    ColumnBatch stored;
    stored.reset(schema);
    decoder.decode_stored(schema, stored_event(records[0]), stored);
    if (records[0].has_value) CHECK(first_row_text(schema, events.columns) == first_row_text(schema, stored));
    return first_row_text(schema, stored);
}

TEST_CASE("record parts: a key is read as text is") {
    const auto f = [](ColumnType type, std::optional<std::string_view> key) {
        Schema schema;
        schema.columns = {part_column(type, ColumnSource::key)};
        return read_record(schema, key, "{}");
    };
    CHECK(f(ColumnType::text, "a\"\\n") == "a\"\\n");
    CHECK(f(ColumnType::text, "").empty());
    CHECK(f(ColumnType::text, std::nullopt) == "NULL");
    CHECK(f(ColumnType::text, "\xff") == "wrong_type");
    CHECK(f(ColumnType::blob, "\xff\0"sv) == "\xff\0"sv);
    CHECK(f(ColumnType::integer, "42") == "42");
    CHECK(f(ColumnType::integer, "4x") == "wrong_type");
    CHECK(f(ColumnType::json, R"({"id":1})") == R"({"id":1})");
    CHECK(f(ColumnType::json, R"({"id":1)") == "wrong_type");
}

TEST_CASE("record parts: the last header of a name counts, also as the event time") {
    Schema schema;
    schema.columns = {part_column(ColumnType::timestamp, ColumnSource::header)};
    CHECK(read_record(schema, {}, "{}", {{"h", "x"}, {"h", "1970-01-01T00:00:07Z"}, {"i", "y"}}) == "7000");
    CHECK(read_record(schema, {}, "{}", {{"h", {}}}) == "NULL");
    schema.event_time = 0;
    CHECK(read_record(schema, {}, "{}", {{"h", "1970-01-01T00:00:07Z"}}) == "7000");
    CHECK(read_record(schema, {}, "{}") == "bad_event_time");
}

TEST_CASE("record parts: ON ERROR KEEP takes any value, and reads only what is JSON as a whole") {
    Schema schema;
    schema.columns = {part_column(ColumnType::timestamp, ColumnSource::timestamp),
                      part_column(ColumnType::json, ColumnSource::value),
                      part_column(ColumnType::integer, ColumnSource::value, "$.n")};
    schema.event_time = 0;
    CHECK(read_record(schema, {}, R"([{"n":1}])") == "not_an_object");
    CHECK(read_record(schema, {}, "") == "malformed_json");
    schema.on_error = OnError::keep;
    CHECK(read_record(schema, {}, "{\"n\":1}\n") == R"(5000|{"n":1}|1)");
    CHECK(read_record(schema, {}, R"({"n":"x"})") == R"(5000|{"n":"x"}|NULL)");
    CHECK(read_record(schema, {}, "42") == "5000|42|NULL");
    for (const std::string_view value :
         {R"({"n":1,)"sv, R"({"n":1} x)"sv, "{\"n\":1,\"s\":\"\xff\"}"sv, "\0\1"sv, ""sv})
        CHECK(read_record(schema, {}, value) == "5000|NULL|NULL");
}

TEST_CASE("record parts: a null value is checked as {}, and has NULL in every column of the value") {
    Schema schema;
    schema.columns = {part_column(ColumnType::text, ColumnSource::key),
                      part_column(ColumnType::json, ColumnSource::value),
                      part_column(ColumnType::integer, ColumnSource::value, "$.n")};
    schema.columns[2].default_sql = "3";
    schema.dedup_key = {0};
    CHECK(read_record(schema, "k", "{}") == "k|{}|3");
    CHECK(read_record(schema, "k", {}) == "k|NULL|NULL");
    CHECK(read_record(schema, {}, {}) == "missing_dedup_key");
    Schema strict = schema;
    strict.columns[2].default_sql.clear();
    strict.columns[2].not_null = true;
    CHECK(read_record(strict, "k", {}) == "not_null");
}

}  // namespace
}  // namespace weir::record
