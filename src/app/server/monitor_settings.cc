#include "server/monitor_settings.h"

#include "base/number_text.h"
#include "connection/connection.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <unistd.h>

namespace weir::server {
namespace {

constexpr std::array<std::string_view, 4> level_names{"debug", "info", "warning", "error"};  // in the order of Level
constexpr std::string_view events_rate_name = "events_per_second", bytes_rate_name = "bytes_per_second";

Status allowed_if(bool is_allowed) {
    return is_allowed ? Status() : Error{Errc::invalid_argument, ""};
}

}  // namespace

Status apply_log_level(const SettingInput& input, Settings& settings) {
    const auto name = std::ranges::find(level_names, input.text);
    settings.log_level.reset();
    if (name != level_names.end()) settings.log_level = static_cast<obs::Level>(name - level_names.begin());
    return allowed_if(settings.log_level || input.text == "auto");
}

std::string show_log_level(const Settings& settings) {
    return std::string(settings.log_level ? level_names.at(static_cast<std::size_t>(*settings.log_level)) : "auto");
}

Status apply_log_format(const SettingInput& input, Settings& settings) {
    settings.logs_json = input.text == "json";
    return allowed_if(settings.logs_json || input.text == "text");
}

Status apply_traces_one_in(const SettingInput& input, Settings& settings) {
    const auto number = number_from<std::uint32_t>(input.text);
    settings.traces_one_in = number.value_or(0);
    return allowed_if(number.has_value());
}

Status check_http_connection(const Settings& settings, const std::string& name) {
    if (name.empty()) return {};
    const connection::Connection* to = settings.connections->find(name);
    if (to == nullptr) return connection::no_connection(name);
    if (to->kind == connection::Kind::webhook) return {};
    return Error{Errc::invalid_argument, "the url of the connection " + to->name + " must begin with http or https"};
}

// Somebody at a terminal wants to see the banner; a log file keeps every line.
void use_log_level(const Settings& settings) {
    const bool is_watched = !settings.logs_json && ::isatty(STDERR_FILENO) != 0;
    obs::set_log_level(settings.log_level.value_or(is_watched ? obs::Level::warning : obs::Level::info));
}

bool is_rate_name(std::string_view name) {
    return name == events_rate_name || name == bytes_rate_name;
}

Status read_rate(std::string_view name, std::string_view value, auth::RateLimit& limit) {
    if (!is_rate_name(name)) return Error{Errc::invalid_argument, "there are events_per_second and bytes_per_second"};
    const bool is_events = name == events_rate_name;
    const Result<std::uint64_t> size = parse_size(value);
    const std::uint64_t rate = is_events ? number_from<std::uint64_t>(value).value_or(0) : size ? size.value() : 0;
    if (rate == 0 || rate > auth::RateLimit::rate_max) {
        return Error{Errc::invalid_argument, is_events
                                                 ? "events_per_second must be a whole number from 1 to 10^12"
                                                 : "bytes_per_second must be a size from 1 to 1TB, such as 10MiB"};
    }
    (is_events ? limit.events_per_second : limit.bytes_per_second) = rate;
    return {};
}

std::string rates_text(const auth::RateLimit& limit, std::string_view before, std::string_view equals) {
    std::string text;
    const auto add = [&](std::string_view name, std::uint64_t rate) {
        if (rate > 0) text.append(before).append(name).append(equals).append(std::to_string(rate));
    };
    add(events_rate_name, limit.events_per_second);
    add(bytes_rate_name, limit.bytes_per_second);
    return text;
}

}  // namespace weir::server
