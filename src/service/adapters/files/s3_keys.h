// The keys that S3's requests are signed with. They come from the first of these that is set:
//
//   the connection's credential_process
//   its URL and secret_file, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY
//   AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN, which STS exchanges for a role's keys
//
// and only with use_environment:
//
//   a profile: its keys, program or web identity, and the roles that it assumes
//   the metadata service of a task of ECS, or of a pod of EKS
//   the metadata service of an instance of EC2 (IMDSv2)
//
// Only the settings and the environment name programs, files and addresses. No metadata service is asked through a
// proxy, and no error has a secret. Calls block. Owner: one thread.
#pragma once

#include "adapters/file_store.h"
#include "adapters/files/aws_settings.h"
#include "base/result.h"
#include "connection/http_client.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

namespace weir::adapters {

struct S3Keys {
    std::string id, secret, token;
    std::int64_t expires_ms = INT64_MAX;

    std::string without_secrets(std::string text) const;
};

class S3KeySource {
  public:
    explicit S3KeySource(AwsSettings settings, connection::OnRetry on_retry = {})
        : settings_(std::move(settings)), on_retry_(std::move(on_retry)) {}

    // Renews keys shortly before they expire. If that fails, the old ones serve while they last. Errors: io.
    Result<S3Keys> keys(std::int64_t now_ms);

  private:
    const AwsSettings settings_;
    const connection::OnRetry on_retry_;
    S3Keys keys_{"", "", "", INT64_MIN};
    std::int64_t renew_ms_ = INT64_MIN;
};

// A store that asks `keys` before each request, instead of the sources above.
std::unique_ptr<FileStore> s3_store_with_keys(const connection::Connection& connection,
                                              const connection::OnRetry& on_retry,
                                              std::function<Result<S3Keys>()> keys);

// What AWS Signature Version 4 covers, besides the headers. The parameters of `target` must be sorted.
struct SignedRequest {
    std::string origin, method, target;
    std::string body_hash;  // SHA-256, in hex
    std::string region, service;
};
// Adds the signature and what belongs to it. The names in `headers` must be in lower case.
void sign_request(const SignedRequest& request, const S3Keys& keys, connection::HttpHeaders& headers);

}  // namespace weir::adapters
