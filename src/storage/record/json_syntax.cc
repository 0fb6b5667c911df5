#include "record/json_syntax.h"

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
        const std::size_t from = at;
        while (!end() && text[at] >= '0' && text[at] <= '9')
            ++at;
        return at > from;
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
                if (std::string_view("0123456789abcdefABCDEF").find(text[at++]) == std::string_view::npos) return false;
        }
        return false;
    }
    bool number() {
        take('-');
        if (!take('0') && !digits()) return false;
        if (take('.') && !digits()) return false;
        if (peek() == 'e' || peek() == 'E') {
            ++at;
            if (!take('+')) take('-');
            if (!digits()) return false;
        }
        return true;
    }
    bool scalar() {
        switch (peek()) {
            case '"':
                return string();
            case 't':
                return word("true");
            case 'f':
                return word("false");
            case 'n':
                return word("null");
            default:
                return number();
        }
    }
};

}  // namespace

bool is_json(std::string_view text) {
    constexpr std::size_t depth_max = 512;
    JsonText in{text};
    std::bitset<depth_max> is_object;
    std::size_t depth = 0;
    in.space();
    while (true) {
        // Here a value begins.
        if (in.take('{')) {
            if (depth == depth_max) return false;
            is_object[depth++] = true;
            in.space();
            if (!in.take('}')) {
                if (!in.string()) return false;
                in.space();
                if (!in.take(':')) return false;
                in.space();
                continue;
            }
            --depth;
        } else if (in.take('[')) {
            if (depth == depth_max) return false;
            is_object[depth++] = false;
            in.space();
            if (!in.take(']')) continue;
            --depth;
        } else if (!in.scalar()) {
            return false;
        }
        // Here a value has ended: close what ends with it, until another value is due.
        while (true) {
            in.space();
            if (depth == 0) return in.end();
            if (in.take(',')) {
                in.space();
                if (is_object[depth - 1]) {
                    if (!in.string()) return false;
                    in.space();
                    if (!in.take(':')) return false;
                    in.space();
                }
                break;
            }
            if (!in.take(is_object[depth - 1] ? '}' : ']')) return false;
            --depth;
        }
    }
}

}  // namespace weir::record
