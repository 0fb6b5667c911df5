#include "record/text_encoding.h"

#include <catch2/catch_test_macros.hpp>

#include <string>

namespace weir::record {
namespace {

using namespace std::string_literals;

// Fed `step` bytes at a time; "!why" behind what came before an error.
std::string utf8_of(const std::string& bytes, std::size_t step, std::optional<TextEncoding> encoding) {
    TextDecoder decoder(encoding);
    std::string text;
    Status done;
    for (std::size_t at = 0; at < bytes.size() && done; at += step)
        done = decoder.decode(std::string_view(bytes).substr(at, step), text);
    if (done) done = decoder.finish(text);
    return done ? text : text + "!" + done.error().detail;
}

std::string utf8_of(const std::string& bytes, std::optional<TextEncoding> encoding = std::nullopt) {
    const std::string whole = utf8_of(bytes, bytes.size() + 1, encoding);
    for (const std::size_t step : {1u, 2u, 3u, 7u}) {
        INFO("in steps of " << step);
        CHECK(utf8_of(bytes, step, encoding) == whole);
    }
    return whole;
}

TEST_CASE("UTF-16 becomes UTF-8, marked or not, whatever its order of bytes") {
    CHECK(utf8_of("\xFF\xFE\x61\0\xAC\x20\x3D\xD8\0\xDE\n\0"s) == "a\u20AC\U0001F600\n");
    CHECK(utf8_of("\xFE\xFF\0\x61\x20\xAC\xD8\x3D\xDE\0\0\n"s) == "a\u20AC\U0001F600\n");
    CHECK(utf8_of("\xFF\xFE").empty());
    CHECK(utf8_of("i\0d\0\n\0"s) == "id\n");
    CHECK(utf8_of("\0i\0d\0\n"s) == "id\n");
    CHECK(utf8_of("i\0d\0"s, TextEncoding::utf16_le) == "id");
    CHECK(utf8_of("\xFE\xFF\0i"s, parse_text_encoding("UTF-16")) == "i");
    CHECK(utf8_of("\xFF\xFE\x61\0\x62"s) == "a!the UTF-16 text ends within a character");
    CHECK(utf8_of("\xFF\xFE\x61\0\0\xDE\x62\0"s) == "a!the text is not valid UTF-16");
}

TEST_CASE("UTF-8 and ASCII stay as they are, and so does what is no text") {
    for (const std::string& text : {""s, "a"s, "gr\xC3\xBC\xC3\x9F"s, "\xFF"s, "\x16\x03\x01\xFF\x01\x02"s,
                                    "\xC3\xBC and one broken \xFC"s, "\0 a line that begins with a zero byte"s})
        CHECK(utf8_of(text) == text);
}

TEST_CASE("a byte order mark is no part of the text") {
    CHECK(utf8_of("\xEF\xBB\xBF|") == "|");
    CHECK(utf8_of("\xEF\xBB\xBF", TextEncoding::utf8).empty());
}

TEST_CASE("Windows-1252 and Mac Roman are told by which letters their bytes would be") {
    CHECK(utf8_of("M\xFCller,Garc\xED"
                  "a,1 \x80\n") == "Müller,García,1 €\n");
    CHECK(utf8_of("it\x92s \x93quoted\x94 \x96 fine") == "it’s “quoted” – fine");
    CHECK(utf8_of("M\x9Fller,Garc\x92"
                  "a\r") == "Müller,García\r");
    CHECK(utf8_of("caf\x8E, na\x95ve, \x85sterreich") == "café, naïve, Österreich");
    CHECK(utf8_of("caf\xE9", TextEncoding::mac_roman) == "cafÈ");
    CHECK(utf8_of(std::string(100'000, 'a') + "\xFC") == std::string(100'000, 'a') + "ü");
}

TEST_CASE("other encodings are read by their names, and never guessed") {
    const auto is = [](const char* name, const std::string& bytes, const std::string& text) {
        INFO(name);
        CHECK(utf8_of(bytes, parse_text_encoding(name)) == text);
        TextDecoder decoder(std::nullopt, TextDecoder::StrayBytes::stop);
        std::string guessed;
        REQUIRE(decoder.decode(bytes, guessed));
        const Status done = decoder.finish(guessed);
        REQUIRE_FALSE(done);
        CHECK(done.error().detail.find("--encoding") != std::string::npos);
    };
    is("windows-1251", "\310\342\340\355,\314\356\361\352\342\340", "Иван,Москва");
    is("KOI8-R", "\355\317\323\313\327\301", "Москва");
    is("cp1250", "Wa\263\352sa,\243\363d\237", "Wałęsa,Łódź");
    is("latin2", "Dvo\370\341k", "Dvořák");
    is("cp850", "M\201ller,J\201rgen", "Müller,Jürgen");
    is("windows-1254", "Y\375lmaz", "Yılmaz");
    is("GBK", "\325\305\316\260,\261\261\276\251", "张伟,北京");
    is("gb18030", "\261\261\276\251\2010\2118\2249\3746", "北京ß😀");
    is("Shift_JIS", "\225\134,\261,\203e\203X\203g", "表,ｱ,テスト");
    is("euc-jp", "\305\354\265\376", "東京");
    is("EUC-KR", "\274\255\277\357", "서울");
    is("big5", "\245x\245_", "台北");
    CHECK(utf8_of("ab\x96", parse_text_encoding("sjis")) == "ab!the Shift JIS text ends within a character");
    CHECK(utf8_of("ab\x96\n", parse_text_encoding("sjis")).find("!the text is not valid Shift JIS") !=
          std::string::npos);
}

TEST_CASE("a quiet input is decided by what is there") {
    TextDecoder decoder;
    std::string text;
    REQUIRE(decoder.decode("M\xFCller\n", text));
    CHECK(text == "M");
    CHECK_FALSE(decoder.encoding());
    REQUIRE(decoder.settle(text));
    CHECK(text == "Müller\n");
    CHECK(decoder.encoding() == TextEncoding::windows_1252);
}

TEST_CASE("names of encodings") {
    CHECK(parse_text_encoding("Windows-1252") == TextEncoding::windows_1252);
    CHECK(parse_text_encoding("ISO-8859-1") == TextEncoding::windows_1252);
    CHECK(parse_text_encoding("MacRoman") == TextEncoding::mac_roman);
    CHECK_FALSE(parse_text_encoding("utf-7"));
    CHECK(encoding_name(TextEncoding::mac_roman) == "Mac Roman");
}

TEST_CASE("a byte that is not UTF-8 affects only its line") {
    const auto f = [](const std::string& first, const std::string& later, const std::string& want) {
        TextDecoder decoder;
        std::string text;
        REQUIRE(decoder.decode(first, text));
        REQUIRE(decoder.settle(text));
        for (const char& c : later) {
            REQUIRE(decoder.decode({&c, 1}, text));
            if (static_cast<unsigned char>(c) >= 0x80) REQUIRE(decoder.settle(text));
        }
        REQUIRE(decoder.finish(text));
        CHECK(text == want);
    };
    f("GET /caf\xE9\n", "grün é 東京 Иван 😀\nM\xFCller\n", "GET /café\ngrün é 東京 Иван 😀\nMüller\n");
    f("GET /caf\xE9\n", "\x81\ngrün", "GET /café\n\x81\ngrün");
    f("GET /\xE8\xF0\xFF\xFE\xFD\n", "grün\n", "GET /\xE8\xF0\xFF\xFE\xFD\ngrün\n");
    CHECK(utf8_of("M\xFCller\nJ\xFCrgen\ngrün\n") == "Müller\nJürgen\ngrün\n");
    CHECK(utf8_of("M\xFCller \xE4\nSpa\xDF\x85\n") == "Müller ä\nSpaß…\n");
}

}  // namespace
}  // namespace weir::record
