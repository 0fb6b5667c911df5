// What AWS's variables and profiles say, as its own tools read them: the region, the endpoints, and the addresses of
// the metadata services. A connection without use_environment gets only the few variables that always applied.
//
// Nothing here opens a socket.
#pragma once

#include "base/result.h"
#include "connection/connection.h"
#include "connection/environment.h"

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace weir::adapters {

using AwsProfile = std::map<std::string, std::string>;

// Adds the settings of one section of a file such as ~/.aws/config. Returns whether the file has that section.
bool read_aws_section(std::string_view text, std::string_view section, AwsProfile& profile);

struct AwsAddress {
    std::string origin, path;
    bool operator==(const AwsAddress&) const = default;
};

class AwsSettings {
  public:
    explicit AwsSettings(connection::Connection bucket, connection::Variables variables = connection::process_variable)
        : bucket_(std::move(bucket)), variables_(std::move(variables)) {}

    const connection::Connection& bucket() const { return bucket_; }
    std::string variable(const char* name, const std::string& otherwise = "") const;

    // Reads the files each time. Without a name, it is the profile that AWS_PROFILE names, or the default one, which
    // may be missing. Errors: io.
    Result<AwsProfile> profile(const std::string& name = "") const;

    std::string region() const;
    std::string s3_endpoint() const;   // without a slash at its end; "": Amazon's
    std::string sts_endpoint() const;  // the same

    // Where a task of ECS or a pod of EKS gets its keys; nullopt: this is neither. Errors: io.
    Result<std::optional<AwsAddress>> container_service() const;
    // The origin of EC2's instance metadata service; nullopt: it must not be asked.
    std::optional<std::string> instance_service() const;

  private:
    std::string setting(const char* variable_name, const char* profile_key) const;

    connection::Connection bucket_;
    connection::Variables variables_;
};

// Reads a small file of keys or settings. Errors: io, with os_errno if it cannot be opened.
Result<std::string> read_aws_file(const std::string& path);
// Reads a descriptor to its end, for at most 30 s and 1 MiB. `what` is for the error. Errors: io.
Result<std::string> read_aws_text(int descriptor, const std::string& what);

}  // namespace weir::adapters
