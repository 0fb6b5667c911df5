// Text in other encodings, as UTF-8: UTF-16, and the code pages of Windows, DOS, ISO 8859, old Macs and East Asia.
//
// Without a name, the bytes tell UTF-8, UTF-16, and the languages of western Europe in Windows-1252 or Mac Roman. Any
// other guess would be doubtful. ASCII is the same in all but UTF-16, so it passes at once; from the first other byte
// on, up to 64 KiB are looked at. A guessed code page applies only to lines that are not UTF-8, so one stray byte
// cannot garble the lines after it. UTF-8 is not validated here: whoever reads the text does that.
//
// Owner of a decoder: one thread.
#pragma once

#include "base/result.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace weir::record {

// The values after these are the other code pages, in the order of encodings/make.py.
enum class TextEncoding : std::uint8_t { utf8, utf16_le, utf16_be, windows_1252, mac_roman };

// By the names that charset parameters and people use, in any letter case. nullopt: not one that is read here.
std::optional<TextEncoding> parse_text_encoding(std::string_view name);
inline constexpr std::string_view text_encodings_read =
    "utf-8, utf-16, windows-1250 to windows-1258, windows-874, iso-8859-1 to iso-8859-16, cp437, cp850, cp852, cp858, "
    "cp866, koi8-r, koi8-u, macintosh, mac-cyrillic, gbk, gb18030, big5, shift_jis, euc-jp or euc-kr";
std::string_view encoding_name(TextEncoding encoding);  // "Windows-1252"

// By a byte order mark in front, which says UTF-8 or UTF-16; nullopt: there is none.
std::optional<TextEncoding> marked_encoding(std::string_view text);

class TextDecoder {
  public:
    // Bytes that fit no encoding may be a damaged line in a log. If they `pass`, the text counts as UTF-8, and only
    // such lines are rejected later.
    enum class StrayBytes : std::uint8_t { pass, stop };
    explicit TextDecoder(std::optional<TextEncoding> encoding = std::nullopt, StrayBytes stray = StrayBytes::pass)
        : encoding_(encoding), stray_(stray), is_guessed_(!encoding) {}

    // Appends what `bytes` say to `text`, without a byte order mark. A part of a character waits for the next call, and
    // so does what is still to be looked at. Errors: corrupt (not valid in its encoding, or the encoding is not clear).
    Status decode(std::string_view bytes, std::string& text);
    // Nothing more comes for a while: decides by what is there.
    Status settle(std::string& text);
    // Nothing more comes. Errors: as decode; a character that is not whole.
    Status finish(std::string& text);

    // nullopt: only ASCII came so far.
    std::optional<TextEncoding> encoding() const { return encoding_; }
    // Whether the first text that is not ASCII was neither UTF-8 nor clearly in another encoding.
    bool has_stray_bytes() const { return has_stray_bytes_; }

  private:
    enum class More : std::uint8_t { soon, later, never };
    Status step(More more, std::string& text);
    Status take_utf16(std::string& text);
    Status take_code_page(std::string& text);
    void take_lines(More more, std::string& text);
    Status begin();
    Result<bool> find_encoding(More more, std::string& text);

    std::optional<TextEncoding> encoding_;
    StrayBytes stray_;
    bool is_guessed_;
    bool has_stray_bytes_ = false;
    bool has_begun_ = false;  // the first bytes were looked at
    std::string before_;      // the last ASCII before pending_, while the encoding is unknown
    std::string pending_;     // not decoded yet
};

}  // namespace weir::record
