// Text in other encodings, as UTF-8: UTF-16, and the code pages of Windows, DOS, ISO 8859, old Macs and East Asia.
//
// Text is UTF-8 unless a byte order mark or the user names another encoding. The mark wins. Nothing is guessed, because
// almost all bytes are valid in most code pages. ICU converts: a statically linked program cannot load iconv's modules.
//
// Owner of a decoder: one thread.
#pragma once

#include "base/result.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace weir::record {

// The values after these are the other code pages, in the order of the table in text_encoding.cc.
enum class TextEncoding : std::uint8_t { utf8, utf16_le, utf16_be, windows_1252, mac_roman };

// By the names that charset parameters and people use, in any letter case. nullopt: not one that is read here.
std::optional<TextEncoding> parse_text_encoding(std::string_view name);
inline constexpr std::string_view text_encodings_read =
    "utf-8, utf-16, windows-1250 to windows-1258, windows-874, iso-8859-1 to iso-8859-15, cp437, cp850, cp852, cp858, "
    "cp866, koi8-r, koi8-u, macintosh, mac-cyrillic, gbk, gb18030, big5, shift_jis, euc-jp or euc-kr";
std::string_view encoding_name(TextEncoding encoding);  // "Windows-1252"

// In all other encodings, the byte 0x0A is always a line feed, so their bytes can be cut into lines.
constexpr bool is_utf16(TextEncoding encoding) {
    return encoding == TextEncoding::utf16_le || encoding == TextEncoding::utf16_be;
}

// By a byte order mark in front, which says UTF-8 or UTF-16; nullopt: there is none.
std::optional<TextEncoding> marked_encoding(std::string_view text);

// How HTTP names an encoding, for TextDecoder's `example`.
inline constexpr std::string_view charset_example = "charset=windows-1252 in Content-Type";
// "If the text has another encoding, name that, as with --encoding windows-1252"
std::string encoding_advice(std::string_view example);

class TextDecoder {
  public:
    // What happens at a line that is not valid in the encoding. If such lines `pass`, they keep their bytes, so that
    // the server rejects only them and stores them as dead letters. Bad UTF-16 always stops.
    enum class BadLines : std::uint8_t { pass, stop };
    // `example` shows in errors how the caller's user names an encoding: "--encoding windows-1252". Empty: no way.
    explicit TextDecoder(std::optional<TextEncoding> named = std::nullopt, BadLines bad_lines = BadLines::pass,
                         std::string_view example = {})
        : encoding_(named.value_or(TextEncoding::utf8)), bad_lines_(bad_lines), example_(example) {}

    // The bytes will come from the middle of a text, where there is no byte order mark. Call it first.
    void begin_in_middle() { has_begun_ = true; }

    // Appends what `bytes` say to `text`, without a byte order mark. A part of a character or of a line may wait for
    // the next call. Errors: fault(), and `text` then has all that precedes the bad bytes; corrupt (UTF-32).
    Status decode(std::string_view bytes, std::string& text) { return take(bytes, More::soon, text); }
    // Nothing more comes for a while, so only a part of a character may wait.
    Status settle(std::string& text) { return take({}, More::later, text); }
    // These are the last bytes.
    Status finish(std::string& text, std::string_view bytes = {}) { return take(bytes, More::never, text); }

    TextEncoding encoding() const { return encoding_; }
    // The first line that was not valid, from 1; 0: there is none so far.
    std::int64_t bad_line() const { return bad_line_; }
    // Describes that line: corrupt, with Reason::wrong_encoding.
    Error fault() const;

  private:
    enum class More : std::uint8_t { soon, later, never };
    Status take(std::string_view bytes, More more, std::string& text);
    Status begin(std::string_view& bytes);
    Status convert(std::string_view& bytes, More more, std::string& text);
    void count_lines(std::string_view text, bool is_before_bad);

    TextEncoding encoding_;
    BadLines bad_lines_;
    std::string example_;
    bool has_begun_ = false, is_marked_ = false;
    bool is_in_bad_line_ = false;
    std::int64_t line_feeds_ = 0, returns_ = 0;  // so far; returns count only in a text without line feeds
    std::int64_t bad_line_ = 0;
    std::string pending_;  // not decoded yet
};

// Whole lines from the middle of a text, as UTF-8. A line that is not valid keeps its bytes. Not for UTF-16.
std::string decoded_lines(TextEncoding encoding, std::string_view lines);

}  // namespace weir::record
