#include "query/wire.h"

#include "base/encodings.h"
#include "base/prng.h"
#include "base/reason.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>
#include <string>

using namespace weir;
using namespace weir::query;

namespace {

// The frame that `bytes` are, fed one byte at a time.
Frame only_frame(FrameBuffer& buffer, const std::string& bytes) {
    for (std::size_t i = 0; i < bytes.size(); ++i) {
        CHECK_FALSE(buffer.next().value().has_value());
        *buffer.room(1) = bytes[i];
        buffer.received(1);
    }
    return buffer.next().value().value();
}

void feed(FrameBuffer& buffer, std::string_view bytes) {
    std::copy(bytes.begin(), bytes.end(), buffer.room(bytes.size()));
    buffer.received(bytes.size());
}

}  // namespace

TEST_CASE("frames: what is written is read") {
    FrameBuffer buffer;
    QueryRequest request;
    request.sql = "SELECT ?";
    request.timeout_ms = 5;
    request.rows_max = 7;
    request.now_ms = -9;
    request.append_ms = 8;
    request.parameters = {{store::ValueType::null, 0, 0, ""},
                          {store::ValueType::integer, INT64_MIN, 0, ""},
                          {store::ValueType::real, 0, -0.5, ""},
                          {store::ValueType::text, 0, 0, "t"},
                          {store::ValueType::blob, 0, 0, std::string("\0b", 2)}};
    request.tables = {{"sys.a", {{"k", "TEXT"}, {"n", "INTEGER"}}, {{request.parameters[3], request.parameters[1]}}},
                      {"sys.b", {{"k", "TEXT"}}, {}}};
    Frame frame = only_frame(buffer, query_frame(request));
    CHECK(frame.type == FrameType::query);
    const QueryRequest query = read_query(frame.body).value();
    CHECK(query.sql == request.sql);
    CHECK(query.timeout_ms == 5);
    CHECK(query.rows_max == 7);
    CHECK(query.now_ms == -9);
    CHECK(query.append_ms == 8);
    REQUIRE(query.parameters.size() == 5);
    CHECK(query.parameters[1].integer == INT64_MIN);
    CHECK(query.parameters[2].real == -0.5);
    CHECK(query.parameters[3].text == "t");
    CHECK(query.parameters[4].text == std::string("\0b", 2));
    CHECK(query.parameters[4].type == store::ValueType::blob);
    REQUIRE(query.tables.size() == 2);
    CHECK(query.tables[0].name == "sys.a");
    CHECK(query.tables[0].columns == request.tables[0].columns);
    REQUIRE(query.tables[0].rows.size() == 1);
    CHECK(query.tables[0].rows[0][0].text == "t");
    CHECK(query.tables[0].rows[0][1].integer == INT64_MIN);
    CHECK(query.tables[1].rows.empty());

    frame = only_frame(buffer, hello_frame({77, 4711}));
    CHECK(read_hello(frame.body).value().memory_bytes == 77);
    CHECK(read_hello(frame.body).value().fingerprint_seed == 4711);
    frame = only_frame(buffer, columns_frame({{"a", "TEXT"}, {"", ""}}));
    CHECK(read_columns(frame.body).value()[0].type == "TEXT");
    frame = only_frame(buffer, done_frame(LogIndex(9), true));
    CHECK(read_done(frame.body).value().applied == LogIndex(9));
    CHECK(read_done(frame.body).value().truncated);
    Warnings many(40, Warning(WarningCode::mixed_types, "w"));
    many.emplace_back(WarningCode::several_rows, "last");
    frame = only_frame(buffer, done_frame(LogIndex(9), true, many));
    many.erase(many.begin(), many.begin() + 9);
    CHECK(read_done(frame.body).value().warnings == many);
    frame = only_frame(buffer, error_frame({Errc::not_found, "gone", 2, 17}));
    const Error error = decode_error(frame.body);
    CHECK(error.code == Errc::not_found);
    CHECK(error.detail == "gone");
    CHECK(error.os_errno == 2);
    CHECK(error.position == 17);
    CHECK(error.reason == Reason::none);
    frame = only_frame(buffer, error_frame(with_reason(Reason::no_such_table, error, "t")));
    CHECK(decode_error(frame.body).reason == Reason::no_such_table);
    CHECK(decode_error(frame.body).subject == "t");
}

TEST_CASE("frames: several at once, and what is none") {
    FrameBuffer buffer;
    const std::string two = done_frame(LogIndex(1), false) + done_frame(LogIndex(2), false);
    feed(buffer, two.substr(0, two.size() - 1));
    CHECK(read_done(buffer.next().value().value().body).value().applied == LogIndex(1));
    CHECK_FALSE(buffer.next().value().has_value());
    feed(buffer, two.substr(two.size() - 1));
    CHECK(read_done(buffer.next().value().value().body).value().applied == LogIndex(2));

    for (const std::string_view bad :
         {std::string_view("\0\0\0\0", 4), std::string_view("\1\0\0\0\0", 5), std::string_view("\1\0\0\0\x0a", 5),
          std::string_view("\xff\xff\xff\xff", 4), std::string_view("\1\0\x40\6", 4)}) {
        FrameBuffer fresh;
        feed(fresh, bad);
        CHECK(fresh.next().error().code == Errc::corrupt);
    }
}

TEST_CASE("rows: counted, bounded") {
    std::string body;
    WireWriter writer(body);
    writer.u32(2);
    put_value(writer, store::Value::of(std::int64_t{1}));
    put_value(writer, store::Value::of(std::string_view("x")));
    put_value(writer, store::Value::null());
    put_value(writer, store::Value::of(2.5));
    std::vector<store::Value> values;
    RowsReader rows(body, 2);
    CHECK(rows.next(values).value());
    CHECK(values[1].text == "x");
    CHECK(rows.next(values).value());
    CHECK(values[1].real == 2.5);
    CHECK_FALSE(rows.next(values).value());
    RowsReader wide(body, 3);
    CHECK(wide.next(values).value());
    CHECK(wide.next(values).error().code == Errc::corrupt);
    const std::string longer = body + "x";
    RowsReader trailing(longer, 2);
    (void)trailing.next(values);
    (void)trailing.next(values);
    CHECK(trailing.next(values).error().code == Errc::corrupt);
}

TEST_CASE("parts: a row in order, and what is none") {
    const auto body = [](const RowPart& part) { return part_frame(part).substr(5); };
    const store::Value text = store::Value::of(std::string_view("t")), number = store::Value::of(std::int64_t{7});
    PartsReader parts;
    CHECK_FALSE(parts.is_amid_row());
    const std::string first = body({.column = 0, .value = text, .ends = false, .is_json = true});
    const RowPart read = parts.next(first, 2).value();
    CHECK((read.value.text == "t" && read.begins && !read.ends && read.is_json));
    CHECK(parts.is_amid_row());
    CHECK(parts.next(body({.column = 0, .value = text, .begins = false, .is_json = true}), 2).value().ends);
    CHECK(parts.is_amid_row());
    CHECK(parts.next(body({.column = 1, .value = number}), 2).value().value.integer == 7);
    CHECK_FALSE(parts.is_amid_row());

    for (const RowPart& bad :
         {RowPart{.column = 1, .value = text}, RowPart{.column = 0, .value = text, .begins = false},
          RowPart{.column = 0, .value = number, .ends = false}}) {
        PartsReader fresh;
        CHECK(fresh.next(body(bad), 2).error().code == Errc::corrupt);
    }
    // Behind the beginning of a text.
    for (const RowPart& bad :
         {RowPart{.column = 0, .value = text}, RowPart{.column = 1, .value = text, .begins = false},
          RowPart{.column = 0, .value = store::Value::of_blob("b"), .begins = false},
          RowPart{.column = 0, .value = text, .begins = false, .is_json = true}}) {
        PartsReader fresh;
        CHECK(fresh.next(body({.column = 0, .value = text, .ends = false}), 2).has_value());
        CHECK(fresh.next(body(bad), 2).error().code == Errc::corrupt);
    }
    PartsReader fresh;
    CHECK(fresh.next(body({.column = 0, .value = text}) + "x", 2).error().code == Errc::corrupt);
}

TEST_CASE("parts: texts are cut between characters, blobs between groups of three bytes") {
    const std::string bytes(1'000'000, '\xBF');
    CHECK(part_of(store::Value::of(std::string_view("short"))) == "short");
    CHECK(part_of(store::Value::of_blob(bytes)).size() % 3 == 0);
    CHECK(part_of(store::Value::of(std::string_view(bytes))).size() == part_bytes_max);
    for (std::size_t before = 0; before < 5; ++before) {
        std::string text(before, 'a');
        while (text.size() < part_bytes_max + 10)
            text += "\xF0\x9F\xA6\x80";
        const std::size_t size = part_of(store::Value::of(std::string_view(text))).size();
        CHECK((size <= part_bytes_max && size > part_bytes_max - 4 && (size - before) % 4 == 0));
    }
}

TEST_CASE("any bytes: every reader answers") {
    Prng prng(1);
    for (int round = 0; round < 20'000; ++round) {
        std::string bytes;
        for (std::uint64_t n = prng.below(40); n > 0; --n)
            bytes.push_back(static_cast<char>(prng.below(4) == 0 ? prng.below(256) : prng.below(6)));
        (void)read_hello(bytes);
        (void)read_query(bytes);
        (void)read_columns(bytes);
        (void)read_done(bytes);
        (void)decode_error(bytes);
        RowsReader rows(bytes, 1 + prng.below(3));
        std::vector<store::Value> values;
        for (int i = 0; i < 50; ++i) {
            auto more = rows.next(values);
            if (!more || !more.value()) break;
        }
        PartsReader parts;
        (void)parts.next(bytes, 2);
    }
}

TEST_CASE("frames: golden bytes") {
    const OwnedValue text{store::ValueType::text, 0, 0, "t"}, real{store::ValueType::real, 0, 0.5, ""};
    const TableRows table{"a", {{"k", "TEXT"}, {"n", "REAL"}}, {{text, real}}};
    const QueryRequest request{"q", {{}, text}, 1, 2, 3, 4, {table}, sql::StreamScope::of({"s*"}).value(), "l", true};
    CHECK(to_hex(query_frame(request)) ==
          "7b0000000201000000710100000000000000020000000000000003000000000000000400000000000000010000006c010100"
          "000002000000732a020000000003010000007401000000010000006102000000010000006b0400000054455854010000006e"
          "040000005245414c0100000003010000007402000000000000e03f");
    CHECK(query_frame(read_query(query_frame(request).substr(5)).value()) == query_frame(request));
    CHECK(to_hex(hello_frame({1, 2, 3})) == "15000000010100000000000000020000000000000003000000");
    CHECK(to_hex(columns_frame({{"k", "TEXT"}})) == "120000000301000000010000006b0400000054455854");
    CHECK(to_hex(done_frame(LogIndex(1), false, {{WarningCode::behind, "w"}}, true)) ==
          "18000000050100000000000000020a0000005b626568696e645d2077");
    Error error{Errc::conflict, "d"};
    error.position = 1;
    error.os_errno = 2;
    CHECK(to_hex(error_frame(error)) == "1300000006030100000000000000020000000100000064");
    RowPart part;
    part.column = 1;
    part.begins = part.is_json = true;
    part.ends = false;
    part.value = store::Value::of(std::string_view("v"));
    CHECK(to_hex(part_frame(part)) == "0c000000070100000005030100000076");
}
