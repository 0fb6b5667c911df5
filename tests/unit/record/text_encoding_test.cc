#include "record/text_encoding.h"

#include "base/reason.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::record {
namespace {

using namespace std::string_literals;
using BadLines = TextDecoder::BadLines;

// The text, then "#" and the first bad line if there is one, and "!" and the error. The steps make no difference.
std::string utf8_of(const std::string& bytes, std::string_view name = "", BadLines bad_lines = BadLines::stop) {
    std::string whole;
    for (const std::size_t step : {bytes.size() + 1, std::size_t{1}, std::size_t{2}, std::size_t{3}, std::size_t{7}}) {
        TextDecoder decoder(parse_text_encoding(name), bad_lines, "OPTION");
        std::string text;
        Status done;
        for (std::size_t at = 0; at < bytes.size() && done; at += step)
            done = decoder.decode(std::string_view(bytes).substr(at, step), text);
        if (done) done = decoder.finish(text);
        if (decoder.bad_line() > 0) append_all(text, '#', decoder.bad_line());
        if (!done) append_all(text, '!', done.error().detail.substr(0, done.error().detail.find(". ")));
        if (step > bytes.size()) whole = text;
        INFO("in steps of " << step);
        CHECK(text == whole);
    }
    return whole;
}

TEST_CASE("UTF-16 needs its mark or its name") {
    CHECK(utf8_of("\xFF\xFE\x61\0\x3D\xD8\0\xDE"s) == "a😀");
    CHECK(utf8_of("\xFE\xFF\0\x61\xD8\x3D\xDE\0"s, "utf-16") == "a😀");
    CHECK(utf8_of("i\0d\0"s, "utf-16le") == "id");
    CHECK(utf8_of("\0i\0d"s, "utf-16be") == "id");
    CHECK(utf8_of("i\0d\0"s) == "#1!line 1 is not UTF-8");
    const std::string refusal = "a#1!line 1 is not UTF-16, which the byte order mark names";
    CHECK(utf8_of("\xFF\xFE\x61\0\x62"s) == refusal);
    CHECK(utf8_of("\xFF\xFE\x61\0\0\xDE\x62\0"s, "", BadLines::pass) == refusal);
}

TEST_CASE("a byte order mark is no part of the text") {
    CHECK(utf8_of("\xEF\xBB\xBF").empty());
    CHECK(utf8_of("\xEF\xBB\xBFgrün 東京😀", "windows-1252") == "grün 東京😀");
    CHECK(decoded_lines(TextEncoding::windows_1252, "\xFF\xFE\n") == "ÿþ\n");
}

TEST_CASE("other encodings are read by their names, and never guessed") {
    CHECK(utf8_of("Br\xE3ila", "windows-1250") == "Brăila");
    CHECK(utf8_of("Br\xE3ila\x80", "latin1") == "Brãila€");
    CHECK(utf8_of("a\nBr\xE3ila") == "a\nBr#2!line 2 is not UTF-8");
    CHECK(utf8_of("a\rb\rcaf\xE9") == "a\rb\rcaf#3!line 3 is not UTF-8");
    CHECK(utf8_of("\x93\x8C\x8B\x9E\x83\x5C,\\", "sjis") == "東京ソ,\\");
    CHECK(utf8_of("\xB1\xB1\x94\x39\xFC\x36", "gb18030") == "北😀");
    CHECK(utf8_of("ab\x96", "sjis") == "ab#1!line 1 is not Shift JIS");
    std::string bytes = "a", text = "a";  // longer than what is converted at once
    for (int i = 0; i < 3000; ++i) {
        bytes += "\x93\x8C";
        text += "東";
    }
    CHECK(utf8_of(bytes, "sjis") == text);
}

TEST_CASE("a byte that is not UTF-8 affects only its line") {
    CHECK(utf8_of("ü\ncaf\xE9\nü\n\xC3", "", BadLines::pass) == "ü\ncaf\xE9\nü\n\xC3#2");
    CHECK(utf8_of("\x93\x8C\n\x93\x8C\x96\n\x93\x8C", "sjis", BadLines::pass) == "東\n\x93\x8C\x96\n東#2");
}

TEST_CASE("a quiet input gives all of its whole characters") {
    TextDecoder decoder(parse_text_encoding("sjis"));
    std::string text;
    REQUIRE(decoder.decode("ab\x93\x8C\x8B", text));
    REQUIRE(decoder.settle(text));
    CHECK(text == "ab東");
    REQUIRE(decoder.finish(text, "\x9E"));
    CHECK(text == "ab東京");
}

TEST_CASE("the error for bad bytes has their line and the caller's option") {
    std::string text;
    const Status done = TextDecoder(std::nullopt, BadLines::stop, "--encoding x").finish(text, "a\n\xE9");
    REQUIRE_FALSE(done);
    CHECK(done.error().reason == Reason::wrong_encoding);
    CHECK(done.error().subject == "2");
    CHECK(done.error().detail ==
          "line 2 is not UTF-8. If the text has another encoding, name that, as with --encoding x");
}

TEST_CASE("names of encodings") {
    CHECK(parse_text_encoding("Windows-1252") == TextEncoding::windows_1252);
    CHECK(parse_text_encoding("ISO-8859-1") == TextEncoding::windows_1252);
    CHECK(parse_text_encoding("MacRoman") == TextEncoding::mac_roman);
    for (const char* unknown : {"utf-7", "", "-", "cp1252,win1252"})
        CHECK_FALSE(parse_text_encoding(unknown));
    for (const TextEncoding one : {TextEncoding::utf16_le, TextEncoding::utf16_be, TextEncoding::mac_roman})
        CHECK(parse_text_encoding(encoding_name(one)) == one);
}

}  // namespace
}  // namespace weir::record
