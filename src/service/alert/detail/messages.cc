#include "alert/detail/messages.h"

#include "alert/detail/result_rows.h"
#include "base/encodings.h"
#include "base/json.h"
#include "base/text.h"
#include "connection/webhook.h"
#include "record/time.h"

#include <algorithm>
#include <map>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::alert {
namespace {

constexpr std::size_t names_in_text_max = 10;

// Events come from outside. In a chat, `<!channel>` or `@all` in one would notify everybody.
std::string for_chat(std::string_view text) {
    std::string escaped;
    for (const char c : text) {
        escaped += c == '&' ? "&amp;" : c == '<' ? "&lt;" : c == '>' ? "&gt;" : std::string(1, c);
        if (c == '@') escaped += "\u200b";
    }
    return escaped;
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

// A finding without rows, such as a failure, is a sentence already.
std::string finding_in_words(const Finding& finding, const std::string& sentence) {
    std::vector<std::string> rows;
    for (const OrderedJson& row : json_or_null(finding.rows))
        rows.push_back(row_in_words(row));
    if (rows.empty()) return finding.text;
    const bool has_more = std::ranges::count(finding.text, '\n') >= std::ssize(rows);  // it has a line for each row
    const std::string start = !sentence.empty()  ? shortened(sentence, text_bytes_max) + " Now "
                              : rows.size() == 1 ? "The query returns a row where "
                                                 : "The query returns rows where ";
    return concat(start, shortened(join_with(rows, "; "), text_bytes_max), has_more ? ". There are more rows." : ".");
}

// `state` goes into the JSON body, and `heading` starts its text. `words`, if given, replaces the finding's text.
Message make_message(const std::string& alert, const char* state, const char* heading, const Instance& instance,
                     const Moment& moment, const std::string& words = {}) {
    const Finding& finding = instance.finding;
    const std::string id = "alert_" + catalog::random_id();
    const std::string text =
        concat(heading, ' ', moment.label.empty() ? "" : moment.label + ": ", alert,
               finding.object.empty() ? "" : " (" + finding.object + ")", ": ", words.empty() ? finding.text : words);
    return {id,
            json_text({{"text", for_chat(text)},
                       {"id", id},
                       {"alert", alert},
                       {"object", finding.object.empty() ? OrderedJson() : OrderedJson(finding.object)},
                       {"state", state},
                       {"since", record::format_rfc3339(instance.since_ms)},
                       {"at", record::format_rfc3339(moment.now_ms)},
                       {"node", moment.node},
                       {"message", finding.text},
                       {"rows", json_or_null(finding.rows)}}),
            moment.now_ms};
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

}  // namespace

Message firing_message(const std::string& alert, const Instance& instance, const Moment& moment,
                       const std::string& sentence) {
    return make_message(alert, "firing", "[FIRING]", instance, moment, finding_in_words(instance.finding, sentence));
}

Message resolved_message(const std::string& alert, const Instance& instance, const Moment& moment) {
    const auto lasted_ms = static_cast<double>(std::max<std::int64_t>(moment.now_ms - instance.since_ms, 0));
    const Finding finding{instance.finding.object, "Resolved after " + people_duration_ms(lasted_ms) + "."};
    return make_message(alert, "resolved", "[RESOLVED]", {finding, instance.since_ms}, moment);
}

Message summary_message(const std::string& alert, const Summary& summary, std::size_t firing, const Moment& moment) {
    const auto row = [](const char* state, const Summary::Changes& changes) {
        return OrderedJson{{"state", state}, {"count", changes.count}, {"objects", changes.objects}};
    };
    const std::string text =
        concat(people_count_of(static_cast<std::int64_t>(firing), "group"), firing == 1 ? " is" : " are", " firing.",
               names_sentence("New", summary.fired), names_sentence("Resolved", summary.resolved));
    const OrderedJson rows = OrderedJson::array({row("firing", summary.fired), row("resolved", summary.resolved)});
    const Instance instance{{summary_object, text, "", json_text(rows)}, summary.since_ms};
    return firing == 0 && summary.is_announced ? make_message(alert, "resolved", "[RESOLVED]", instance, moment)
                                               : make_message(alert, "firing", "[FIRING]", instance, moment);
}

Message test_message(const Moment& moment) {
    return make_message("sys.test", "test", "[TEST]", {{"", "Alerts of Weirhouse arrive here."}, moment.now_ms},
                        moment);
}

Message with_link(Message message, const std::string& public_url) {
    OrderedJson body = json_or_null(message.body);
    if (public_url.empty() || !body.is_object()) return message;
    std::string url = concat(public_url, public_url.ends_with('/') ? "" : "/", "alerts");
    if (body["state"] != "test") append_all(url, "/", percent_encoded(body.value("alert", "")));
    if (body["object"].is_string() && body["object"] != summary_object)
        append_all(url, "?object=", percent_encoded(body.value("object", "")));
    body["text"] = concat(body.value("text", ""), ' ', url);
    body["url"] = url;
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

}  // namespace weir::alert
