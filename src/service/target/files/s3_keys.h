// The keys that S3's requests are signed with. They come from the first of these that is set:
//
//   the connection's credential_process
//   its URL and secret_file, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY
//   AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN, which STS exchanges for a role's keys
//
// Only the settings and the environment name the program and the file. No metadata service is asked, and no error has
// a secret. Calls block. Owner: one thread.
#pragma once

#include "base/result.h"
#include "connection/connection.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

namespace weir::target {

struct S3Keys {
    std::string id, secret, token;
    std::int64_t expires_ms = INT64_MAX;

    std::string without_secrets(std::string text) const;
};

class S3KeySource {
  public:
    S3KeySource(connection::Connection connection, std::string region)
        : connection_(std::move(connection)), region_(std::move(region)) {}

    // Renews keys shortly before they expire. If that fails, the old ones serve while they last. Errors: io.
    Result<S3Keys> keys(std::int64_t now_ms);

  private:
    Result<S3Keys> fetch() const;

    const connection::Connection connection_;
    const std::string region_;
    S3Keys keys_{"", "", "", INT64_MIN};
    std::int64_t renew_ms_ = INT64_MIN;
};

// `said`, or else the environment variable.
std::string first_of(const std::string& said, const char* variable, const char* otherwise = "");
// The decoded text of the first such element. Responses of S3 and STS need no more of XML.
std::string xml_value(std::string_view xml, const std::string& name);

}  // namespace weir::target
