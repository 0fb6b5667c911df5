#include "cli/produce/access_log.h"

#include "base/ascii.h"
#include "record/json.h"
#include "record/json_string.h"

#include <algorithm>

namespace weir::cli {
namespace {

// Servers write a quote as \" or \x22, and what is not ASCII as \xC3\xBC. Control bytes stay escaped, as they are
// easier to read so, and so does what would be no UTF-8.
std::string without_escapes(std::string_view text) {
    std::string out;
    for (std::size_t i = 0; i < text.size(); ++i) {
        const char next = text[i] == '\\' && i + 1 < text.size() ? text[i + 1] : '\0';
        if (next == '"' || next == '\\') {
            out += next;
            ++i;
            continue;
        }
        const int high = next == 'x' && i + 3 < text.size() ? hex_value(text[i + 2]) : -1;
        const int low = high >= 2 ? hex_value(text[i + 3]) : -1;
        if (low >= 0) {
            out += static_cast<char>(high * 16 + low);
            i += 3;
        } else {
            out += text[i];
        }
    }
    return record::is_utf8(out) ? out : std::string(text);
}

// Takes up to the next space off `rest`.
std::string_view take_word(std::string_view& rest) {
    const std::string_view word = rest.substr(0, rest.find(' '));
    rest.remove_prefix(std::min(word.size() + 1, rest.size()));
    return word;
}

// Takes "..." and the space behind it off `rest`; nullopt: there is none.
std::optional<std::string_view> take_quoted(std::string_view& rest) {
    if (!rest.starts_with('"')) return std::nullopt;
    std::size_t end = 1;
    while (end < rest.size() && rest[end] != '"')
        end += rest[end] == '\\' ? 2 : 1;
    if (end >= rest.size()) return std::nullopt;
    const std::string_view text = rest.substr(1, end - 1);
    rest.remove_prefix(end + 1);
    if (rest.starts_with(' ')) rest.remove_prefix(1);
    return text;
}

class LogEvent {
  public:
    void add(std::string_view name, std::string_view text) {
        if (text.empty() || text == "-") return;
        add_name(name);
        record::append_json_string(without_escapes(text), json_);
    }
    void add_number(std::string_view name, std::string_view digits) {
        if (!is_digits(digits)) return;
        add_name(name);
        json_ += digits.substr(std::min(digits.find_first_not_of('0'), digits.size() - 1));
    }
    std::string text() && { return std::move(json_) + '}'; }

  private:
    void add_name(std::string_view name) {
        json_ += json_.empty() ? '{' : ',';
        record::append_json_string(name, json_);
        json_ += ':';
    }
    std::string json_;
};

}  // namespace

std::optional<std::string> access_log_event(std::string_view line) {
    line = line.substr(0, line.find_last_not_of(' ') + 1);
    const std::size_t bracket = line.find(" [");
    const std::size_t closed = line.find("] ", std::min(bracket, line.size()));
    if (closed == std::string_view::npos) return std::nullopt;
    std::string_view front = line.substr(0, bracket);
    std::string_view rest = line.substr(closed + 2);
    const auto request = take_quoted(rest);
    const std::string_view status = take_word(rest), bytes = take_word(rest);
    if (!request || status.size() != 3 || !is_digits(status) || !(is_digits(bytes) || bytes == "-"))
        return std::nullopt;

    LogEvent event;
    event.add("timestamp", line.substr(bracket + 2, closed - bracket - 2));
    std::string_view ip = take_word(front), identity = take_word(front);
    if (identity != "-" && front.starts_with("- ")) {  // host:port in front of the usual three
        event.add("host", ip);
        ip = identity;
        take_word(front);
    }
    event.add("ip", ip);
    event.add("user", front);
    const std::size_t first = request->find(' '), last = request->rfind(' ');
    if (first != last && request->substr(last + 1).starts_with("HTTP/")) {
        event.add("method", request->substr(0, first));
        event.add("path", request->substr(first + 1, last - first - 1));
        event.add("protocol", request->substr(last + 1));
    } else {
        event.add("request", *request);
    }
    event.add_number("status", status);
    event.add_number("bytes", bytes);
    if (const auto referrer = take_quoted(rest)) {
        event.add("referrer", *referrer);
        if (const auto agent = take_quoted(rest)) event.add("agent", *agent);
    }
    event.add("rest", rest);
    return std::move(event).text();
}

}  // namespace weir::cli
