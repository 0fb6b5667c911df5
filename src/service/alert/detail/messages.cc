#include "alert/detail/messages.h"

#include "alert/detail/result_rows.h"
#include "base/ascii.h"
#include "base/encodings.h"
#include "base/json.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "connection/webhook.h"
#include "record/time.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <map>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::alert {
namespace {

constexpr std::size_t names_in_text_max = 10;
constexpr const char* cut_short_text =
    "The alert was dropped or replaced while it was firing. The problem may still exist.";

// Events come from outside. In a chat, `<!channel>` or `@all` in one would notify everybody.
std::string for_chat(std::string_view text) {
    std::string escaped;
    for (const char c : text) {
        escaped += c == '&' ? "&amp;" : c == '<' ? "&lt;" : c == '>' ? "&gt;" : std::string(1, c);
        if (c == '@') escaped += "\u200b";
    }
    return escaped;
}

std::string without_chat_escapes(std::string_view text) {
    constexpr std::array<std::pair<std::string_view, char>, 4> escapes{
        {{"&amp;", '&'}, {"&lt;", '<'}, {"&gt;", '>'}, {"@\u200b", '@'}}};
    std::string plain;
    while (!text.empty()) {
        const auto at = std::ranges::find_if(escapes, [text](const auto& one) { return text.starts_with(one.first); });
        plain += at == escapes.end() ? text.front() : at->second;
        text.remove_prefix(at == escapes.end() ? 1 : at->first.size());
    }
    return plain;
}

// "[FIRING] prod: errors (shop)"
std::string message_title(const OrderedJson& body, const std::string& label) {
    const bool has_object = body.contains("object") && body["object"].is_string();
    return concat('[', upper_ascii(body.value("state", "")), "] ", label.empty() ? "" : label + ": ",
                  body.value("alert", ""), has_object ? " (" + body.value("object", "") + ")" : "");
}

// `host is "a", errors is 3 and total is 9`
std::string row_in_words(const OrderedJson& row) {
    std::string words;
    std::size_t left = row.size();
    for (const auto& column : row.items()) {
        --left;
        append_all(words, column.key(), " is ", json_text(column.value()), left > 1 ? ", " : left == 1 ? " and " : "");
    }
    return printable(words);
}

// 50 for 50.0, 0.333333 for a third, and 2026-03-06 09:15:02 UTC for a time.
std::string value_in_words(const OrderedJson& value) {
    if (value.is_string() && value.get<std::string>().ends_with('Z')) {
        if (const auto ms = record::parse_rfc3339(value.get<std::string>()))
            return record::format_rfc3339(*ms).substr(0, 19).replace(10, 1, " ") + " UTC";
    }
    if (!value.is_number_float()) return json_text(value);
    const double number = value.get<double>();
    const bool is_rounded = std::fabs(number) >= 1e-3 && std::fabs(number) < 1e9;
    const std::string text = json_text(is_rounded ? OrderedJson(std::round(number * 1e6) / 1e6) : value);
    return text.ends_with(".0") ? text.substr(0, text.size() - 2) : text;
}

// "... is above 30% within 1 hour. Current value: 50%. Events: 200." The title names the group already.
std::string form_row_in_words(const OrderedJson& row, const Wording& wording) {
    std::string words = wording.sentence;
    bool is_value = true;
    for (const auto& column : row.items()) {
        std::string label = column.key();
        const auto names_it = [&label](const std::string& each) { return sql::same_word(each, label); };
        if (label.empty() || std::ranges::any_of(wording.each, names_it)) continue;
        const OrderedJson& value = column.value();
        if (std::exchange(is_value, false) && !value.is_string()) {
            if (value.is_null()) return wording.no_data.empty() ? words + " There is no data." : wording.no_data;
            const bool is_word = !wording.unit.empty() && wording.unit != "%" && wording.unit != "/s";
            append_all(words, " Current value: ", value_in_words(value), is_word ? " " : "", wording.unit, '.');
        } else if (!value.is_null()) {
            std::ranges::replace(label, '_', ' ');
            append_all(words, ' ', upper_ascii(label.substr(0, 1)), label.substr(1), ": ", value_in_words(value), '.');
        }
    }
    return words;
}

// A finding without rows, such as a failure, is a sentence already.
std::string finding_in_words(const Finding& finding, const Wording& wording) {
    const OrderedJson all = json_or_null(finding.rows);
    if (all.empty()) return finding.text;
    if (!wording.sentence.empty() && all.size() == 1)
        return printable(shortened(form_row_in_words(all.front(), wording), 2 * text_bytes_max));
    std::vector<std::string> rows;
    for (const OrderedJson& row : all)
        rows.push_back(row_in_words(row));
    const bool has_more = std::ranges::count(finding.text, '\n') >= std::ssize(rows);  // it has a line for each row
    return concat(rows.size() == 1 ? "The query returns a row where " : "The query returns rows where ",
                  shortened(join_with(rows, "; "), text_bytes_max), has_more ? ". There are more rows." : ".");
}

// Only the query knows why a row has gone. So a message names the other possible reason, if the form has one.
std::string caveat_for(const Wording& wording, std::int64_t since_ms, const Moment& moment) {
    if (wording.caveat.empty() || moment.now_ms - since_ms < wording.caveat_after_ms) return {};
    return ' ' + printable(shortened(wording.caveat, text_bytes_max));
}

// `words`, if given, replaces the finding's text in the member `text`.
Message make_message(const std::string& alert, const char* state, const Instance& instance, const Moment& moment,
                     const std::string& words = {}) {
    const Finding& finding = instance.finding;
    const std::string id = "alert_" + catalog::random_id();
    OrderedJson body{{"text", ""},
                     {"id", id},
                     {"alert", alert},
                     {"object", finding.object.empty() ? OrderedJson() : OrderedJson(finding.object)},
                     {"state", state},
                     {"since", record::format_rfc3339(instance.since_ms)},
                     {"at", record::format_rfc3339(moment.now_ms)},
                     {"node", moment.node},
                     {"message", finding.text},
                     {"rows", json_or_null(finding.rows)}};
    body["text"] = for_chat(concat(message_title(body, moment.label), ": ", words.empty() ? finding.text : words));
    return {id, json_text(body), moment.now_ms};
}

// " Resolved: a; b and 30 more." A name can have commas.
std::string names_sentence(const char* heading, const Summary::Changes& changes) {
    if (changes.count == 0) return {};
    std::vector<std::string> first = changes.objects;
    first.resize(std::min(first.size(), names_in_text_max));
    const std::int64_t more = changes.count - std::ssize(first);
    return concat(' ', heading, ": ", join_with(first, "; "), more > 0 ? " and " + people_count(more) + " more" : "",
                  '.');
}

void add_link(OrderedJson& body, const std::string& public_url) {
    std::string url = concat(public_url, public_url.ends_with('/') ? "" : "/", "alerts");
    if (body["state"] != "test") append_all(url, "/", percent_encoded(body.value("alert", "")));
    if (body["object"].is_string() && body["object"] != summary_object)
        append_all(url, "?object=", percent_encoded(body.value("object", "")));
    body["text"] = concat(body.value("text", ""), ' ', url);
    body["url"] = url;
}

}  // namespace

Message firing_message(const std::string& alert, const Instance& instance, const Moment& moment,
                       const Wording& wording) {
    return make_message(alert, "firing", instance, moment, finding_in_words(instance.finding, wording));
}

Message resolved_message(const State& state, const Instance& instance, const Moment& moment) {
    const auto lasted_ms = static_cast<double>(std::max<std::int64_t>(moment.now_ms - instance.since_ms, 0));
    const Finding finding{instance.finding.object, "Resolved after " + people_duration_ms(lasted_ms) + "."};
    return make_message(
        state.alert, "resolved", {finding, instance.since_ms}, moment,
        state.has_lost_query() ? cut_short_text : finding.text + caveat_for(state.wording, instance.since_ms, moment));
}

Message summary_message(const std::string& alert, const Summary& summary, std::size_t firing, const Moment& moment,
                        const Wording& wording) {
    const auto row = [](const char* state, const Summary::Changes& changes) {
        return OrderedJson{{"state", state}, {"count", changes.count}, {"objects", changes.objects}};
    };
    const std::string text =
        concat(people_count_of(static_cast<std::int64_t>(firing), "group"), firing == 1 ? " is" : " are", " firing.",
               names_sentence("New", summary.fired), names_sentence("Resolved", summary.resolved));
    const OrderedJson rows = OrderedJson::array({row("firing", summary.fired), row("resolved", summary.resolved)});
    const Instance instance{{summary_object, text, "", json_text(rows)}, summary.since_ms};
    const std::string caveat = summary.is_cut_short         ? concat(' ', cut_short_text)
                               : summary.resolved.count > 0 ? caveat_for(wording, summary.since_ms, moment)
                                                            : "";
    return make_message(alert, firing == 0 && summary.is_announced ? "resolved" : "firing", instance, moment,
                        text + caveat);
}

Message test_message(const Moment& moment) {
    return make_message("sys.test", "test", {{"", "Alerts of Weirhouse arrive here."}, moment.now_ms}, moment);
}

Message as_sent(Message message, const std::string& label, const std::string& public_url) {
    OrderedJson body = json_or_null(message.body);
    if (!body.is_object()) return message;
    body["short_text"] = for_chat(concat(message_title(body, label), ": ", body.value("message", "")));
    if (!public_url.empty()) add_link(body, public_url);
    message.body = json_text(body);
    return message;
}

std::string body_for(const connection::Connection& webhook, const Message& message) {
    if (webhook.alert_body.empty()) return message.body;
    const OrderedJson members = json_or_null(message.body);
    std::map<std::string, std::string> values{{"url", "null"}};
    for (const auto& member : members.items())
        values[member.key()] = json_text(member.value());
    values["action"] = values["state"] == R"("resolved")" ? R"("resolve")" : R"("trigger")";
    const Result<std::string> body = connection::fill_alert_body(webhook, std::move(values));
    return body ? body.value() : message.body;  // the settings were checked
}

connection::Mail mail_for(const Message& message, const std::string& label) {
    OrderedJson body = json_or_null(message.body);
    if (!body.is_object()) body = OrderedJson::object();
    return {message.id, message.at_ms, message_title(body, label),
            concat(without_chat_escapes(body.value("text", "")), "\n\nSince: ", body.value("since", ""),
                   "\nNode: ", body.value("node", ""), '\n')};
}

}  // namespace weir::alert
