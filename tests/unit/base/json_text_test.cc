#include "base/json_text.h"

#include "base/encodings.h"

#include <catch2/catch_test_macros.hpp>

#include <limits>

using namespace weir;

TEST_CASE("append_json_string escapes and repairs") {
    auto f = [](std::string_view text, std::string_view want) {
        std::string out;
        append_json_string(out, text);
        CHECK(out == want);
    };
    f("", R"("")");
    f("a\"b\\c", R"("a\"b\\c")");
    f("\n\r\t\x01\x1f", R"("\n\r\t\u0001\u001f")");
    f("gr\xC3\xBC\xC3\x9F", "\"gr\xC3\xBC\xC3\x9F\"");
    f("\xF0\x9F\x98\x80", "\"\xF0\x9F\x98\x80\"");
    f("a\xFFz", "\"a\xEF\xBF\xBDz\"");
    f("\xC3", "\"\xEF\xBF\xBD\"");
    f("\xC0\x80", "\"\xEF\xBF\xBD\xEF\xBF\xBD\"");
    f("\xED\xA0\x80", "\"\xEF\xBF\xBD\xEF\xBF\xBD\xEF\xBF\xBD\"");
    f("\xF4\x90\x80\x80x", "\"\xEF\xBF\xBD\xEF\xBF\xBD\xEF\xBF\xBD\xEF\xBF\xBDx\"");
}

TEST_CASE("append_json_real keeps the value and stays a real") {
    auto f = [](double value, std::string_view want) {
        std::string out;
        append_json_real(out, value);
        CHECK(out == want);
    };
    f(1, "1.0");
    f(-0.0, "-0.0");
    f(0.1, "0.1");
    f(1e300, "1e+300");
    f(5e-324, "5e-324");
    f(123456789012345680.0, "123456789012345680.0");
    f(std::numeric_limits<double>::infinity(), "9.0e+999");  // as SQLite's own JSON has it
    f(-std::numeric_limits<double>::infinity(), "-9.0e+999");
    f(std::numeric_limits<double>::quiet_NaN(), "null");
}

TEST_CASE("append_base64") {
    auto f = [](std::string_view bytes, std::string_view want) {
        std::string out;
        append_base64(out, bytes);
        CHECK(out == want);
    };
    f("", "");
    f("f", "Zg==");
    f("fo", "Zm8=");
    f("foo", "Zm9v");
    f("\xFF\xFE\xFD\xFC", "//79/A==");
}

TEST_CASE("members and elements have their commas between them") {
    std::string out = "[";
    for (const bool flag : {true, false}) {
        append_comma(out);
        out += '{';
        append_member(out, "text", "a\"[{");
        append_member(out, "number", -7);
        append_name(out, "list");
        out += "[]";
        append_flag(out, "flag", flag);
        out += '}';
    }
    CHECK(out == R"([{"text":"a\"[{","number":-7,"list":[],"flag":true},)"
                 R"({"text":"a\"[{","number":-7,"list":[],"flag":false})");
    std::string behind;  // what others put into an object of theirs
    append_member(behind, "n", 1);
    CHECK(behind == ",\"n\":1");
}

TEST_CASE("objects are written from their members") {
    std::string out = "[";
    append_object(out,
                  {{"a", "x\""}, {"b", -7}, {"c", true}, JsonMember("d", 1).only_if(false), {"e", RawJson{"[1]"}}});
    append_object(out, {});
    CHECK(out == R"([{"a":"x\"","b":-7,"c":true,"e":[1]},{})");
    out = "{";
    append_name(out, "inner");
    append_object(out, {{"n", std::size_t{2}}});
    append_members(out, {{"s", std::string("t")}});
    CHECK(out == R"({"inner":{"n":2},"s":"t")");
    CHECK(json_object({{"ok", false}}) == R"({"ok":false})");
}
