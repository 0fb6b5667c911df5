#include "record/text_encoding.h"

#include "base/ascii.h"
#include "base/check.h"
#include "base/limits.h"
#include "base/reason.h"
#include "base/utf8.h"
#include "record/json.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <unicode/ucnv.h>
#include <unicode/udata.h>
#include <unicode/ustring.h>
#include <utility>

namespace weir::record {
namespace {

struct KnownEncoding {
    const char* name;       // for people
    const char* converter;  // ICU's name
    const char* aliases;    // separated by commas, and without what folded_encoding_name() removes
};

// As in browsers, a name also stands for the larger encoding that Windows made of it. ICU's own aliases would read
// latin1 without the euro sign, and cp949 and cp950 as IBM's.
constexpr auto known_encodings = std::to_array<KnownEncoding>({
    {"UTF-8", "UTF-8", "utf8sig,utf8mb4,cp65001,usascii,ascii"},
    {"UTF-16", "UTF-16LE", "utf16le,ucs2"},
    {"UTF-16BE", "UTF-16BE", ""},
    {"Windows-1252", "windows-1252", "cp1252,win1252,1252,iso88591,latin1"},
    {"Mac Roman", "macintosh", "macintosh,mac,xmacroman"},
    {"Windows-1250", "windows-1250", "cp1250,win1250,1250"},
    {"Windows-1251", "windows-1251", "cp1251,win1251,1251"},
    {"Windows-1253", "windows-1253", "cp1253,win1253,1253"},
    {"Windows-1254", "windows-1254", "cp1254,win1254,1254,iso88599,latin5"},
    {"Windows-1255", "windows-1255", "cp1255,win1255,1255"},
    {"Windows-1256", "windows-1256", "cp1256,win1256,1256"},
    {"Windows-1257", "windows-1257", "cp1257,win1257,1257"},
    {"Windows-1258", "windows-1258", "cp1258,win1258,1258"},
    {"Windows-874", "windows-874", "cp874,win874,874,tis620,iso885911"},
    {"ISO-8859-2", "ISO-8859-2", "latin2"},
    {"ISO-8859-3", "ISO-8859-3", "latin3"},
    {"ISO-8859-4", "ISO-8859-4", "latin4"},
    {"ISO-8859-5", "ISO-8859-5", ""},
    {"ISO-8859-6", "ISO-8859-6", ""},
    {"ISO-8859-7", "ISO-8859-7", ""},
    {"ISO-8859-8", "ISO-8859-8", "iso88598i"},
    {"ISO-8859-10", "ISO-8859-10", "latin6"},
    {"ISO-8859-13", "ISO-8859-13", "latin7"},
    {"ISO-8859-14", "ISO-8859-14", "latin8"},
    {"ISO-8859-15", "ISO-8859-15", "latin9"},
    {"CP437", "ibm-437", "ibm437,437"},
    {"CP850", "ibm-850", "ibm850,850"},
    {"CP852", "ibm-852", "ibm852,852"},
    {"CP858", "ibm-858", "ibm858,858"},
    {"CP866", "ibm-866", "ibm866,866,win866"},
    {"KOI8-R", "KOI8-R", "koi8"},
    {"KOI8-U", "KOI8-U", ""},
    {"Mac Cyrillic", "x-mac-cyrillic", "xmaccyrillic"},
    {"GBK", "windows-936", "gb2312,cp936,ms936,windows936,936,euccn,xgbk"},
    {"GB18030", "GB18030", ""},
    {"Shift JIS", "windows-31j", "sjis,xsjis,cp932,ms932,windows932,932,windows31j,mskanji"},
    {"EUC-JP", "EUC-JP", "xeucjp"},
    {"EUC-KR", "windows-949", "cp949,ms949,windows949,949,uhc,ksc56011987"},
    {"Big5", "windows-950", "cp950,ms950,windows950,950"},
});

constexpr std::size_t mark_bytes_max = 4;
constexpr std::size_t held_line_bytes_max = limits::mib;  // of a longer bad line, only the end keeps its bytes

const KnownEncoding& known_encoding(TextEncoding encoding) {
    return known_encodings.at(static_cast<std::size_t>(encoding));
}

// Shift_JIS, shift-jis and "Shift JIS" are one name.
std::string folded_encoding_name(std::string_view name) {
    std::string out;
    for (const char c : name)
        if (c != '-' && c != '_' && c != ' ') out += lower_letter(c);
    return out;
}

// None of the encodings has a state between two characters, so a converter keeps nothing between calls.
class Converter {
  public:
    explicit Converter(TextEncoding encoding) {
        if (encoding == TextEncoding::utf8) return;
        // Only the tables that are linked count, and a confined process may not look for others.
        static const bool uses_no_files = [] {
            UErrorCode code = U_ZERO_ERROR;
            udata_setFileAccess(UDATA_NO_FILES, &code);
            return U_SUCCESS(code) != 0;
        }();
        CHECK(uses_no_files);
        UErrorCode code = U_ZERO_ERROR;
        icu_.adoptInstead(ucnv_open(known_encoding(encoding).converter, &code));
        ucnv_setToUCallBack(icu_.getAlias(), UCNV_TO_U_CALLBACK_STOP, nullptr, nullptr, nullptr, &code);
        CHECK(U_SUCCESS(code) != 0);
    }

    // Appends the characters of `bytes`, and returns how many bytes they have. That leaves a last character that is not
    // whole, unless `is_end`. nullopt: bytes are not valid, and only the characters before them were appended.
    std::optional<std::size_t> append(std::string_view bytes, bool is_end, std::string& text) {
        return icu_.isNull() != 0 ? append_utf8(bytes, is_end, text) : append_converted(bytes, is_end, text);
    }

  private:
    static std::optional<std::size_t> append_utf8(std::string_view bytes, bool is_end, std::string& text) {
        for (std::size_t back = 1; !is_end && back <= std::min<std::size_t>(3, bytes.size()); ++back) {
            const auto byte = static_cast<unsigned char>(bytes[bytes.size() - back]);
            if (byte >= 0x80 && byte < 0xC0) continue;
            if (byte >= 0xC0 && back < (byte >= 0xF0 ? 4U : byte >= 0xE0 ? 3U : 2U)) bytes.remove_suffix(back);
            break;
        }
        if (is_utf8(bytes)) {
            text += bytes;
            return bytes.size();
        }
        std::size_t at = 0;
        for (std::size_t size = 1; size > 0 && at < bytes.size(); at += size)
            size = static_cast<unsigned char>(bytes[at]) < 0x80 ? 1 : utf8_length(&bytes[at], bytes.size() - at);
        text += bytes.substr(0, at);
        return std::nullopt;
    }

    std::optional<std::size_t> append_converted(std::string_view bytes, bool is_end, std::string& text) {
        constexpr std::size_t piece_bytes = 2048, units_max = 2 * piece_bytes;
        std::array<UChar, units_max> units;
        std::array<char, 3 * units_max> utf8;
        ucnv_resetToUnicode(icu_.getAlias());
        UErrorCode code = U_ZERO_ERROR;
        for (std::string_view rest = bytes; !rest.empty() && U_SUCCESS(code) != 0;) {
            const std::string_view piece = rest.substr(0, piece_bytes);
            rest.remove_prefix(piece.size());
            const char* source = piece.data();
            UChar* units_end = units.data();
            ucnv_toUnicode(icu_.getAlias(), &units_end, units.data() + units.size(), &source, source + piece.size(),
                           nullptr, static_cast<UBool>(is_end && rest.empty()), &code);
            std::int32_t size = 0;
            UErrorCode written = U_ZERO_ERROR;
            u_strToUTF8(utf8.data(), static_cast<std::int32_t>(utf8.size()), &size, units.data(),
                        static_cast<std::int32_t>(units_end - units.data()), &written);
            if (U_FAILURE(written) != 0) return std::nullopt;
            text.append(utf8.data(), static_cast<std::size_t>(size));
        }
        const std::int32_t unused = ucnv_toUCountPending(icu_.getAlias(), &code);
        if (U_FAILURE(code) != 0) return std::nullopt;
        return bytes.size() - static_cast<std::size_t>(unused);
    }

    icu::LocalUConverterPointer icu_;  // null: UTF-8, which is only validated
};

}  // namespace

std::optional<TextEncoding> parse_text_encoding(std::string_view name) {
    const std::string folded = folded_encoding_name(name);
    if (folded.empty() || folded.find(',') != std::string::npos) return std::nullopt;
    const std::string listed = concat(',', folded, ',');
    const auto* const found = std::ranges::find_if(known_encodings, [&](const KnownEncoding& known) {
        return concat(',', folded_encoding_name(known.name), ',', known.aliases, ',').find(listed) != std::string::npos;
    });
    if (found == known_encodings.end()) return std::nullopt;
    return static_cast<TextEncoding>(found - known_encodings.begin());
}

std::string_view encoding_name(TextEncoding encoding) {
    return known_encoding(encoding).name;
}

std::optional<TextEncoding> marked_encoding(std::string_view text) {
    if (text.starts_with("\xef\xbb\xbf")) return TextEncoding::utf8;
    if (text.starts_with("\xff\xfe")) return TextEncoding::utf16_le;
    if (text.starts_with("\xfe\xff")) return TextEncoding::utf16_be;
    return std::nullopt;
}

std::string encoding_advice(std::string_view example) {
    if (example.empty()) return "Save it as UTF-8";
    return concat("If the text has another encoding, name that, as with ", example);
}

Error TextDecoder::fault() const {
    CHECK(bad_line_ > 0);
    const std::string advice =
        is_marked_ ? ", which the byte order mark names. Correct that line" : ". " + encoding_advice(example_);
    return with_reason(Reason::wrong_encoding,
                       make_error(Errc::corrupt, "line ", bad_line_, " is not ", encoding_name(encoding_), advice),
                       concat(bad_line_));
}

Status TextDecoder::take(std::string_view bytes, More more, std::string& text) {
    const bool has_pending = !pending_.empty();
    if (has_pending) bytes = pending_ += bytes;
    if (!has_begun_ && !bytes.empty() && (bytes.size() >= mark_bytes_max || more != More::soon)) TRY(begin(bytes));
    if (has_begun_ && !bytes.empty()) TRY(convert(bytes, more, text));
    if (has_pending)
        pending_.erase(0, pending_.size() - bytes.size());
    else
        pending_ = bytes;
    return {};
}

// Takes the byte order mark off.
Status TextDecoder::begin(std::string_view& bytes) {
    using namespace std::string_view_literals;
    has_begun_ = true;
    if (bytes.starts_with("\xff\xfe\0\0"sv) || bytes.starts_with("\0\0\xfe\xff"sv))
        return Error{Errc::corrupt, "the text is UTF-32, which is not supported; convert it to UTF-8"};
    if (const auto marked = marked_encoding(bytes)) {
        encoding_ = *marked;
        is_marked_ = true;
        bytes.remove_prefix(is_utf16(encoding_) ? 2 : 3);
    }
    // ASCII in UTF-16 is valid in all other encodings too, and would be stored with a zero byte beside each letter. In
    // the other byte order, it is one long line of Chinese characters.
    const auto is_zero = [bytes](std::size_t at) { return bytes[at] == '\0'; };
    if (is_marked_ || bytes.size() < mark_bytes_max || is_zero(0) == is_zero(1) || is_zero(0) != is_zero(2) ||
        is_zero(1) != is_zero(3) || encoding_ == (is_zero(0) ? TextEncoding::utf16_be : TextEncoding::utf16_le))
        return {};
    bad_line_ = 1;
    Error error = fault();
    append_all(error.detail, ". Its zero bytes suggest ", is_zero(0) ? "utf-16be" : "utf-16le");
    return error;
}

// Takes off `bytes` what it has appended.
Status TextDecoder::convert(std::string_view& bytes, More more, std::string& text) {
    const bool passes = bad_lines_ == BadLines::pass && !is_utf16(encoding_);
    std::string_view part = bytes;
    if (passes && more == More::soon && encoding_ != TextEncoding::utf8) {
        // A line waits for its end, because all of its bytes are needed if it turns out to be bad.
        const std::size_t ended = bytes.rfind('\n') + 1;
        if (bytes.size() - ended < held_line_bytes_max) part = bytes.substr(0, ended);
    }
    Converter converter(encoding_);
    // All lines at once. Only if that fails, one after the other.
    for (bool is_by_line = is_in_bad_line_; !part.empty();) {
        const std::string_view piece =
            is_by_line ? part.substr(0, std::min(part.find('\n'), part.size() - 1) + 1) : part;
        const bool is_last = piece.size() == part.size();
        const bool is_end = more == More::never || (passes && piece.ends_with('\n'));
        const std::size_t before = text.size();
        const std::optional<std::size_t> used = is_in_bad_line_ ? std::nullopt : converter.append(piece, is_end, text);
        if (used || is_by_line || !passes) count_lines(std::string_view(text).substr(before), !used);
        if (!used && !passes) return fault();
        if (!used) {
            text.resize(before);
            if (!std::exchange(is_by_line, true)) continue;
            text += piece;
            is_in_bad_line_ = !piece.ends_with('\n');
        }
        bytes.remove_prefix(used.value_or(piece.size()));
        if (is_last) break;
        part.remove_prefix(piece.size());
    }
    return {};
}

// `is_before_bad`: bytes that are not valid follow `text`.
void TextDecoder::count_lines(std::string_view text, bool is_before_bad) {
    if (bad_line_ > 0) return;
    for (std::size_t at = text.find('\n'); at != std::string_view::npos; at = text.find('\n', at + 1))
        ++line_feeds_;
    if (line_feeds_ == 0) returns_ += std::ranges::count(text, '\r');
    if (is_before_bad) bad_line_ = (line_feeds_ > 0 ? line_feeds_ : returns_) + 1;
}

std::string decoded_lines(TextEncoding encoding, std::string_view lines) {
    CHECK(!is_utf16(encoding));
    TextDecoder decoder(encoding);
    decoder.begin_in_middle();
    std::string text;
    const Status done = decoder.finish(text, lines);
    CHECK(done.has_value());
    return text;
}

}  // namespace weir::record
