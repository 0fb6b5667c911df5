#include "auth/api_key.h"

#include "base/ascii.h"
#include "base/text.h"

#include <algorithm>

namespace weir::auth {

const char* role_name(Role role) {
    constexpr std::array<const char*, roles.size()> names{"sender", "reader", "writer", "admin"};
    const auto at = static_cast<std::size_t>(role);
    return at < names.size() ? names[at] : "reader";
}

std::optional<Role> parse_role(std::string_view text) {
    for (const Role role : roles)
        if (text == role_name(role)) return role;
    return std::nullopt;
}

Status check_key_name(std::string_view name) {
    // A name of dots alone could not stand in a URL.
    if (name.find_first_not_of('.') != name.npos && name.size() <= 64 && name != "root" && is_word_with(name, "-_."))
        return {};
    return make_error(Errc::invalid_argument,
                      "a key's name has 1 to 64 letters, digits, '-', '_' and '.', and is not \"root\": ",
                      printable(name.substr(0, 100)));
}

void grant_all_customers(const std::vector<std::string>& listed, ApiKey& key, std::string_view prefix) {
    if (std::ranges::count(listed, concat(prefix, key.name)) > 0) key.reads_all_customers = true;
}

bool has_unlimited_admin(const std::vector<ApiKey>& keys) {
    return std::ranges::any_of(keys, [](const ApiKey& key) {
        return key.role == Role::admin && !key.streams.is_limited() && !key.groups.is_limited();
    });
}

}  // namespace weir::auth
