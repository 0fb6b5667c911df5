#include "auth/api_key.h"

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

}  // namespace weir::auth
