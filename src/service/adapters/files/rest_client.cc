#include "adapters/files/rest_client.h"

#include "base/encodings.h"
#include "base/limits.h"
#include "base/utf8.h"
#include "connection/webhook.h"
#include "os/address.h"
#include "os/clock.h"
#include "os/digest.h"

#include <algorithm>
#include <utility>

namespace weir::adapters {
namespace {

constexpr std::size_t catalog_answer_bytes_max = 64 * limits::mib, catalog_message_bytes_max = 500;
constexpr int catalog_depth_max = 100;

// Returns null for text that is not JSON. Documents are copied by recursion, so their depth has a limit.
Json shallow_json(const std::string& text) {
    int depth = 0;
    bool is_in_string = false;
    for (std::size_t at = 0; at < text.size(); at++) {
        const char c = text[at];
        if (c == '\\') at++;
        if (c == '"') is_in_string = !is_in_string;
        if (!is_in_string && (c == '[' || c == '{') && ++depth > catalog_depth_max) return nullptr;
        if (!is_in_string && (c == ']' || c == '}')) depth--;
    }
    return json_or_null<Json>(text);
}

// Catalogs, their gateways and AWS each have their own form of an error.
Error catalog_failure(const std::string& who, const connection::HttpResponse& response) {
    const Json body = shallow_json(response.body);
    std::string text = body.contains("error") ? string_member(body.at("error"), "message") : "";
    for (const char* name : {"error_description", "error", "message"})
        if (text.empty()) text = string_member(body, name);
    return make_error(Errc::io, who, " answered ", response.status, ": ",
                      cut_utf8(text.empty() ? response.body : text, catalog_message_bytes_max));
}

Result<RestCatalogClient::Answer> ask_for_json(const std::string& who, connection::HttpClient& client,
                                               connection::HttpRequest request) {
    std::string text;
    request.on_body = [&](std::string_view bytes) {
        text += bytes;
        if (text.size() <= catalog_answer_bytes_max) return Status();
        return Status(make_error(Errc::io, who, " answered with over 64 MiB; expire the table's old snapshots"));
    };
    request.on_attempt = [&text, sign = std::move(request.on_attempt)](connection::HttpHeaders& headers) {
        text.clear();
        return sign ? sign(headers) : Status();
    };
    request.explain = [&who](const connection::HttpResponse& response) { return catalog_failure(who, response); };
    const connection::HttpResponse response = TRY(client.send(std::move(request)));
    if (!response.is_success())
        return RestCatalogClient::Answer{response.status, nullptr, catalog_failure(who, response),
                                         response.retry_after_ms};
    RestCatalogClient::Answer answer{response.status, text.empty() ? Json::object() : shallow_json(text), {}};
    if (answer.body.is_object()) return answer;
    return make_error(Errc::io, who, " did not answer with a JSON object; check the connection's url");
}

std::string catalog_origin(const connection::Url& url) {
    return concat(url.scheme.substr(url.scheme.find('+') + 1), "://", url.hosts);
}

std::string catalog_root(const connection::Url& url) {
    return url.path.substr(0, url.path.find_last_not_of('/') + 1) + "/v1/";
}

}  // namespace

std::string string_member(const Json& object, const std::string& name) {
    return object.contains(name) && object.at(name).is_string() ? object.at(name).get<std::string>() : "";
}

RestCatalogClient::RestCatalogClient(const connection::Connection& catalog, connection::OnRetry on_retry)
    : catalog_(catalog),
      on_retry_(std::move(on_retry)),
      origin_(catalog_origin(catalog.parts)),
      root_(catalog_root(catalog.parts)),
      aws_(catalog.storage_connection()),
      signing_keys_(aws_, on_retry_),
      client_(std::make_unique<connection::HttpClient>(origin_, catalog.ca_file,
                                                       connection::HttpOptions{catalog.uses_environment, on_retry_})) {}

Status RestCatalogClient::log_in() {
    const connection::Url& url = catalog_.parts;
    if (!tokens_) {
        connection::OAuthClient client{url.option("token_url"), url.user, catalog_.secret, url.option("scope")};
        if (client.scope.empty()) client.scope = "catalog";
        connection::HttpRequest own;
        if (client.token_url.empty()) {
            client.token_url = origin_ + root_ + "oauth/tokens";
            connection::add_own_headers(own, catalog_);
        }
        tokens_.emplace(std::move(client), catalog_, on_retry_, std::move(own.headers));
    }
    token_ = url.user.empty() ? catalog_.secret : TRY(tokens_->token());
    return {};
}

Status RestCatalogClient::authorise(const SignedRequest& request, connection::HttpHeaders& headers) {
    if (!request.service.empty()) {
        sign_request(request, TRY(signing_keys_.keys(os::RealClock().wall_ms())), headers);
        return {};
    }
    TRY(log_in());
    if (token_.empty()) return {};
    if (!os::is_host_text(token_)) return Error{Errc::io, "the catalog's token must be one word of ASCII"};
    headers["authorization"] = "Bearer " + token_;
    return {};
}

Result<RestCatalogClient::Answer> RestCatalogClient::exchange(connection::HttpClient& client, const std::string& target,
                                                              const Json& body, const std::string& token) {
    connection::HttpRequest request{body.is_null() ? "GET" : "POST", target, {}, body.is_null() ? "" : json_text(body)};
    if (!body.is_null()) request.headers["content-type"] = "application/json";
    if (catalog_.storage.empty()) request.headers["x-iceberg-access-delegation"] = "vended-credentials";
    connection::add_own_headers(request, catalog_);
    // Except for S3, AWS signs a path that is encoded twice.
    const std::size_t query_at = std::min(target.find('?'), target.size());
    SignedRequest covered{used_origin_,
                          request.method,
                          percent_encoded(target.substr(0, query_at), "/") + target.substr(query_at),
                          os::hex_of(os::Sha256().of(request.body)),
                          catalog_.parts.option("region"),
                          catalog_.parts.option("sign")};
    if (covered.region.empty() && !covered.service.empty()) covered.region = aws_.region();
    request.on_attempt = [&](connection::HttpHeaders& headers) {
        if (token.empty() || !covered.service.empty()) return authorise(covered, headers);
        headers["authorization"] = "Bearer " + token;
        return os::is_host_text(token) ? Status() : Error{Errc::io, "the table's token must be one word of ASCII"};
    };
    Answer answer = TRY(ask_for_json("the catalog", client, request));
    // The token may have ended before its time. The request has had no effect then.
    if ((answer.status == 401 || answer.status == 419) && !catalog_.parts.user.empty()) {
        if (tokens_) tokens_->forget(token_);
        answer = TRY(ask_for_json("the catalog", client, std::move(request)));
    }
    answer.failure.detail = S3Keys{"", token, token_}.without_secrets(std::move(answer.failure.detail));
    return answer;
}

// The login goes to the new address too, so one that drops TLS is ignored.
void RestCatalogClient::move_to(const std::string& uri) {
    const auto moved = connection::make_connection("", "iceberg+" + uri);
    if (!moved || (origin_.starts_with("https:") && !uri.starts_with("https:"))) return;
    const connection::Url& url = moved.value().parts;
    used_origin_ = catalog_origin(url);
    used_root_ = catalog_root(url);
    client_ = std::make_unique<connection::HttpClient>(used_origin_, catalog_.ca_file,
                                                       connection::HttpOptions{catalog_.uses_environment, on_retry_});
}

Status RestCatalogClient::read_settings() {
    if (prefix_) return {};
    const std::string warehouse = catalog_.parts.option("warehouse");
    const Answer answer = TRY(
        exchange(*client_, concat(root_, "config", warehouse.empty() ? "" : "?warehouse=", percent_encoded(warehouse)),
                 nullptr));
    if (!answer.is_success()) return answer.failure;
    for (const char* part : {"defaults", "overrides"})
        if (answer.body.contains(part) && answer.body.at(part).is_object()) settings_.update(answer.body.at(part));
    const std::string prefix = string_member(settings_, "prefix");
    move_to(string_member(answer.body.value("overrides", Json()), "uri"));
    prefix_ = used_root_ + percent_encoded(prefix, "/%:") + (prefix.empty() || prefix.ends_with('/') ? "" : "/");
    return {};
}

Result<RestCatalogClient::Answer> RestCatalogClient::send(const std::string& path, const Json& body) {
    TRY(read_settings());
    return exchange(*client_, prefix_.value_or("") + path, body);
}

Result<RestCatalogClient::Answer> RestCatalogClient::send_once(const std::string& path, const Json& body,
                                                               const std::string& token) {
    TRY(read_settings());
    connection::HttpClient client(used_origin_, catalog_.ca_file, {catalog_.uses_environment});
    return exchange(client, prefix_.value_or("") + path, body, token);
}

}  // namespace weir::adapters
