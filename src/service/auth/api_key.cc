#include "auth/api_key.h"

#include "base/ascii.h"
#include "base/text.h"

#include <algorithm>

namespace weir::auth {

const char* role_name(Role role) {
    switch (role) {
        case Role::sender:
            return "sender";
        case Role::reader:
            return "reader";
        case Role::writer:
            return "writer";
        case Role::admin:
            return "admin";
    }
    return "reader";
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
    return Error{Errc::invalid_argument,
                 "a key's name has 1 to 64 letters, digits, '-', '_' and '.', and is not \"root\": " +
                     printable(name.substr(0, 100))};
}

bool has_unlimited_admin(const std::vector<ApiKey>& keys) {
    return std::ranges::any_of(keys, [](const ApiKey& key) {
        return key.role == Role::admin && !key.streams.is_limited() && !key.groups.is_limited();
    });
}

}  // namespace weir::auth
