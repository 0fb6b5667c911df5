#include "record/json_syntax.h"

#include "base/ascii.h"
#include "record/detail/decimal.h"

#include <bitset>
#include <cstddef>

namespace weir::record {
namespace {

// A cursor over JSON text that only ever moves forward.
struct JsonText {
    std::string_view text;
    std::size_t at = 0;

    bool end() const { return at == text.size(); }
    char peek() const { return end() ? '\0' : text[at]; }
    bool take(char c) {
        if (end() || text[at] != c) return false;
        ++at;
        return true;
    }
    void space() {
        while (!end() && (text[at] == ' ' || text[at] == '\t' || text[at] == '\n' || text[at] == '\r'))
            ++at;
    }
    bool digits() {
        const std::size_t count = detail::digits_at(text, at);
        at += count;
        return count > 0;
    }
    bool word(std::string_view w) {
        if (text.substr(at, w.size()) != w) return false;
        at += w.size();
        return true;
    }
    bool string() {
        if (!take('"')) return false;
        while (!end()) {
            const char c = text[at++];
            if (c == '"') return true;
            if (static_cast<unsigned char>(c) < 0x20) return false;
            if (c != '\\') continue;
            if (end()) return false;
            const char e = text[at++];
            if (std::string_view("\"\\/bfnrt").find(e) != std::string_view::npos) continue;
            if (e != 'u' || text.size() - at < 4) return false;
            for (int i = 0; i < 4; ++i)
                if (hex_value(text[at++]) < 0) return false;
        }
        return false;
    }
    bool number() {
        take('-');
        if (!take('0') && !digits()) return false;
        if (take('.') && !digits()) return false;
        if (!take('e') && !take('E')) return true;
        if (!take('+')) take('-');
        return digits();
    }
    bool scalar() {
        const char first = peek();
        if (first == '"') return string();
        if (first == 't') return word("true");
        if (first == 'f') return word("false");
        return first == 'n' ? word("null") : number();
    }
    // With its colon.
    bool name() {
        space();
        if (!string()) return false;
        space();
        return take(':');
    }
};

}  // namespace

bool is_json(std::string_view text) {
    constexpr std::size_t depth_max = 512;
    JsonText in{text};
    std::bitset<depth_max> is_object;
    std::size_t depth = 0;
    while (true) {
        // Here a value begins, in an object after its name.
        if (depth > 0 && is_object[depth - 1] && !in.name()) return false;
        in.space();
        const char first = in.peek();
        if (in.take('{') || in.take('[')) {
            if (depth == depth_max) return false;
            is_object[depth++] = first == '{';
            in.space();
            if (!in.take(first == '{' ? '}' : ']')) continue;
            --depth;
        } else if (!in.scalar()) {
            return false;
        }
        // Here a value has ended: close what ends with it, until another value is due.
        while (true) {
            in.space();
            if (depth == 0) return in.end();
            if (in.take(',')) break;
            if (!in.take(is_object[--depth] ? '}' : ']')) return false;
        }
    }
}

}  // namespace weir::record
