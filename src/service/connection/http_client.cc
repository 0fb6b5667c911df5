#include "connection/http_client.h"

#include "os/address.h"
#include "tls/system_bundle.h"

#include <httplib.h>

#include <cstdint>
#include <utility>

namespace weir::connection {

struct HttpClient::State {
    explicit State(const std::string& address) : origin(address), client(address) {}

    std::string why_not(httplib::Error error) const {
        if (error == httplib::Error::SSLServerVerification)
            return "TLS: the certificate of " + origin + " is not trusted, or is for another name; check ca_file";
        if (error == httplib::Error::SSLLoadingCerts) return "TLS: ca_file cannot be read";
        if (error == httplib::Error::SSLConnection) return "TLS: the handshake with " + origin + " failed";
        if (error == httplib::Error::Read || error == httplib::Error::Write)
            return origin + " closed the connection, or did not answer within 30 s";
        const std::string host = origin.substr(origin.find("://") + 3);
        const Result<os::HostPort> with_port = os::parse_host_port(host);
        if (!host.starts_with('[') && !os::look_up(with_port ? with_port.value() : os::HostPort{host, 80}))
            return "the host name of " + origin + " is unknown";
        return "cannot connect to " + origin;
    }

    std::string origin;
    httplib::Client client;
};

HttpClient::HttpClient(const std::string& origin, const std::string& ca_file)
    : state_(std::make_unique<State>(origin)) {
    httplib::Client& client = state_->client;
    if (!client.is_valid()) return;
    client.set_connection_timeout(10);
    client.set_read_timeout(30);
    client.set_write_timeout(30);
    client.set_keep_alive(true);
    client.set_tcp_nodelay(true);
    client.set_url_encode(false);
    client.set_decompress(false);
    const std::string trusted = ca_file.empty() ? tls::system_bundle() : ca_file;
    if (!trusted.empty()) client.set_ca_cert_path(trusted);
}

HttpClient::~HttpClient() = default;

Result<HttpResponse> HttpClient::send(HttpRequest request) {
    if (!state_->client.is_valid()) return make_error(Errc::io, state_->origin, " is not a valid address");
    HttpResponse response;
    Status taken;
    httplib::Request out;
    out.method = std::move(request.method);
    out.path = std::move(request.target);
    out.headers.insert(request.headers.begin(), request.headers.end());
    if (!out.has_header("User-Agent")) out.headers.emplace("User-Agent", "Weirhouse/" WEIR_VERSION);
    out.body = std::move(request.body);
    out.response_handler = [&response](const httplib::Response& head) {
        response.status = head.status;
        return true;
    };
    out.content_receiver = [&](const char* bytes, std::size_t size, std::uint64_t, std::uint64_t) {
        const std::string_view piece(bytes, size);
        if (request.on_body && response.is_success()) {
            taken = request.on_body(piece);
            return taken.has_value();
        }
        response.body += piece.substr(0, HttpResponse::body_bytes_max - response.body.size());
        return response.body.size() < HttpResponse::body_bytes_max;
    };
    httplib::Response in;
    httplib::Error error = httplib::Error::Success;
    const bool is_whole = state_->client.send(out, in, error);
    TRY(taken);
    if (!is_whole && response.body.size() < HttpResponse::body_bytes_max)
        return Error{Errc::io, state_->why_not(error)};
    if (is_whole) response.status = in.status;  // a response without a body does not reach the handler
    response.retry_after = in.get_header_value("Retry-After");
    return response;
}

void HttpClient::cancel() {
    if (state_->client.is_valid()) state_->client.stop();
}

}  // namespace weir::connection
