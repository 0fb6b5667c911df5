// Steps through JSON text without building anything. Safe on any bytes, but it checks only what its caller reads: of a
// skipped value, it looks at quotes and brackets alone. Owner: one thread.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace weir {

class JsonCursor {
  public:
    explicit JsonCursor(std::string_view json) : json_(json) {}

    // The next byte that is not white space; NUL at the end.
    char peek() {
        for (; at_ < json_.size(); ++at_)
            if (const char c = json_[at_]; c > ' ' || (c != ' ' && c != '\n' && c != '\r' && c != '\t')) return c;
        return '\0';
    }
    bool at_end() { return peek() == '\0' && at_ == json_.size(); }
    bool take(char c) {
        if (peek() != c) return false;
        ++at_;
        return true;
    }
    std::size_t position() const { return at_; }
    void seek(std::size_t to) { at_ = to; }

    // A string without its escapes, valid until the next call. Half of a surrogate pair becomes U+FFFD.
    std::optional<std::string_view> text();
    std::optional<std::string_view> name();    // of a member, with its colon
    std::optional<std::string_view> scalar();  // a string as text(), or the token of a number or literal
    std::string_view skip();                   // one value as it was sent; empty: there is none

  private:
    std::size_t closing_quote(std::size_t opening, bool& has_escapes) const;  // npos: there is none
    bool unescape(std::string_view inside);

    std::string_view json_;
    std::size_t at_ = 0;
    std::string unescaped_;
};

}  // namespace weir
