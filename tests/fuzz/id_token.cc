// A line with any ID token of single sign-on, and then any JSON, which serves as the provider's keys and as the claims.
#include "login/detail/id_token.h"

#include "require.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

using namespace weir;
using namespace weir::fuzz;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    const std::string_view input(reinterpret_cast<const char*>(data), size);
    const std::size_t end = input.find('\n');
    const Json document = json_or_null<Json>(input.substr(end + 1));
    require(!login::signed_claims(input.substr(0, end), document));
    auth::Provider provider;
    provider.issuer = "issuer";
    provider.client_id = "weir";
    provider.groups_claim = "realm.roles";
    provider.groups = {{"staff", {}}};
    const login::Attempt attempt{"secret", ""};
    if (login::check_claims(provider, attempt, document, 0))
        require(login::text_of(document, "nonce") == attempt.nonce());
    const auto group = login::group_of(provider, "user", document, Json());
    require(group ? group.value().name == "staff" : group.error().code == Errc::forbidden);
    return 0;
}
