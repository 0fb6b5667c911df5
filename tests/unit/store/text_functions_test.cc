#include "base/prng.h"
#include "store/detail/function_table.h"
#include "unit/store/batch_builder.h"

#include <catch2/catch_test_macros.hpp>
#include <sqlite3.h>

namespace weir::store {
namespace {

struct Engine {
    detail::Connection db;
    explicit Engine(bool ours, int semantics = 1) {
        auto opened = detail::open_connection(":memory:", SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, "");
        REQUIRE(opened);
        db = std::move(opened).value();
        sqlite3_limit(db.get(), SQLITE_LIMIT_LENGTH, 20 << 20);
        if (ours) REQUIRE(detail::register_text_functions(db.get(), semantics));
    }
    // With its type: a number is not its text.
    std::string eval(const std::string& call, const std::vector<Value>& arguments) {
        auto statement = detail::prepare_own(db.get(), "SELECT " + call);
        REQUIRE(statement);
        for (std::size_t i = 0; i < arguments.size(); ++i)
            REQUIRE(detail::bind_value(statement.value().get(), static_cast<int>(i) + 1, arguments[i]) == SQLITE_OK);
        if (sqlite3_step(statement.value().get()) != SQLITE_ROW) return sqlite3_errmsg(db.get());
        return show(detail::value_of(sqlite3_column_value(statement.value().get(), 0)));
    }
};

TEST_CASE("length and substr give what SQLite's own give, but for what stands behind a zero byte") {
    Engine ours(true, 2), theirs(false);
    Prng prng(7);
    const std::string_view letters[] = {"a", "b", "é", "€", "𝄞", " "};
    for (int round = 0; round < 5'000; ++round) {
        std::string text;
        for (std::uint64_t n = prng.below(7); n > 0; --n)
            text += letters[prng.below(std::size(letters))];
        const auto number = [&] { return Value::of(static_cast<std::int64_t>(prng.below(19)) - 9); };
        const std::uint64_t kind = prng.below(20);
        const Value value = kind == 0   ? Value::null()
                            : kind == 1 ? Value::of(std::int64_t{12345})
                            : kind == 2 ? Value::of_blob(text)
                                        : Value::of(std::string_view(text));
        const std::vector<Value> arguments = {value, number(), prng.below(9) == 0 ? Value::null() : number()};
        for (const char* call : {"length(?1) + 0 * ?2 + 0 * coalesce(?3, 1)", "substr(?1, ?2) || coalesce(?3, 'x')",
                                 "substring(?1, ?2, ?3)"}) {
            INFO(call << " " << show(arguments[0]) << " " << show(arguments[1]) << " " << show(arguments[2]));
            REQUIRE(ours.eval(call, arguments) == theirs.eval(call, arguments));
        }
    }
    const std::vector<Value> zero = {Value::of(std::string_view("\0é line", 8))};
    CHECK(ours.eval("length(?1)", zero) == "7");
    CHECK(ours.eval("substr(?1, 4, 2)", zero) == "'li'");
    CHECK(ours.eval("?1 LIKE '%line'", zero) == "1");
    CHECK(ours.eval("?1 GLOB '*line'", zero) == "1");
}

TEST_CASE("instr, replace and trim give what SQLite's own give") {
    if (sqlite3_libversion_number() / 1000 != 3040) SKIP("ours follow SQLite 3.40, not " << sqlite3_libversion());
    Engine ours(true), theirs(false);
    Prng prng(3);
    const std::string_view letters[] = {"a", "a", "b", "ab", "é", "€", "𝄞", " ", "\x01", std::string_view("\0", 1)};
    const std::pair<const char*, std::size_t> calls[] = {
        {"instr(?1, ?2)", 2}, {"replace(?1, ?2, ?3)", 3}, {"trim(?1)", 1},  {"trim(?1, ?2)", 2},
        {"ltrim(?1)", 1},     {"ltrim(?1, ?2)", 2},       {"rtrim(?1)", 1}, {"rtrim(?1, ?2)", 2}};
    for (int round = 0; round < 5'000; ++round) {
        std::vector<std::string> texts(3);
        std::vector<Value> values;
        for (std::string& text : texts) {
            for (std::uint64_t n = prng.below(&text == texts.data() ? 9 : 3); n > 0; --n)
                text += letters[prng.below(std::size(letters))];
            const std::uint64_t kind = prng.below(20);
            values.push_back(kind == 0   ? Value::null()
                             : kind == 1 ? Value::of(static_cast<std::int64_t>(prng.below(30)))
                             : kind == 2 ? Value::of(1.5)
                             : kind == 3 ? Value::of_blob(text)
                                         : Value::of(std::string_view(text)));
        }
        for (const auto& [call, count] : calls) {
            const std::vector<Value> arguments(values.begin(), values.begin() + static_cast<std::ptrdiff_t>(count));
            INFO(call << " " << show(values[0]) << " " << show(values[1]) << " " << show(values[2]));
            REQUIRE(ours.eval(call, arguments) == theirs.eval(call, arguments));
        }
    }
}

TEST_CASE("LIKE and GLOB give what SQLite's own give") {
    Engine ours(true), theirs(false);
    Prng prng(5);
    const std::string_view letters[] = {
        "a", "a", "A", "b", "B", "é", "É", "𝄞",  "\x80", "\xc3", "\xed\xa0\x80", "\xfd\x81", "[",
        "]", "-", "^", "_", "%", "*", "?", "\\", "@",    "`",    "\xef\xbf\xbf"};
    const std::string_view signs[] = {"%", "_", "*", "?", "\\", "[", "]", "-", "^", "[a-b]", "[^a", "[]", "[é-𝄞]"};
    const std::string_view escapes[] = {"\\", "%", "_", "a", "é", "", "ab", "\x80\x80"};
    std::size_t matched = 0;
    for (int round = 0; round < 30'000; ++round) {
        std::string text, pattern;
        for (std::uint64_t n = prng.below(9); n > 0; --n)
            text += letters[prng.below(std::size(letters))];
        for (std::uint64_t n = prng.below(7); n > 0; --n)
            pattern +=
                prng.below(2) == 0 ? signs[prng.below(std::size(signs))] : letters[prng.below(std::size(letters))];
        if (prng.below(30) == 0) text.insert(prng.below(text.size() + 1), 1, '\0');
        if (prng.below(30) == 0) pattern.insert(prng.below(pattern.size() + 1), 1, '\0');
        const auto value = [&](const std::string& of) {
            const std::uint64_t kind = prng.below(30);
            return kind == 0 ? Value::null() : kind == 1 ? Value::of_blob(of) : Value::of(std::string_view(of));
        };
        const std::vector<Value> arguments = {value(text), value(pattern),
                                              Value::of(escapes[prng.below(std::size(escapes))])};
        for (const auto& [call, count] : {std::pair("?1 LIKE ?2", 2), {"?1 GLOB ?2", 2}, {"?1 LIKE ?2 ESCAPE ?3", 3}}) {
            INFO(call << " " << show(arguments[0]) << " " << show(arguments[1]) << " " << show(arguments[2]));
            const std::string expected = theirs.eval(call, {arguments.begin(), arguments.begin() + count});
            REQUIRE(ours.eval(call, {arguments.begin(), arguments.begin() + count}) == expected);
            matched += expected == "1" ? 1 : 0;
        }
    }
    CHECK(matched > 1'000);
}

TEST_CASE("What to trim, patterns and escapes end at their first zero, all other texts where they end") {
    using namespace std::string_view_literals;
    Engine ours(true), theirs(false);
    const auto gives = [&](const std::string& call, const std::vector<std::string_view>& texts, std::string_view want) {
        std::vector<Value> arguments;
        for (const std::string_view text : texts)
            arguments.push_back(Value::of(text));
        INFO(call);
        CHECK(theirs.eval(call, arguments) == want);
        CHECK(ours.eval(call, arguments) == want);
    };
    gives("trim(?1)", {" \0 "sv}, "'\0'"sv);
    gives("trim(?1, ?2)", {"x\0y"sv, "x\0y"sv}, "'\0y'"sv);
    gives("ltrim(?1, ?2)", {"x\0y"sv, "x\0y"sv}, "'\0y'"sv);
    gives("rtrim(?1, ?2)", {"x\0y"sv, "x\0y"sv}, "'x\0y'"sv);
    gives("trim(?1, ?2)", {"\0x\0"sv, "\0x"sv}, "'\0x\0'"sv);
    gives("trim(?1, CAST(?2 AS BLOB))", {"xy"sv, "x\0y"sv}, "'y'");
    gives("instr(?1, ?2)", {"x\0y"sv, "y"sv}, "3");
    gives("instr(?1, ?2)", {"x\0y"sv, "\0y"sv}, "2");
    gives("instr(?1, ?2)", {"x\0y"sv, "x\0z"sv}, "0");
    gives("replace(?1, ?2, ?3)", {"x\0yx"sv, "x\0y"sv, "\0z"sv}, "'\0zx'"sv);
    gives("replace(?1, ?2, ?3)", {"x\0y"sv, "\0y"sv, "z"sv}, "'x\0y'"sv);  // what begins with one is empty to it
    gives("?1 LIKE ?2", {"x\0y"sv, "x\0z"sv}, "1");
    gives("?1 LIKE ?2", {"x\0y"sv, "%y"sv}, "0");
    gives("?1 GLOB ?2", {"x\0y"sv, "x\0z"sv}, "1");
    gives("?1 GLOB ?2", {"xy"sv, "x\0y"sv}, "0");
    gives("?1 LIKE ?2 ESCAPE ?3", {"%"sv, "!%"sv, "!\0!"sv}, "1");
    gives("?1 LIKE ?2 ESCAPE ?3", {"%"sv, "!%"sv, "\0!"sv}, "ESCAPE expression must be a single character");
}

TEST_CASE("A constant pattern is read once, with the escape of each row") {
    for (const bool is_ours : {true, false}) {
        CHECK(Engine(is_ours).eval(
                  "(SELECT group_concat('a%' LIKE 'ax%' ESCAPE column1, '') FROM (VALUES ('x'), ('b'), ('x')))", {}) ==
              "'101'");
    }
}

TEST_CASE("instr, replace and trim end soon whatever the texts are made for") {
    // SQLite's own would compare 10^12 bytes and more.
    Engine ours(true);
    const std::string text(4'000'000, 'a'), part = std::string(2'000'000, 'a') + "b";
    CHECK(ours.eval("instr(?1, ?2)", {Value::of(std::string_view(text)), Value::of(std::string_view(part))}) == "0");
    CHECK(ours.eval("length(replace(?1, ?2, 'x'))",
                    {Value::of(std::string_view(text)), Value::of(std::string_view(part))}) == "4000000");
    const std::string characters = std::string(2'000'000, 'c') + "a";
    CHECK(ours.eval("length(trim(?1, ?2))",
                    {Value::of(std::string_view(text)), Value::of(std::string_view(characters))}) == "0");
    CHECK(ours.eval("replace(?1, 'a', ?1)", {Value::of(std::string_view(text))}) == "string or blob too big");
}

}  // namespace
}  // namespace weir::store
