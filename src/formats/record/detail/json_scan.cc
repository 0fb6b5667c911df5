#include "record/detail/json_scan.h"

#include "base/ascii.h"
#include "base/utf8.h"

namespace weir::record::detail {
namespace {

// By the letter after a backslash: the byte that it stands for; 0: none, as for u.
constexpr std::array<char, 256> escaped_bytes = [] {
    constexpr std::string_view letters = "\"\\/bfnrt", meanings = "\"\\/\b\f\n\r\t";
    std::array<char, 256> bytes{};
    for (std::size_t i = 0; i < letters.size(); ++i)
        bytes[static_cast<unsigned char>(letters[i])] = meanings[i];
    return bytes;
}();

// Four hexadecimal digits as a code unit, or -1.
int code_unit(const char* at) {
    int unit = 0;
    for (int i = 0; i < 4; ++i) {
        const int digit = hex_value(at[i]);
        if (digit < 0) return -1;
        unit = unit << 4 | digit;
    }
    return unit;
}

bool is_high_surrogate(int unit) {
    return unit >= 0xD800 && unit <= 0xDBFF;
}
bool is_low_surrogate(int unit) {
    return unit >= 0xDC00 && unit <= 0xDFFF;
}

// Of the \uXXXX at `at`.
bool has_second_half(const char* at, const char* end) {
    return end - at >= 12 && at[6] == '\\' && at[7] == 'u' && is_low_surrogate(code_unit(at + 8));
}

}  // namespace

const char* Scanner::skip_escape(const char* at, const char* end) {
    if (end - at < 2) return fail(Fault::unclosed_string, end);
    if (escaped_bytes[static_cast<unsigned char>(at[1])] != 0) return at + 2;
    const int unit = at[1] == 'u' && end - at >= 6 ? code_unit(at + 2) : -1;
    if (unit < 0) return fail(Fault::bad_escape, at);
    if (is_low_surrogate(unit)) return fail(Fault::lone_surrogate, at);
    if (!is_high_surrogate(unit)) return at + 6;
    return has_second_half(at, end) ? at + 12 : fail(Fault::lone_surrogate, at);
}

void unescape(std::string_view inside, std::string& out) {
    for (;;) {
        const std::size_t plain = inside.find('\\');
        out.append(inside.substr(0, plain));
        if (plain == std::string_view::npos) return;
        const char* at = inside.data() + plain;
        std::size_t used = 2;
        if (at[1] == 'u') {
            std::uint32_t code = static_cast<std::uint32_t>(code_unit(at + 2));
            used = 6;
            // Paths and what is_json() accepts may have half of a pair. It stays a code point of its own.
            if (is_high_surrogate(static_cast<int>(code)) && has_second_half(at, inside.data() + inside.size())) {
                code = 0x10000 + ((code - 0xD800) << 10) + static_cast<std::uint32_t>(code_unit(at + 8)) - 0xDC00;
                used = 12;
            }
            append_code_point(out, code);
        } else {
            const char byte = escaped_bytes[static_cast<unsigned char>(at[1])];
            out.push_back(byte != 0 ? byte : at[1]);
        }
        inside.remove_prefix(plain + used);
    }
}

[[gnu::noinline]] std::string_view Scanner::unescaped_key(std::string_view written) {
    key_.clear();
    unescape(written, key_);
    const std::size_t size = key_.size();
    key_.append(8, '\0');  // the look-up reads a whole word
    return {key_.data(), size};
}

[[gnu::noinline]] void Scanner::note_unknown(std::uint32_t parent, std::string_view written) {
    unknown_->push_back({parent, written});
}

// The first byte that is not UTF-8 becomes the fault, unless the walk has found an earlier one.
void Scanner::check_utf8(std::string_view text) {
    while (!text.empty() && (fault_ == Fault::none || text.data() <= fault_at_)) {
        const std::size_t size = utf8_length(text.data(), text.size());
        if (size == 0) return (void)fail(Fault::bad_utf8, text.data());
        text.remove_prefix(size);
    }
}

}  // namespace weir::record::detail
