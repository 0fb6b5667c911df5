#include "connect/detail/mqtt_filter.h"

#include "base/ascii.h"
#include "base/text.h"
#include "binder/tokens.h"

#include <algorithm>
#include <array>

namespace weir::connect {
namespace {

constexpr std::size_t level_name_bytes_max = 64;
constexpr std::array<std::string_view, 5> message_columns{"event_time", "topic", "value", "payload", retained_header};

Status check_level_name(const MqttFilter& filter, std::string_view name) {
    const auto wrong = [name](std::string_view why) {
        return make_error(Errc::invalid_argument, "the level {", printable(name), "} ", why);
    };
    const auto is_same = [name](std::string_view other) { return same_text(name, other); };
    if (name.empty() || name.size() > level_name_bytes_max || !is_ascii_letter(name[0]) || !is_word_with(name, "_"))
        return wrong("needs a name of up to 64 letters, digits and _, which begins with a letter");
    if (std::ranges::any_of(message_columns, is_same))
        return wrong("needs another name, because each message has event_time, topic, value, payload and retained");
    if (std::ranges::any_of(filter.named, is_same, &MqttFilter::NamedLevel::name))
        return wrong("is in the topic filter twice");
    if (filter.named.size() == mqtt_names_max)
        return wrong(concat("is one too many: ", mqtt_names_max, " can have names"));
    return {};
}

}  // namespace

std::string MqttFilter::stream_statement(const std::string& stream) const {
    std::string text = concat("CREATE STREAM ", sql::quoted_if_needed(stream),
                              " (event_time TIMESTAMP FROM TIMESTAMP, topic TEXT FROM KEY, ");
    for (const NamedLevel& level : named)
        append_all(text, sql::quoted_if_needed(level.name), " TEXT FROM HEADER ", sql::quote_string(level.name), ", ");
    // The event time is the arrival, so no event can be late, and a silence may close windows.
    return concat(text, "value REAL FROM '$.value' OR '$', payload JSON FROM '$', retained BOOLEAN FROM HEADER '",
                  retained_header, "', EVENT TIME event_time IDLE AFTER 10s) PARTITIONS 1 ON ERROR KEEP");
}

Result<MqttFilter> parse_mqtt_filter(std::string_view text) {
    const auto is_control = [](unsigned char c) { return c < ' ' || c == 0x7f; };
    if (text.empty() || text.size() > mqtt_filter_bytes_max || std::ranges::any_of(text, is_control))
        return make_error(Errc::invalid_argument, "a topic filter has 1 to ", mqtt_filter_bytes_max,
                          " bytes, and no control characters");
    if (text.starts_with("$share/"))
        return Error{Errc::invalid_argument,
                     "a source cannot use a shared subscription, because it would get only some of the messages. Leave "
                     "out $share/ and the group's name"};
    if (text.starts_with("$SYS"))
        return Error{Errc::invalid_argument,
                     "a source cannot read $SYS, because it uses those topics to learn what the broker has dropped"};
    MqttFilter filter;
    const auto last = static_cast<std::size_t>(std::ranges::count(text, '/'));
    for (std::size_t index = 0; index <= last; index++) {
        std::string_view level = topic_level(text, index);
        if (level.starts_with('{') && level.ends_with('}')) {
            const std::string_view name = level.substr(1, level.size() - 2);
            TRY(check_level_name(filter, name));
            filter.named.push_back({std::string(name), index});
            level = "+";
        }
        if (level == "*" || level == "**")
            return Error{Errc::invalid_argument,
                         "MQTT has no wildcard *. Write + or {name} for one level of the topic, "
                         "and # for all further levels"};
        if (level.find_first_of("+#{}") != std::string_view::npos && level != "+" && (level != "#" || index != last))
            return make_error(Errc::invalid_argument, "the topic filter cannot have the level ", printable(level),
                              ". Each of +, {name} and # is a whole level, and # is the last, as in 'home/{room}/+/#'");
        append_all(filter.for_broker, index == 0 ? "" : "/", level);
    }
    return filter;
}

std::string_view topic_level(std::string_view topic, std::size_t index) {
    for (; index > 0; index--) {
        const std::size_t slash = topic.find('/');
        if (slash == std::string_view::npos) return {};
        topic.remove_prefix(slash + 1);
    }
    return topic.substr(0, topic.find('/'));
}

}  // namespace weir::connect
