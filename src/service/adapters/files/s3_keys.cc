#include "adapters/files/s3_keys.h"

#include "adapters/files/s3_xml.h"
#include "base/encodings.h"
#include "base/json.h"
#include "base/limits.h"
#include "os/clock.h"
#include "os/hmac.h"
#include "os/process.h"
#include "record/time.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <vector>

namespace weir::adapters {
namespace {

using connection::HttpRequest;
using connection::HttpResponse;

constexpr std::size_t key_text_bytes_max = 64 * limits::kib;
constexpr int key_wait_ms_max = 30'000;
constexpr std::int64_t renew_early_ms = 300'000;
constexpr std::size_t assumed_roles_max = 8;
constexpr const char* key_choices =
    "S3 needs keys: s3://KEY_ID@bucket and secret_file, credential_process, AWS_ACCESS_KEY_ID and "
    "AWS_SECRET_ACCESS_KEY, or AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN";

bool fits_header(std::string_view text) {
    return std::ranges::all_of(text, [](char c) { return c >= ' ' && c <= '~'; });
}

// `value` gives a member by the name that both STS and a program use.
Result<S3Keys> keys_from(const std::string& who, const std::function<std::string(const char*)>& value) {
    S3Keys keys{value("AccessKeyId"), value("SecretAccessKey"), value("SessionToken")};
    if (keys.token.empty()) keys.token = value("Token");  // as the metadata services call it
    if (keys.id.empty() || keys.secret.empty() || !os::is_host_text(keys.id + keys.token))
        return make_error(Errc::io, who, " gave no valid AccessKeyId and SecretAccessKey");
    const std::string expiration = value("Expiration");
    if (expiration.empty()) return keys;
    const auto expires_ms = record::parse_rfc3339(expiration);
    if (!expires_ms) return make_error(Errc::io, who, " gave an Expiration that is not a time in RFC 3339");
    keys.expires_ms = *expires_ms;
    return keys;
}

Result<S3Keys> keys_from_json(const std::string& who, const Json& object) {
    return keys_from(who, [&object](const char* name) {
        return object.contains(name) && object.at(name).is_string() ? object.at(name).get<std::string>() : "";
    });
}

// The output's form is that of AWS's "process credential provider", version 1.
Result<S3Keys> keys_of_program(const std::string& who, const std::vector<std::string>& command) {
    Result<os::Child> child = os::Child::spawn({.program = command[0], .arguments = command, .socket_number = 1});
    if (!child) return make_error(Errc::io, "credential_process: cannot ", child.error().detail);
    const Json output = json_or_null<Json>(TRY(read_aws_text(child.value().socket(), "the output of " + who)));
    const auto exit = TRY(child.value().wait(key_wait_ms_max));
    if (!exit || exit->signalled || exit->code != 0)
        return make_error(Errc::io, who, " failed; run it as the server's user to see why");
    if (!output.contains("Version") || output.at("Version") != 1)
        return make_error(Errc::io, who, " must print a JSON object with \"Version\": 1");
    return keys_from_json(who, output);
}

// Reads the file each time, because its token is rotated. `name` is the setting that names it.
Result<std::string> read_token(const char* name, const std::string& path) {
    std::string token = TRY(prefixed(read_aws_file(path), name, ' '));
    token.erase(token.find_last_not_of(" \r\n") + 1);
    return token;
}

// Unlike HttpClient::send(), it returns the whole body of a success.
Result<HttpResponse> ask_for_keys(connection::HttpClient& client, HttpRequest request) {
    std::string body;
    request.on_attempt = [&body, sign = std::move(request.on_attempt)](connection::HttpHeaders& headers) {
        body.clear();
        return sign ? sign(headers) : Status();
    };
    request.on_body = [&body](std::string_view bytes) {
        return (body += bytes).size() <= key_text_bytes_max ? Status() : Error{Errc::io, "keys of over 64 KiB came"};
    };
    HttpResponse response = TRY(client.send(std::move(request)));
    if (response.is_success()) response.body = std::move(body);
    return response;
}

// One search for keys.
class KeySearch {
  public:
    KeySearch(const AwsSettings& settings, connection::OnRetry on_retry)
        : settings_(settings), bucket_(settings.bucket()), on_retry_(std::move(on_retry)) {}

    Result<S3Keys> find() const {
        const std::vector<std::string>& command = bucket_.credential_process;
        if (!command.empty()) return keys_of_program("credential_process " + command[0], command);
        S3Keys fixed = keys_of_variables();
        if (!bucket_.parts.user.empty()) fixed.id = bucket_.parts.user;
        if (!bucket_.secret.empty()) fixed = {fixed.id, bucket_.secret, ""};
        if (!fixed.id.empty() && !fixed.secret.empty()) return fixed;
        if (!fixed.id.empty() || !fixed.secret.empty()) return Error{Errc::io, key_choices};
        if (const std::string file = settings_.variable("AWS_WEB_IDENTITY_TOKEN_FILE"); !file.empty()) {
            const std::string role = settings_.variable("AWS_ROLE_ARN");
            if (role.empty()) return Error{Errc::io, "AWS_WEB_IDENTITY_TOKEN_FILE needs AWS_ROLE_ARN"};
            return keys_of_web_identity({{"role_arn", role}}, TRY(read_token("AWS_WEB_IDENTITY_TOKEN_FILE", file)));
        }
        if (!bucket_.uses_environment)
            return make_error(
                Errc::io, key_choices,
                ". For a profile, or the role of an instance, a task or a pod, set use_environment = true");
        if (std::optional<S3Keys> of_profile = TRY(keys_of_profile())) return std::move(*of_profile);
        return TRY(settings_.container_service()) ? keys_of_container() : keys_of_instance();
    }

  private:
    S3Keys keys_of_variables() const {
        return {settings_.variable("AWS_ACCESS_KEY_ID"), settings_.variable("AWS_SECRET_ACCESS_KEY"),
                settings_.variable("AWS_SESSION_TOKEN")};
    }

    // Follows source_profile to a profile that has keys, then assumes the roles on the way back. Returns nullopt if
    // the profile says nothing about keys.
    Result<std::optional<S3Keys>> keys_of_profile() const {
        std::vector<AwsProfile> roles;
        AwsProfile profile = TRY(settings_.profile());
        const auto is_source = [&] { return !roles.empty() && profile.contains("aws_access_key_id"); };
        while (profile.contains("role_arn") && profile.contains("source_profile") && !is_source()) {
            if (roles.size() == assumed_roles_max)
                return Error{Errc::io, "the AWS profile's source_profile leads in a circle, or through over 8 roles"};
            roles.push_back(profile);
            profile = TRY(settings_.profile(roles.back()["source_profile"]));
        }
        if (is_source()) profile.erase("role_arn");
        std::optional<S3Keys> keys = TRY(own_keys_of(profile));
        if (!keys && !roles.empty())
            return make_error(Errc::io, "the AWS profile ", roles.back()["source_profile"], " has no keys");
        for (; !roles.empty(); roles.pop_back())
            keys = TRY(assume_role(roles.back(), *keys));
        return keys;
    }

    Result<std::optional<S3Keys>> own_keys_of(AwsProfile profile) const {
        if (profile.contains("role_arn") && profile.contains("web_identity_token_file")) {
            const std::string token = TRY(read_token("web_identity_token_file", profile["web_identity_token_file"]));
            return std::optional(TRY(keys_of_web_identity(profile, token)));
        }
        if (profile.contains("role_arn"))
            return std::optional(TRY(assume_role(profile, TRY(keys_of_source(profile["credential_source"])))));
        if (profile.contains("aws_access_key_id")) {
            const AwsProfile named{{"AccessKeyId", profile["aws_access_key_id"]},
                                   {"SecretAccessKey", profile["aws_secret_access_key"]},
                                   {"SessionToken", profile["aws_session_token"]}};
            return std::optional(TRY(keys_from(
                "the AWS profile", [&named](const char* name) { return named.contains(name) ? named.at(name) : ""; })));
        }
        if (profile.contains("credential_process")) {
            return std::optional(TRY(keys_of_program("the AWS profile's credential_process",
                                                     {"/bin/sh", "-c", profile["credential_process"]})));
        }
        if (!profile.contains("sso_session") && !profile.contains("sso_start_url")) return std::optional<S3Keys>();
        return Error{Errc::io,
                     "the AWS profile uses IAM Identity Center, which is not supported. Set credential_process = "
                     "[\"/usr/bin/aws\", \"configure\", \"export-credentials\"] in the connection"};
    }

    Result<S3Keys> keys_of_source(const std::string& source) const {
        if (source == "Ec2InstanceMetadata") return keys_of_instance();
        if (source == "EcsContainer") return keys_of_container();
        return Error{Errc::io,
                     "the AWS profile's role_arn needs source_profile, web_identity_token_file, or a credential_source "
                     "of Ec2InstanceMetadata or EcsContainer"};
    }

    Result<S3Keys> keys_of_web_identity(const AwsProfile& role, const std::string& token) const {
        return ask_sts(role, "AssumeRoleWithWebIdentity&WebIdentityToken=" + percent_encoded(token),
                       {"", percent_encoded(token), token});
    }

    Result<S3Keys> assume_role(const AwsProfile& role, const S3Keys& keys) const {
        const auto id = role.find("external_id");
        return ask_sts(role, "AssumeRole" + (id == role.end() ? "" : "&ExternalId=" + percent_encoded(id->second)),
                       keys);
    }

    // `secrets` are kept out of errors. If they have an id, they also sign the request.
    Result<S3Keys> ask_sts(const AwsProfile& role, const std::string& action, const S3Keys& secrets) const {
        const std::string said = settings_.sts_endpoint(), region = settings_.region();
        const std::string origin = said.empty() ? connection::aws_origin("sts", region) : said;
        if (!connection::parse_origin(origin))
            return Error{Errc::io, "AWS_ENDPOINT_URL_STS must begin with https:// or http://, and have no path"};
        const std::string session = role.contains("role_session_name")
                                        ? role.at("role_session_name")
                                        : settings_.variable("AWS_ROLE_SESSION_NAME", "weirhouse");
        HttpRequest request{"POST", "/", {{"content-type", "application/x-www-form-urlencoded"}}};
        request.body = concat("Action=", action, "&Version=2011-06-15&RoleArn=", percent_encoded(role.at("role_arn")),
                              "&RoleSessionName=", percent_encoded(session));
        const SignedRequest covered{origin, "POST", "/", os::hex_of(os::Sha256().of(request.body)), region, "sts"};
        request.on_attempt = [&](connection::HttpHeaders& headers) {
            if (!secrets.id.empty()) sign_request(covered, secrets, headers);
            return Status();
        };
        // STS answers these two passing errors with 400.
        request.explain = [](const HttpResponse& refusal) {
            const std::string code = read_xml_response(refusal.body).fields["Code"];
            const bool passes = code == "Throttling" || code == "IDPCommunicationError";
            return make_error(passes ? Errc::overloaded : Errc::io, "STS answered ", refusal.status,
                              passes ? ' ' + code : "");
        };
        // With Amazon's STS, ca_file is for another server.
        connection::HttpClient client(origin, said.empty() ? "" : bucket_.ca_file,
                                      {bucket_.uses_environment, on_retry_});
        const HttpResponse response = TRY(ask_for_keys(client, std::move(request)));
        const XmlFields fields = read_xml_response(response.body).fields;
        const auto value = [&fields](const char* name) { return fields[name]; };
        if (response.is_success()) return keys_from("STS", value);
        return make_error(Errc::io, "STS refused the role ", role.at("role_arn"), ": ", response.status, ' ',
                          secrets.without_secrets(value("Code") + ": " + value("Message")));
    }

    // A metadata service is near, and is never asked through a proxy.
    connection::HttpOptions metadata_options() const {
        return {.uses_proxy = false, .on_retry = on_retry_, .connect_s = 2, .transfer_s = 5};
    }

    Result<S3Keys> keys_of_container() const {
        const std::optional<AwsAddress> address = TRY(settings_.container_service());
        if (!address) return Error{Errc::io, "EcsContainer needs AWS_CONTAINER_CREDENTIALS_RELATIVE_URI or _FULL_URI"};
        constexpr const char* token_file = "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE";
        std::string token = settings_.variable("AWS_CONTAINER_AUTHORIZATION_TOKEN");
        if (!settings_.variable(token_file).empty())
            token = TRY(read_token(token_file, settings_.variable(token_file)));
        if (!fits_header(token))
            return Error{Errc::io, "the container's authorization token must be one line of ASCII"};
        HttpRequest request{"GET", address->path};
        if (!token.empty()) request.headers["Authorization"] = token;
        const std::string who = "the container's credentials service";
        connection::HttpClient client(address->origin, "", metadata_options());
        const HttpResponse response = TRY(prefixed(ask_for_keys(client, std::move(request)), who, ": "));
        if (response.is_success()) return keys_from_json(who, json_or_null<Json>(response.body));
        return make_error(Errc::io, who, " answered ", response.status, "; check the role of the task or pod");
    }

    Result<S3Keys> keys_of_instance() const {
        const std::optional<std::string> origin = settings_.instance_service();
        if (!origin)
            return make_error(Errc::io, key_choices, ". No AWS profile has keys, and AWS_EC2_METADATA_DISABLED is set");
        const std::string who = "the instance metadata service";
        connection::HttpClient client(*origin, "", metadata_options());
        const auto ask = [&](HttpRequest request, const char* advice) -> Result<std::string> {
            const Result<HttpResponse> response = ask_for_keys(client, std::move(request));
            if (response && response.value().is_success()) return response.value().body;
            return make_error(
                Errc::io, "no other source has keys for S3, and ", who,
                response ? concat(" answered ", response.value().status) : " failed: " + response.error().detail,
                advice);
        };
        const std::string token =
            TRY(ask({"PUT", "/latest/api/token", {{"X-aws-ec2-metadata-token-ttl-seconds", "300"}}},
                    ". In a container, the instance's hop limit must be at least 2"));
        if (!os::is_host_text(token)) return make_error(Errc::io, who, " gave no valid token");
        HttpRequest request{
            "GET", "/latest/meta-data/iam/security-credentials/", {{"X-aws-ec2-metadata-token", token}}};
        const std::string roles = TRY(ask(request, ". Attach a role to the instance"));
        request.target += percent_encoded(roles.substr(0, roles.find_first_of("\r\n")), "+=,@");
        return keys_from_json(who, json_or_null<Json>(TRY(ask(request, ""))));
    }

    const AwsSettings& settings_;
    const connection::Connection& bucket_;
    const connection::OnRetry on_retry_;
};

}  // namespace

std::string S3Keys::without_secrets(std::string text) const {
    connection::Connection hides;
    hides.secret = secret;
    hides.token = token;
    return hides.without_secrets(std::move(text));
}

Result<S3Keys> S3KeySource::keys(std::int64_t now_ms) {
    if (now_ms < renew_ms_) return keys_;
    // While the old keys serve, no request waits for a second attempt.
    Result<S3Keys> fresh = KeySearch(settings_, keys_.expires_ms <= now_ms ? on_retry_ : nullptr).find();
    if (fresh && fresh.value().expires_ms <= now_ms)
        fresh = Error{Errc::io, "the new keys for S3 have expired already; check this machine's clock"};
    if (fresh) keys_ = fresh.value();
    if (keys_.expires_ms <= now_ms) return fresh;
    // Near the end, each attempt comes after half of the time that is left.
    renew_ms_ = keys_.expires_ms - std::min(renew_early_ms, (keys_.expires_ms - now_ms) / 2);
    return keys_;
}

void sign_request(const SignedRequest& request, const S3Keys& keys, connection::HttpHeaders& headers) {
    std::string time = record::format_rfc3339(os::RealClock().wall_ms()).substr(0, 19) + 'Z';
    std::erase_if(time, [](char c) { return c == '-' || c == ':'; });
    const std::string day = time.substr(0, 8);
    const std::string scope = concat(day, '/', request.region, '/', request.service, "/aws4_request");
    headers.insert({{"host", request.origin.substr(request.origin.find("://") + 3)},
                    {"x-amz-content-sha256", request.body_hash},
                    {"x-amz-date", time}});
    if (!keys.token.empty()) headers["x-amz-security-token"] = keys.token;
    std::string lines, names;
    for (const auto& [name, value] : headers) {
        append_all(lines, name, ':', value, '\n');
        names += (names.empty() ? "" : ";") + name;
    }
    std::string target = request.target;
    if (target.find('?') == std::string::npos) target += '?';
    target[target.find('?')] = '\n';
    const std::string canonical =
        concat(request.method, '\n', target, '\n', lines, '\n', names, '\n', request.body_hash);
    const std::string signed_text =
        concat("AWS4-HMAC-SHA256\n", time, '\n', scope, '\n', os::hex_of(os::Sha256().of(canonical)));
    std::string key = "AWS4" + keys.secret;
    for (const std::string& part : {day, request.region, request.service, std::string("aws4_request"), signed_text}) {
        const os::Digest digest = os::hmac_sha256(key, part);
        key.assign(digest.begin(), digest.end());
    }
    headers["authorization"] = concat("AWS4-HMAC-SHA256 Credential=", keys.id, '/', scope, ", SignedHeaders=", names,
                                      ", Signature=", to_hex(key));
}

}  // namespace weir::adapters
