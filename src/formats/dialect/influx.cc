#include "dialect/influx.h"

#include "base/number_text.h"
#include "dialect/detail/line_writer.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <string>
#include <utility>

namespace weir::dialect {
namespace {

// Bytes that end a name or need an escape in JSON.
constexpr std::array<bool, 256> special_in_names = [] {
    std::array<bool, 256> table{};
    for (std::size_t c = 0; c < table.size(); ++c)
        table[c] = c <= ' ' || c == ',' || c == '=' || c == '\\' || c == '"';
    return table;
}();

// Digits with a point between them, which JSON writes in the same way.
bool is_plain_decimal(std::string_view token) {
    if (token.starts_with('-')) token.remove_prefix(1);
    const std::size_t point = token.find('.');
    if (token.size() > 40 || point == 0 || point == token.npos || point + 1 == token.size()) return false;
    const auto digits = std::ranges::count_if(token, [](char c) { return c >= '0' && c <= '9'; });
    return static_cast<std::size_t>(digits) + 1 == token.size() && (token[0] != '0' || point == 1);
}

class PointReader {
  public:
    PointReader(std::string_view body, std::int64_t unit_ns, std::int64_t now_ms, LineWriter& out)
        : body_(body), unit_ns_(unit_ns), now_ms_(now_ms), out_(out) {}

    void read_all() {
        while (at_ < body_.size() && !out_.is_full()) {
            const std::size_t begin = at_;
            if (const char c = body_[at_]; c == '\n' || c == '\r' || c == ' ' || c == '\t') {
                ++at_;
            } else if (c == '#') {
                skip_line();
            } else if (const char* const fault = read_point()) {
                const std::size_t column = at_ - begin + 1;
                skip_line();
                out_.refuse(body_.substr(begin, at_ - begin),
                            concat("invalid line protocol near byte ", column, ": ", fault));
            }
        }
    }

  private:
    char peek() const { return at_ < body_.size() ? body_[at_] : '\n'; }
    bool take(char c) {
        if (peek() != c) return false;
        ++at_;
        return true;
    }
    void skip_line() { at_ = std::min(body_.find('\n', at_), body_.size()); }
    void skip_spaces() {
        while (peek() == ' ' || peek() == '\t' || peek() == '\r')
            ++at_;
    }
    std::string_view take_token() {
        const std::size_t begin = at_;
        while (static_cast<unsigned char>(peek()) > ' ' && peek() != ',')
            ++at_;
        return body_.substr(begin, at_ - begin);
    }

    // These return what is wrong, or null.
    const char* read_point() {
        const std::size_t begin = at_;
        out_.raw("{\"event_type\":");
        if (!read_name(false)) return "the measurement has no name";
        out_.raw(",\"tags\":{");
        while (take(',')) {
            if (!read_key()) return "a tag must be key=value";
            if (!read_name(false)) return "a tag has no value";
        }
        skip_spaces();
        out_.raw("},\"fields\":{");
        do {
            if (!read_key()) return "a field must follow as key=value";
            if (const char* const fault = peek() == '"' ? read_string() : read_literal()) return fault;
        } while (take(','));
        out_.put('}');
        skip_spaces();
        out_.raw(",\"timestamp\":");
        if (peek() == '\n') {
            out_.time(now_ms_ * 1'000'000);
        } else {
            const auto units = number_from<std::int64_t>(take_token());
            std::int64_t time_ns = 0;
            if (!units) return "the timestamp must be an integer of 64 bits";
            if (__builtin_mul_overflow(*units, unit_ns_, &time_ns))
                return "the timestamp is out of range; check the parameter precision";
            out_.time(time_ns);
            out_.id_of(body_.substr(begin, at_ - begin), static_cast<std::uint64_t>(unit_ns_));
            skip_spaces();
            if (peek() != '\n') return "text follows the timestamp";
        }
        out_.put('}');
        out_.end_line();
        return nullptr;
    }

    const char* read_string() {
        unescaped_.clear();
        std::size_t from = at_ + 1;
        for (std::size_t at = from; at < body_.size(); ++at) {
            if (body_[at] == '"') {
                const std::string_view rest = body_.substr(from, at - from);
                out_.text(unescaped_.empty() ? rest : std::string_view(unescaped_ += rest));
                at_ = at + 1;
                return nullptr;
            }
            if (body_[at] != '\\' || at + 1 == body_.size() || (body_[at + 1] != '"' && body_[at + 1] != '\\'))
                continue;
            unescaped_ += body_.substr(from, at - from);
            from = ++at;
        }
        return "a string has no closing quote";
    }

    const char* read_literal() {
        const std::string_view token = take_token();
        if (token.empty()) return "a field has no value";
        const std::string_view digits = token.substr(0, token.size() - 1);
        if (token.back() == 'i') {
            const auto value = number_from<std::int64_t>(digits);
            if (!value) return "a value that ends in i must be an integer of 64 bits";
            out_.integer(*value);
        } else if (token.back() == 'u') {
            const auto value = number_from<std::uint64_t>(digits);
            if (!value) return "a value that ends in u must be an unsigned integer of 64 bits";
            out_.count(*value);
        } else if (is_plain_decimal(token)) {
            out_.raw(token);
        } else if (token == "t" || token == "T" || token == "true" || token == "True" || token == "TRUE") {
            out_.raw("true");
        } else if (token == "f" || token == "F" || token == "false" || token == "False" || token == "FALSE") {
            out_.raw("false");
        } else {
            const auto value = number_from<double>(token);
            if (!value || !std::isfinite(*value)) return "a field must be a number, a boolean or a string in quotes";
            out_.real(*value);
        }
        return nullptr;
    }

    bool read_key() {
        out_.comma();
        if (!read_name(true) || !take('=')) return false;
        out_.put(':');
        return true;
    }

    // False: it is empty. A backslash escapes a comma, a space or an equals sign, and is otherwise itself.
    bool read_name(bool is_key) {
        const auto is_end = [is_key](char c) { return c == ',' || c == ' ' || c == '\n' || (is_key && c == '='); };
        const std::size_t begin = at_;
        std::size_t end = begin;
        while (end < body_.size() && !special_in_names[static_cast<unsigned char>(body_[end])])
            ++end;
        at_ = end;
        if (is_end(peek())) {
            out_.quoted(body_.substr(begin, end - begin));
            return end > begin;
        }
        unescaped_ = body_.substr(begin, end - begin);
        while (!is_end(peek())) {
            const char c = body_[at_++];
            const bool escapes = c == '\\' && (peek() == ',' || peek() == ' ' || peek() == '=');
            unescaped_ += escapes ? body_[at_++] : c;
        }
        out_.text(unescaped_);
        return true;
    }

    const std::string_view body_;
    const std::int64_t unit_ns_, now_ms_;
    LineWriter& out_;
    std::size_t at_ = 0;
    std::string unescaped_;
};

}  // namespace

std::optional<std::int64_t> influx_unit_ns(std::string_view precision) {
    if (precision.empty() || precision == "ns" || precision == "n") return 1;
    if (precision == "us" || precision == "u") return 1'000;
    if (precision == "ms") return 1'000'000;
    if (precision == "s") return 1'000'000'000;
    if (precision == "m") return 60'000'000'000;
    if (precision == "h") return 3'600'000'000'000;
    return std::nullopt;
}

Result<record::Translated> read_influx(std::string_view body, std::int64_t unit_ns, std::int64_t now_ms,
                                       std::size_t bytes_max) {
    LineWriter out(bytes_max, 2 * body.size() + 256);
    PointReader(body, unit_ns, now_ms, out).read_all();
    return std::move(out).finish();
}

}  // namespace weir::dialect
