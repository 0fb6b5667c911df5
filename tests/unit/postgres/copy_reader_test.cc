#include "postgres/copy_reader.h"

#include "statement/packed_values.h"

#include <catch2/catch_test_macros.hpp>

#include <string>

namespace weir::postgres {
namespace {

// The values of two text columns, each with a | after it, or the error. The data arrives in pieces of `step` bytes.
std::string copied_values(const std::string& options, std::string_view data, std::size_t step) {
    CopyReader reader(parse_command("COPY t FROM STDIN " + options).value().copy.value_or(CopyOptions()),
                      {{"a"}, {"b"}});
    std::string values, shown;
    Checked<> read;
    for (std::size_t at = 0; read && at < data.size(); at += step)
        read = reader.read(data.substr(at, step), values);
    if (read) read = reader.finish(values);
    if (!read) return read.error().state + ' ' + read.error().message.substr(0, read.error().message.find(" of"));
    for (WireReader in(values); !in.at_end();) {
        const store::Value value = statement::unpack_value(in);
        append_all(shown, value.type == store::ValueType::null ? "NULL" : value.text, '|');
    }
    return shown;
}

TEST_CASE("COPY reads PostgreSQL's formats, wherever the data is cut") {
    const auto f = [](const char* options, std::string_view data, const char* want) {
        for (const std::size_t step : {1U, 2U, 1000U})
            CHECK(copied_values(options, data, step) == want);
    };
    f("", "", "");
    f("", "a\t\\N\r\n\t\\\\N", "a|NULL||\\N|");
    f("", "\\101\\x42\\xg\\t\ta\\\nb\\\t\n\\.\n", "ABxg\t|a\nb\t|");
    f("", "a\tb\n\\.\nc\td\n", "22P04 row 2");
    f("", "a\tb\nc\n", "22P04 row 2");
    f("", "a\tb\t\n", "22P04 row 1");
    f("", "a\tb\rc\td\n", "22P04 row 1");
    f("", "\\0\tb\n", "22021 row 1");
    f("", "\xff\tb\n", "22021 row 1");
    f("CSV HEADER", "x\n,\"\"\r\n\"a,\n\"\"\",b\"c\"d\n", "NULL||a,\n\"|bcd|");
    f("CSV HEADER", "a,b\r1,2\r3,4\r", "22P04 the header");
    f("CSV HEADER", "\"a\r\nx\",b\r\n1,2\r\n", "1|2|");
    f("CSV ESCAPE '\\'", "\"a\\\"\\\\\",\\\n", "a\"\\|\\|");
    f("CSV", "a,\"b\n", "22P04 row 1");
    f("(FORMAT csv, HEADER match)", "a,b\n1,2", "1|2|");
    f("(FORMAT csv, HEADER match)", "b,a\n1,2", "22P04 the header");
    const std::string head("PGCOPY\n\377\r\n\0\0\0\0\0\0\0\0\0", 19), row("\0\2\0\0\0\1a\377\377\377\377", 11);
    f("BINARY", head + row + "\377\377", "a|NULL|");
    f("BINARY", head + row + "\377\377" + row, "22P04 row 2");
    f("BINARY", head + row.substr(0, 9), "22P04 row 1");
    f("BINARY", "a\tb\nc\td\ne\tf\ng\th\n", "22P04 row 1");
}

}  // namespace
}  // namespace weir::postgres
