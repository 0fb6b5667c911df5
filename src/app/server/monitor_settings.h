// The settings of the log and of traces, and the rate limits of keys and listeners.
#pragma once

#include "auth/meter.h"
#include "base/result.h"
#include "server/settings.h"

#include <string>
#include <string_view>

namespace weir::server {

// As SettingRecord::apply and show.
Status apply_log_level(const SettingInput& input, Settings& settings);
std::string show_log_level(const Settings& settings);
Status apply_log_format(const SettingInput& input, Settings& settings);
Status apply_traces_one_in(const SettingInput& input, Settings& settings);

Status check_http_connection(const Settings& settings, const std::string& name);  // errors: not_found, invalid_argument
void use_log_level(const Settings& settings);                                     // for this process

bool is_rate_name(std::string_view name);
// Sets the rate of that name. Errors: invalid_argument.
Status read_rate(std::string_view name, std::string_view value, auth::RateLimit& limit);
// For each rate that is set: `before`, its name, `equals`, its value.
std::string rates_text(const auth::RateLimit& limit, std::string_view before, std::string_view equals);

}  // namespace weir::server
