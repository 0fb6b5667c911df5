#include "adapters/files/aws_settings.h"

#include "adapters/files/descriptor.h"
#include "base/ascii.h"
#include "base/limits.h"
#include "os/clock.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <fcntl.h>
#include <poll.h>

namespace weir::adapters {
namespace {

constexpr std::int64_t aws_text_wait_us_max = 30'000'000;

std::string without_last_slash(std::string url) {
    if (url.ends_with('/')) url.pop_back();
    return url;
}

// Without TLS, the token and the keys must not leave the machine. These are the agents of ECS and EKS.
bool is_container_agent(const std::string& host) {
    return os::is_loopback(host) || host == "169.254.170.2" || host == "169.254.170.23" || host == "fd00:ec2::23";
}

}  // namespace

Result<std::string> read_aws_text(int descriptor, const std::string& what) {
    os::RealClock clock;
    const std::int64_t until_us = clock.monotonic_us() + aws_text_wait_us_max;
    std::array<char, 4096> piece{};
    for (std::string text; text.size() <= limits::mib;) {
        pollfd watched{descriptor, POLLIN, 0};
        if (clock.monotonic_us() > until_us) return make_error(Errc::io, what, " did not end within 30 s");
        if (::poll(&watched, 1, 1000) <= 0) continue;
        const ssize_t got = ::read(descriptor, piece.data(), piece.size());
        if (got == 0) return text;
        if (got < 0) return make_error(Errc::io, what, " cannot be read");
        text.append(piece.data(), static_cast<std::size_t>(got));
    }
    return make_error(Errc::io, what, " has more than 1 MiB");
}

Result<std::string> read_aws_file(const std::string& path) {
    const Descriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
    const int why = errno;
    if (file.get() < 0) return Error{Errc::io, concat(path, " cannot be opened: ", std::strerror(why)), why};
    return read_aws_text(file.get(), path);
}

bool read_aws_section(std::string_view text, std::string_view section, AwsProfile& profile) {
    bool is_found = false, is_inside = false, is_in_group = false;
    while (!text.empty()) {
        const std::string_view whole = text.substr(0, text.find_first_of("\r\n")), line = trimmed(whole);
        text.remove_prefix(std::min(whole.size() + 1, text.size()));
        if (line.empty() || line.starts_with('#') || line.starts_with(';')) continue;
        if (line.starts_with('[')) {
            is_inside = trimmed(line.substr(1, line.find(']') - 1)) == section;
            is_found = is_found || is_inside;
            is_in_group = false;
        }
        // The indented lines after "s3 =" are settings of that group.
        const std::size_t equals = line.find('=');
        if (!is_inside || equals == std::string_view::npos || (is_in_group && whole.front() != line.front())) continue;
        const std::string_view value = trimmed(line.substr(equals + 1));
        is_in_group = value.empty();
        if (!value.empty()) profile[lower_ascii(trimmed(line.substr(0, equals)))] = value;
    }
    return is_found;
}

std::string AwsSettings::variable(const char* name, const std::string& otherwise) const {
    const std::string value = variables_(name);
    return value.empty() ? otherwise : value;
}

Result<AwsProfile> AwsSettings::profile(const std::string& name) const {
    AwsProfile found;
    if (!bucket_.uses_environment) return found;
    const std::string wanted = name.empty() ? variable("AWS_PROFILE", "default") : name;
    const std::string config = variable("AWS_CONFIG_FILE", variable("HOME") + "/.aws/config");
    const std::string keys = variable("AWS_SHARED_CREDENTIALS_FILE", variable("HOME") + "/.aws/credentials");
    bool is_found = false;
    for (const bool is_config : {true, false}) {
        const Result<std::string> text = read_aws_file(is_config ? config : keys);
        // A service's home is often missing, or closed to it.
        const bool is_named = !variable(is_config ? "AWS_CONFIG_FILE" : "AWS_SHARED_CREDENTIALS_FILE").empty();
        if (!text && (text.error().os_errno == ENOENT || (text.error().os_errno != 0 && !is_named))) continue;
        if (!text) return text.error();
        if (!is_config || wanted == "default") is_found |= read_aws_section(text.value(), wanted, found);
        if (is_config) is_found |= read_aws_section(text.value(), "profile " + wanted, found);
    }
    if (is_found || (name.empty() && wanted == "default")) return found;
    return make_error(Errc::io, "the AWS profile ", wanted, " is neither in ", config, " nor in ", keys);
}

// Looks at the variable, then at the profile. A profile that cannot be read is reported when keys are needed.
std::string AwsSettings::setting(const char* variable_name, const char* profile_key) const {
    if (!bucket_.uses_environment) return {};
    Result<AwsProfile> own = profile();
    return variable(variable_name, own ? own.value()[profile_key] : "");
}

std::string AwsSettings::region() const {
    std::string region = bucket_.parts.option("region");
    if (region.empty()) region = variable("AWS_REGION", setting("AWS_DEFAULT_REGION", "region"));
    return region.empty() ? "us-east-1" : region;
}

std::string AwsSettings::s3_endpoint() const {
    const std::string said = bucket_.parts.option("endpoint");
    if (!said.empty() || !bucket_.uses_environment) return without_last_slash(said);
    return without_last_slash(variable("AWS_ENDPOINT_URL_S3", setting("AWS_ENDPOINT_URL", "endpoint_url")));
}

std::string AwsSettings::sts_endpoint() const {
    return without_last_slash(variable("AWS_ENDPOINT_URL_STS", setting("AWS_ENDPOINT_URL", "endpoint_url")));
}

Result<std::optional<AwsAddress>> AwsSettings::container_service() const {
    const std::string path = variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
    const std::string url = variable("AWS_CONTAINER_CREDENTIALS_FULL_URI");
    if (!bucket_.uses_environment || (path.empty() && url.empty())) return std::optional<AwsAddress>();
    if (!path.empty()) {
        if (path.starts_with('/')) return std::optional(AwsAddress{"http://169.254.170.2", path});
        return Error{Errc::io, "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI must begin with a slash"};
    }
    const std::optional<connection::HttpUrl> parsed = connection::parse_http_url(url);
    if (parsed && (parsed->is_tls || is_container_agent(parsed->server.host)))
        return std::optional(AwsAddress{parsed->origin, parsed->target});
    return Error{Errc::io,
                 "AWS_CONTAINER_CREDENTIALS_FULL_URI must begin with https://, or with http:// and a loopback address "
                 "or that of the agent of ECS or EKS"};
}

std::optional<std::string> AwsSettings::instance_service() const {
    if (!bucket_.uses_environment || same_text(variable("AWS_EC2_METADATA_DISABLED"), "true")) return std::nullopt;
    const std::string said = setting("AWS_EC2_METADATA_SERVICE_ENDPOINT", "ec2_metadata_service_endpoint");
    if (!said.empty()) return without_last_slash(said);
    const std::string mode = setting("AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE", "ec2_metadata_service_endpoint_mode");
    return same_text(mode, "IPv6") ? "http://[fd00:ec2::254]" : "http://169.254.169.254";
}

}  // namespace weir::adapters
