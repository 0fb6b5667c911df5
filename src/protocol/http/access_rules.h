// What may change while the server runs.
#pragma once

#include "auth/hook.h"
#include "auth/login.h"
#include "auth/public_key.h"
#include "os/network.h"

#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace weir::tls {
class Context;
}

namespace weir::http {

// Who may come in, and what the page says of whose server it is.
struct AccessRules {
    std::vector<std::string> hosts;                // further names that Host may carry
    std::vector<std::string> origins;              // further origins that browsers may come from
    std::string base_path;                         // that a proxy leaves in front of every path, "/weir"; "" none
    std::string elasticsearch_version = "8.19.0";  // what GET /es reports
    std::vector<auth::ApiKey> keys;                // none: everybody may do everything
    std::string label;                             // whose server this is, as its page tells; "" nothing
    std::string colour;                            // of the label's band; "" none
    bool page_reads_only = false;                  // what this server's page sends changes nothing
    // The certificate for new connections; null: plain HTTP. It is null either always or never.
    std::shared_ptr<const tls::Context> tls;
    auth::Provider oidc = {};
    std::vector<auth::Login> logins = {};  // by token
    std::vector<auth::PublicKey> public_keys = {};
    std::vector<auth::Hook> hooks = {};
    std::vector<os::Network> proxies = {};                  // whose X-Forwarded-For is trusted
    std::string token_secret_file = {}, token_secret = {};  // "": ServerOptions::own_token_secret counts
    bool is_insecure = false;  // without keys, it also serves requests that have come through a proxy
};

// sys.hooks reads these two.
inline constexpr const char* hook_requests_metric = "weir_hook_requests_total";
inline constexpr const char* hook_verified_metric = "weir_hook_verified_timestamp_seconds";

// What it did to read the settings again, by their names in sys.config.
struct Reloaded {
    std::vector<std::string> changed;  // in force from now on
    std::vector<std::string> waiting;  // changed as well, for the next start
};

// Whether a path from outside may stand in an address and in an attribute as it is.
bool is_plain_path(std::string_view path);

}  // namespace weir::http
