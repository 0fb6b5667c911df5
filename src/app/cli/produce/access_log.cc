#include "cli/produce/access_log.h"

#include "base/ascii.h"
#include "base/concat.h"
#include "record/json.h"
#include "record/json_string.h"
#include "record/json_syntax.h"

#include <algorithm>
#include <array>
#include <utility>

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
    void add_verbatim(std::string_view name, std::string_view text, bool may_be_number) {
        if (text.empty() || text == "-") return;
        add_name(name);
        if (may_be_number && is_digit(text[0]) && record::is_json(text))
            json_ += text;
        else
            record::append_json_string(text, json_);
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

std::vector<std::string_view> w3c_values(std::string_view line) {
    const char separator = line.find('\t') == std::string_view::npos ? ' ' : '\t';
    line = line.substr(0, line.find_last_not_of(' ') + 1);
    std::vector<std::string_view> values;
    for (std::size_t at = 0, end = 0; at <= line.size(); at = end + 1) {
        end = std::min(line.find(separator, at), line.size());
        values.push_back(line.substr(at, end - at));
    }
    return values;
}

std::string_view w3c_member(std::string_view field) {
    using Names = std::pair<std::string_view, std::string_view>;
    constexpr auto members = std::to_array<Names>({{"c-ip", "ip"},
                                                   {"cs-username", "user"},
                                                   {"cs-method", "method"},
                                                   {"cs-uri-stem", "path"},
                                                   {"sc-status", "status"},
                                                   {"sc-bytes", "bytes"},
                                                   {"cs(Referer)", "referrer"},
                                                   {"cs(User-Agent)", "agent"}});
    const auto* const found = std::ranges::find(members, field, &Names::first);
    return found == members.end() ? field : found->second;
}

}  // namespace

bool W3cLog::take_directive(std::string_view line) {
    constexpr std::string_view fields = "#Fields: ";
    if (!line.starts_with(fields)) return begins(line) || line.starts_with("#Date: ") || line.starts_with("#Remark: ");
    const std::vector<std::string_view> names = w3c_values(line.substr(fields.size()));
    fields_ = {names.begin(), names.end()};
    return true;
}

std::optional<std::string> W3cLog::event(std::string_view line) const {
    const std::vector<std::string_view> values = w3c_values(line);
    if (values.size() != fields_.size()) return std::nullopt;
    LogEvent made;
    const bool has_time = fields_.size() > 1 && fields_[0] == "date" && fields_[1] == "time";
    if (has_time) made.add("timestamp", concat(values[0], "T", values[1], "Z"));
    for (std::size_t i = has_time ? 2 : 0; i < values.size(); ++i) {
        const std::string& field = fields_[i];
        made.add_verbatim(w3c_member(field), values[i],
                          field.starts_with("sc-") || field.starts_with("time-") || field.ends_with("-bytes") ||
                              field.ends_with("-port"));
    }
    return std::move(made).text();
}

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
