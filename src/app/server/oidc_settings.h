// The settings of single sign-on: [auth.oidc].
#pragma once

#include "base/result.h"
#include "server/settings.h"

#include <string>

namespace weir::server {

// As SettingRecord::apply and show. A group is "NAME=ROLE", and then ":STREAM" for each stream that it is limited to.
Status apply_oidc_issuer(const SettingInput& input, Settings& settings);
Status apply_oidc_scopes(const SettingInput& input, Settings& settings);
Status apply_oidc_groups(const SettingInput& input, Settings& settings);
std::string show_oidc_groups(const Settings& settings);

// Once the keys are settled: checks the whole, and reads the client's secret. Errors: invalid_argument.
Status settle_oidc(Settings& settings);

}  // namespace weir::server
