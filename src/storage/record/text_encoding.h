// Text in other encodings, as UTF-8: UTF-16 and Windows-1252 from Windows, Mac Roman from old Macs.
//
// What no encoding is named for is told by its bytes. ASCII is the same in all but UTF-16, so it passes at once; from
// the first other byte on, up to 64 KiB are looked at. Bytes that are valid in no encoding stay as they are: whoever
// reads the text refuses them.
//
// Owner of a decoder: one thread.
#pragma once

#include "base/result.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace weir::record {

enum class TextEncoding : std::uint8_t { utf8, utf16_le, utf16_be, windows_1252, mac_roman };

// By the names that charset parameters and people use, in any letter case. nullopt: not one that is read here.
std::optional<TextEncoding> parse_text_encoding(std::string_view name);
inline constexpr std::string_view text_encodings_read = "utf-8, utf-16, windows-1252 (latin1) and macintosh";
std::string_view encoding_name(TextEncoding encoding);  // "Windows-1252"

// By a byte order mark in front, which says UTF-8 or UTF-16; nullopt: there is none.
std::optional<TextEncoding> marked_encoding(std::string_view text);

class TextDecoder {
  public:
    explicit TextDecoder(std::optional<TextEncoding> encoding = std::nullopt) : encoding_(encoding) {}

    // Appends what `bytes` say to `text`, without a byte order mark. A part of a character waits for the next call, and
    // so does what is still to be looked at. Errors: corrupt (no valid UTF-16).
    Status decode(std::string_view bytes, std::string& text);
    // Nothing more comes for a while: decides by what is there.
    Status settle(std::string& text);
    // Nothing more comes. Errors: as decode; a character that is not whole.
    Status finish(std::string& text);

    // nullopt: only ASCII came so far.
    std::optional<TextEncoding> encoding() const { return encoding_; }

  private:
    enum class More : std::uint8_t { soon, later, never };
    Status step(More more, std::string& text);
    Status take_utf16(std::string& text);
    void begin();
    bool find_encoding(More more, std::string& text);

    std::optional<TextEncoding> encoding_;
    bool has_begun_ = false;  // the first bytes were looked at
    std::string pending_;     // not decoded yet
};

}  // namespace weir::record
