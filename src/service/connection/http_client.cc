#include "connection/http_client.h"

#include "base/ascii.h"
#include "base/check.h"
#include "base/number_text.h"
#include "connection/proxy.h"
#include "os/address.h"
#include "os/clock.h"
#include "record/time.h"
#include "tls/system_bundle.h"

#include <httplib.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdint>
#include <fcntl.h>
#include <optional>
#include <unistd.h>
#include <utility>

namespace weir::connection {
namespace {

constexpr std::int64_t retry_pause_ms_min = 100, retry_pause_ms_max = 3'200, retrying_ms_max = 15'000;
constexpr std::int64_t retry_after_s_max = 3'600;
// Gateways forget idle connections without telling either end. A request on such a one would wait for its timeout.
constexpr std::int64_t idle_ms_max = 30'000;

bool is_passing_status(int status) {
    constexpr std::array passing{408, 429, 500, 502, 503, 504};
    return std::ranges::count(passing, status) > 0;
}

std::int64_t steady_ms() {
    return os::RealClock().elapsed_us() / 1000;
}

struct Attempt {
    Result<HttpResponse> outcome;
    bool may_pass = false;  // there was no whole response, and another attempt may get one
};

}  // namespace

class HttpClient::State {
  public:
    State(std::string origin, const std::string& ca_file, HttpOptions options)
        : origin_(std::move(origin)), options_(std::move(options)) {
        usable_ = open(ca_file.empty() ? tls::system_bundle() : ca_file);
    }

    Result<HttpResponse> send(HttpRequest& request) {
        TRY(Status(usable_));
        httplib::Request out;
        out.method = request.method;
        out.path = request.target;
        out.body = std::move(request.body);
        const std::int64_t began_ms = steady_ms();
        if (began_ms - used_ms_ > idle_ms_max) client_->stop();
        for (std::int64_t pause_ms = retry_pause_ms_min; true; pause_ms = std::min(2 * pause_ms, retry_pause_ms_max)) {
            const bool was_open = client_->is_socket_open() != 0;
            // After a timeout the server may still be working, so that is no closed connection. Timers are not exact.
            const std::int64_t times_out_ms = steady_ms() + 900 * options_.transfer_s;
            Attempt last = attempt(request, out);
            if (last.may_pass && was_open && steady_ms() < times_out_ms) last = attempt(request, out);
            used_ms_ = steady_ms();
            std::optional<Retry> retry = options_.on_retry ? retry_after(last, request) : std::nullopt;
            if (!retry) return std::move(last.outcome);
            // Chance keeps the clients that failed together from coming back together.
            const auto spread_ms = static_cast<std::int64_t>(os::random_u64() >> 1) % (pause_ms / 2);
            retry->pause_ms = std::max(retry->pause_ms, pause_ms - spread_ms);
            retry->spent_ms = used_ms_ - began_ms;
            const bool is_first = pause_ms == retry_pause_ms_min;  // a timeout alone takes longer than the limit
            const bool is_last = (is_first ? 0 : retry->spent_ms) + retry->pause_ms > retrying_ms_max;
            if ((is_last && !retry->is_asked) || !options_.on_retry(*retry) || is_last) return std::move(last.outcome);
        }
    }

    bool has_connected() const { return has_connected_; }

    void cancel() {
        is_cancelled_ = true;
        if (usable_) client_->stop();
    }

  private:
    Status open(const std::string& trusted) {
        const std::optional<Origin> parsed = parse_origin(origin_);
        if (!parsed) return make_error(Errc::io, origin_, " is not a valid address");
        server_ = *parsed;
        if (options_.uses_proxy) proxy_ = TRY(proxy_for(server_, process_variable));
        const os::HostPort& to = server_.address;
        if (server_.is_tls)
            client_ = std::make_unique<httplib::SSLClient>(to.host, to.port);
        else
            client_ = std::make_unique<httplib::ClientImpl>(to.host, to.port);
        if (!client_->is_valid()) return Error{Errc::io, "TLS cannot be set up"};
        client_->set_connection_timeout(options_.connect_s);
        client_->set_read_timeout(options_.transfer_s);
        client_->set_write_timeout(options_.transfer_s);
        client_->set_keep_alive(true);
        client_->set_tcp_nodelay(true);
        client_->set_url_encode(false);
        client_->set_decompress(false);
        if (!trusted.empty()) client_->set_ca_cert_path(trusted);
        CHECK(!proxy_ || !options_.outbound);
        if (options_.outbound) TRY(use_own_sockets([this] { return open_checked_socket(); }));
        if (proxy_ && server_.is_tls) TRY(use_own_sockets([this] { return open_tunnel(*proxy_, server_.address); }));
        if (proxy_ && !server_.is_tls) client_->set_proxy(proxy_->address.host, proxy_->address.port);
        return {};
    }

    Result<os::Descriptor> open_checked_socket() const {
        const auto addresses = checked_addresses(options_.outbound, server_.address);
        if (!addresses && addresses.error().code == Errc::not_found) return Error{Errc::io, addresses.error().detail};
        if (!addresses) return addresses.error();
        if (std::optional<os::Descriptor> socket = connect_to_any(addresses.value())) return std::move(*socket);
        return make_error(Errc::io, "cannot connect to ", origin_);
    }

    // The tunnels of cpp-httplib 0.11 deadlock if the proxy refuses and closes, and pass the proxy's password on to the
    // server. The library also cannot check the addresses that it resolves. So we replace each socket that it creates
    // with our own. Its connect() then only gets the result of our non-blocking connect, and ignores the address. The
    // dummy address only keeps the library from resolving the name.
    Status use_own_sockets(std::function<Result<os::Descriptor>()> open_socket) {
        no_socket_ = os::Descriptor(::open("/dev/null", O_RDONLY | O_CLOEXEC));
        if (no_socket_.descriptor() < 0) return Error{Errc::io, "this process cannot open another file"};
        client_->set_hostname_addr_map({{server_.address.host, "127.0.0.1"}});
        client_->set_socket_options([this, open_own = std::move(open_socket)](int socket) {
            Result<os::Descriptor> own = open_own();
            if (own && ::dup3(own.value().descriptor(), socket, O_CLOEXEC) >= 0) return;
            socket_failure_ = own ? make_error(Errc::io, "cannot connect to ", origin_) : own.error();
            ::dup3(no_socket_.descriptor(), socket, O_CLOEXEC);
        });
        return {};
    }

    Attempt attempt(const HttpRequest& request, httplib::Request& out) {
        if (is_cancelled_) return {make_error(Errc::io, "the request to ", origin_, " was cancelled")};
        HttpHeaders headers = request.headers;
        if (const Status ready = request.on_attempt ? request.on_attempt(headers) : Status(); !ready)
            return {ready.error()};
        out.headers = {headers.begin(), headers.end()};
        // The library leaves out the brackets of an IPv6 address on the default port.
        if (!out.has_header("Host") && origin_.ends_with(']'))
            out.headers.emplace("Host", origin_.substr(origin_.find('[')));
        if (!out.has_header("User-Agent")) out.headers.emplace("User-Agent", "Weirhouse/" WEIR_VERSION);
        if (proxy_ && !server_.is_tls && !proxy_->authorization.empty())
            out.headers.emplace("Proxy-Authorization", proxy_->authorization);
        HttpResponse response;
        Status taken;
        bool has_passed_on = false;
        out.response_handler = [&response](const httplib::Response& head) {
            response.status = head.status;
            return true;
        };
        out.content_receiver = [&](const char* bytes, std::size_t size, std::uint64_t, std::uint64_t) {
            const std::string_view piece(bytes, size);
            if (request.on_body && response.is_success()) {
                has_passed_on = true;
                taken = request.on_body(piece);
                return taken.has_value();
            }
            response.body += piece.substr(0, HttpResponse::body_bytes_max - response.body.size());
            return response.body.size() < HttpResponse::body_bytes_max;
        };
        httplib::Response in;
        httplib::Error error = httplib::Error::Success;
        socket_failure_.reset();
        const bool is_whole = client_->send(out, in, error);
        has_connected_ =
            is_whole || response.status != 0 || error == httplib::Error::Read || error == httplib::Error::Write;
        if (!taken) return {taken.error()};
        if (socket_failure_) return {Error{Errc::io, socket_failure_->detail}, socket_failure_->code == Errc::io};
        if (!is_whole && response.body.size() < HttpResponse::body_bytes_max) {
            const bool lasts =
                error == httplib::Error::SSLServerVerification || error == httplib::Error::SSLLoadingCerts;
            return {Error{Errc::io, why_not(error)}, !lasts && (!has_passed_on || request.on_attempt)};
        }
        if (is_whole) response.status = in.status;  // a response without a body does not reach the handler
        for (const auto& [name, value] : in.headers)
            response.headers.emplace(lower_ascii(name), value);
        response.retry_after_ms = retry_after_ms(in.get_header_value("Retry-After"), os::RealClock().wall_ms());
        return {std::move(response)};
    }

    // Returns nullopt unless the attempt has met a passing error.
    std::optional<Retry> retry_after(const Attempt& last, const HttpRequest& request) const {
        if (!last.outcome) return last.may_pass ? std::optional(Retry{last.outcome.error().detail}) : std::nullopt;
        const HttpResponse& response = last.outcome.value();
        if (response.is_success()) return std::nullopt;
        const Error meaning =
            request.explain ? request.explain(response) : make_error(Errc::io, origin_, " answered ", response.status);
        if (meaning.code == Errc::already_exists) return std::nullopt;
        if (response.retry_after_ms > 0)
            return Retry{meaning.detail + "; it has asked for a pause with Retry-After", response.retry_after_ms, 0,
                         true};
        if (is_passing_status(response.status) || meaning.code == Errc::overloaded) return Retry{meaning.detail};
        return std::nullopt;
    }

    std::string why_not(httplib::Error error) const {
        if (error == httplib::Error::SSLServerVerification)
            return concat("TLS: the certificate of ", origin_, " is not trusted, or is for another name; check ",
                          options_.outbound ? "the connection's CA certificate" : "ca_file");
        if (error == httplib::Error::SSLLoadingCerts) return "TLS: ca_file cannot be read";
        if (error == httplib::Error::SSLConnection) return "TLS: the handshake with " + origin_ + " failed";
        if (error == httplib::Error::Read || error == httplib::Error::Write)
            return concat(origin_, " closed the connection, or did not answer within ", options_.transfer_s, " s");
        const std::string peer = proxy_ ? "the proxy " + proxy_->address.text() : origin_;
        if (!os::look_up(proxy_ ? proxy_->address : server_.address)) return "the host name of " + peer + " is unknown";
        return "cannot connect to " + peer;
    }

    const std::string origin_;
    const HttpOptions options_;
    Origin server_;
    std::optional<Proxy> proxy_;
    std::unique_ptr<httplib::ClientImpl> client_;
    os::Descriptor no_socket_;  // replaces the library's socket if ours cannot be opened, so that connect() fails
    Status usable_;
    std::optional<Error> socket_failure_;  // of this attempt
    std::int64_t used_ms_ = 0;
    bool has_connected_ = false;
    std::atomic<bool> is_cancelled_{false};
};

std::int64_t retry_after_ms(std::string_view header, std::int64_t now_ms) {
    // The standard has only whole seconds, but some rate limiters send fractions.
    if (const auto seconds = number_from<double>(header))
        return *seconds > 0 ? static_cast<std::int64_t>(std::min<double>(*seconds, retry_after_s_max) * 1000) : 0;
    return std::clamp<std::int64_t>(record::parse_time(header).value_or(now_ms) - now_ms, 0, retry_after_s_max * 1000);
}

HttpClient::HttpClient(const std::string& origin, const std::string& ca_file, HttpOptions options)
    : state_(std::make_unique<State>(origin, ca_file, std::move(options))) {}

HttpClient::~HttpClient() = default;

Result<HttpResponse> HttpClient::send(HttpRequest request) {
    return state_->send(request);
}

bool HttpClient::has_connected() const {
    return state_->has_connected();
}

void HttpClient::cancel() {
    state_->cancel();
}

}  // namespace weir::connection
