#include "target/files/s3_keys.h"

#include "base/encodings.h"
#include "base/json.h"
#include "base/limits.h"
#include "connection/http_client.h"
#include "os/clock.h"
#include "os/process.h"
#include "record/time.h"
#include "target/files/descriptor.h"

#include <algorithm>
#include <array>
#include <cstdlib>
#include <fcntl.h>
#include <functional>
#include <poll.h>
#include <vector>

namespace weir::target {
namespace {

constexpr std::size_t key_text_bytes_max = 64 * limits::kib;
constexpr int key_wait_ms_max = 30'000;
constexpr std::int64_t renew_early_ms = 300'000;

// Reads to the end. `what` is for the error.
Result<std::string> read_key_text(int descriptor, const std::string& what) {
    os::RealClock clock;
    const std::int64_t until_us = clock.monotonic_us() + std::int64_t{key_wait_ms_max} * 1000;
    std::array<char, 4096> piece{};
    for (std::string text; text.size() <= key_text_bytes_max;) {
        pollfd watched{descriptor, POLLIN, 0};
        if (clock.monotonic_us() > until_us) return make_error(Errc::io, what, " did not end within 30 s");
        if (::poll(&watched, 1, 1000) <= 0) continue;
        const ssize_t got = ::read(descriptor, piece.data(), piece.size());
        if (got == 0) return text;
        if (got < 0) return make_error(Errc::io, what, " cannot be read");
        text.append(piece.data(), static_cast<std::size_t>(got));
    }
    return make_error(Errc::io, what, " has more than 64 KiB");
}

// `value` gives a member by the name that both STS and a program use.
Result<S3Keys> keys_from(const std::string& who, const std::function<std::string(const char*)>& value) {
    S3Keys keys{value("AccessKeyId"), value("SecretAccessKey"), value("SessionToken")};
    if (keys.id.empty() || keys.secret.empty() ||
        !std::ranges::all_of(keys.id + keys.token, [](char c) { return c > ' ' && c <= '~'; }))
        return make_error(Errc::io, who, " gave no valid AccessKeyId and SecretAccessKey");
    const std::string expiration = value("Expiration");
    if (expiration.empty()) return keys;
    const auto expires_ms = record::parse_rfc3339(expiration);
    if (!expires_ms) return make_error(Errc::io, who, " gave an Expiration that is not a time in RFC 3339");
    keys.expires_ms = *expires_ms;
    return keys;
}

// The output's form is that of AWS's "process credential provider", version 1.
Result<S3Keys> keys_of_program(const std::vector<std::string>& command) {
    const std::string who = "credential_process " + command[0];
    Result<os::Child> child = os::Child::spawn({.program = command[0], .arguments = command, .socket_number = 1});
    if (!child) return make_error(Errc::io, "credential_process: cannot ", child.error().detail);
    const Json output = json_or_null<Json>(TRY(read_key_text(child.value().socket(), "the output of " + who)));
    const auto exit = TRY(child.value().wait(key_wait_ms_max));
    if (!exit || exit->signalled || exit->code != 0)
        return make_error(Errc::io, who, " failed; run it as the server's user to see why");
    if (!output.contains("Version") || output.at("Version") != 1)
        return make_error(Errc::io, who, " must print a JSON object with \"Version\": 1");
    return keys_from(who, [&output](const char* name) {
        return output.contains(name) && output.at(name).is_string() ? output.at(name).get<std::string>() : "";
    });
}

// The file is read each time, because its token is rotated.
Result<S3Keys> keys_of_role(const std::string& token_file, const std::string& region, const std::string& ca_file) {
    const std::string role = first_of("", "AWS_ROLE_ARN");
    if (role.empty()) return Error{Errc::io, "AWS_WEB_IDENTITY_TOKEN_FILE needs AWS_ROLE_ARN"};
    const Descriptor file(::open(token_file.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
    if (file.get() < 0) return make_error(Errc::io, "AWS_WEB_IDENTITY_TOKEN_FILE ", token_file, " cannot be opened");
    std::string token = TRY(read_key_text(file.get(), token_file));
    token.erase(token.find_last_not_of(" \r\n") + 1);
    std::string origin = first_of("", "AWS_ENDPOINT_URL_STS");
    const bool is_amazon = origin.empty();  // then ca_file is for another server
    if (is_amazon) origin = "https://sts." + region + ".amazonaws.com";
    if (origin.ends_with('/')) origin.pop_back();
    if (!origin.starts_with("https://") && !origin.starts_with("http://"))
        return Error{Errc::io, "AWS_ENDPOINT_URL_STS must begin with https:// or http://"};
    connection::HttpRequest request{"POST", "/", {{"Content-Type", "application/x-www-form-urlencoded"}}};
    request.body = concat("Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn=", percent_encoded(role),
                          "&RoleSessionName=", percent_encoded(first_of("", "AWS_ROLE_SESSION_NAME", "weirhouse")),
                          "&WebIdentityToken=", percent_encoded(token));
    std::string xml;
    request.on_body = [&](std::string_view bytes) {
        return (xml += bytes).size() <= key_text_bytes_max ? Status() : Error{Errc::io, "STS sent more than 64 KiB"};
    };
    const auto response = TRY(connection::HttpClient(origin, is_amazon ? "" : ca_file).send(std::move(request)));
    if (response.is_success()) return keys_from("STS", [&xml](const char* name) { return xml_value(xml, name); });
    const std::string why = xml_value(response.body, "Code") + ": " + xml_value(response.body, "Message");
    return make_error(Errc::io, "STS refused the role ", role, ": ", response.status, ' ',
                      S3Keys{"", percent_encoded(token), token}.without_secrets(why));
}

}  // namespace

std::string first_of(const std::string& said, const char* variable, const char* otherwise) {
    const char* const value = std::getenv(variable);
    return !said.empty() ? said : value != nullptr && value[0] != '\0' ? value : otherwise;
}

std::string S3Keys::without_secrets(std::string text) const {
    connection::Connection hides;
    hides.secret = secret;
    hides.token = token;
    return hides.without_secrets(std::move(text));
}

Result<S3Keys> S3KeySource::fetch() const {
    if (!connection_.credential_process.empty()) return keys_of_program(connection_.credential_process);
    S3Keys fixed{first_of(connection_.parts.user, "AWS_ACCESS_KEY_ID"),
                 first_of(connection_.secret, "AWS_SECRET_ACCESS_KEY"),
                 connection_.secret.empty() ? first_of("", "AWS_SESSION_TOKEN") : ""};
    if (!fixed.id.empty() && !fixed.secret.empty()) return fixed;
    const std::string token_file = first_of("", "AWS_WEB_IDENTITY_TOKEN_FILE");
    if (fixed.id.empty() && fixed.secret.empty() && !token_file.empty())
        return keys_of_role(token_file, region_, connection_.ca_file);
    return Error{Errc::io,
                 "S3 needs keys: s3://KEY_ID@bucket and secret_file, credential_process, AWS_ACCESS_KEY_ID and "
                 "AWS_SECRET_ACCESS_KEY, or AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN"};
}

Result<S3Keys> S3KeySource::keys(std::int64_t now_ms) {
    if (now_ms < renew_ms_) return keys_;
    Result<S3Keys> fresh = fetch();
    if (fresh && fresh.value().expires_ms <= now_ms)
        fresh = Error{Errc::io, "the new keys for S3 have expired already; check this machine's clock"};
    if (fresh) keys_ = fresh.value();
    if (keys_.expires_ms <= now_ms) return fresh;
    // Near the end, each attempt comes after half of the time that is left.
    renew_ms_ = keys_.expires_ms - std::min(renew_early_ms, (keys_.expires_ms - now_ms) / 2);
    return keys_;
}

}  // namespace weir::target
