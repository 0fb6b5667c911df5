// Reads what a provider of single sign-on sends: the signature of its ID token, the claims, and the user's group.
//
// The provider's documents are never copied or printed, because both recurse. Pure functions.
#pragma once

#include "base/json.h"
#include "login/oidc.h"

#include <cstdint>
#include <string>
#include <string_view>

namespace weir::login {

const Json& member_of(const Json& object, const std::string& name);  // null if it is missing
std::string text_of(const Json& object, const std::string& name);    // empty if it is no string
bool lists(const Json& list, const std::string& wanted);             // `list` may also be a single string
std::string quoted_text(std::string_view text);                      // shortened, for a message

// The errors of these three are unauthorised.
Error wrong_token(const std::string& why);
Result<Json> signed_claims(std::string_view token, const Json& key_set);
Status check_claims(const auth::Provider& provider, const Attempt& attempt, const Json& claims, std::int64_t now_ms);

// Returns the claim of this name, or else the value at this path of names with dots between them; null if neither
// exists. A name may have dots itself, so the longest one that exists is taken at each step.
const Json& claim_at(const Json& claims, std::string path);
// Whether the provider says that it has not checked a claim such as `email`. Some send the flag as a string.
bool is_unverified(const Json& claims, const std::string& name);
bool has_group_overage(const Json& claims, const std::string& name);
// `more`: the answer of UserInfo, or null. Errors: forbidden.
Result<auth::ApiKey> group_of(const auth::Provider& provider, const std::string& user, const Json& token,
                              const Json& more);

}  // namespace weir::login
