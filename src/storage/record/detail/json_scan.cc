#include "record/detail/json_scan.h"

#include "base/ascii.h"
#include "base/utf8.h"

namespace weir::record::detail {
namespace {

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

}  // namespace

const char* Scanner::skip_escape(const char* at, const char* end) {
    if (end - at < 2) return fail(Fault::unclosed_string, end);
    switch (at[1]) {
        case '"':
        case '\\':
        case '/':
        case 'b':
        case 'f':
        case 'n':
        case 'r':
        case 't':
            return at + 2;
        case 'u':
            break;
        default:
            return fail(Fault::bad_escape, at);
    }
    const int unit = end - at >= 6 ? code_unit(at + 2) : -1;
    if (unit < 0) return fail(Fault::bad_escape, at);
    if (is_low_surrogate(unit)) return fail(Fault::lone_surrogate, at);
    if (!is_high_surrogate(unit)) return at + 6;
    if (end - at < 12 || at[6] != '\\' || at[7] != 'u' || !is_low_surrogate(code_unit(at + 8)))
        return fail(Fault::lone_surrogate, at);
    return at + 12;
}

void unescape(std::string_view inside, std::string& out) {
    for (;;) {
        const std::size_t plain = inside.find('\\');
        out.append(inside.substr(0, plain));
        if (plain == std::string_view::npos) return;
        const char* at = inside.data() + plain;
        std::size_t used = 2;
        switch (at[1]) {
            case 'b':
                out.push_back('\b');
                break;
            case 'f':
                out.push_back('\f');
                break;
            case 'n':
                out.push_back('\n');
                break;
            case 'r':
                out.push_back('\r');
                break;
            case 't':
                out.push_back('\t');
                break;
            case 'u': {
                std::uint32_t code = static_cast<std::uint32_t>(code_unit(at + 2));
                used = 6;
                if (is_high_surrogate(static_cast<int>(code))) {
                    code = 0x10000 + ((code - 0xD800) << 10) + static_cast<std::uint32_t>(code_unit(at + 8)) - 0xDC00;
                    used = 12;
                }
                append_code_point(out, code);
                break;
            }
            default:
                out.push_back(at[1]);  // the quote, the backslash, the slash
        }
        inside.remove_prefix(plain + used);
    }
}

std::size_t first_bad_utf8(std::string_view text) {
    for (std::size_t at = 0; at < text.size();) {
        const std::size_t size = utf8_length(text.data() + at, text.size() - at);
        if (size == 0) return at;
        at += size;
    }
    return std::string_view::npos;
}

}  // namespace weir::record::detail
