// Requests to an Iceberg REST catalog (Apache Iceberg's rest-catalog-open-api.yaml). It logs in with a bearer token,
// with OAuth2 client credentials, or with AWS's signature.
//
// Calls block. Errors: io. Owner: one thread.
#pragma once

#include "adapters/files/s3_keys.h"
#include "base/json.h"
#include "base/result.h"
#include "connection/connection.h"
#include "connection/http_client.h"
#include "connection/oauth.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

namespace weir::adapters {

// Returns the member if `object` has it as a string, and otherwise nothing.
std::string string_member(const Json& object, const std::string& name);

class RestCatalogClient {
  public:
    struct Answer {
        int status = 0;
        Json body;      // of a success
        Error failure;  // otherwise, for people
        std::int64_t retry_after_ms = 0;
        bool is_success() const { return status >= 200 && status < 300; }
    };

    // `catalog` outlives it.
    RestCatalogClient(const connection::Connection& catalog, connection::OnRetry on_retry);

    // `path` follows the catalog's prefix, such as "namespaces". With a body it is a POST.
    Result<Answer> send(const std::string& path, const Json& body = nullptr);
    // The same, but it is never repeated. After an error or a status from 500 on, the outcome is unknown.
    // A table's own `token` takes the place of the login, unless it is empty.
    Result<Answer> send_once(const std::string& path, const Json& body, const std::string& token);
    const Json& settings() const { return settings_; }  // the catalog's defaults and overrides, after a request

  private:
    void move_to(const std::string& uri);
    Status read_settings();
    Status log_in();
    Status authorise(const SignedRequest& request, connection::HttpHeaders& headers);
    Result<Answer> exchange(connection::HttpClient& client, const std::string& target, const Json& body,
                            const std::string& token = {});

    const connection::Connection& catalog_;
    const connection::OnRetry on_retry_;
    const std::string origin_, root_;                        // as the connection has them
    std::string used_origin_ = origin_, used_root_ = root_;  // the catalog may name others
    const AwsSettings aws_;
    S3KeySource signing_keys_;
    std::unique_ptr<connection::HttpClient> client_;
    Json settings_ = Json::object();
    std::optional<std::string> prefix_;  // of each path; nothing until the settings are read
    std::string token_;
    std::optional<connection::AccessTokens> tokens_;
};

}  // namespace weir::adapters
