#include "connection/http_client.h"

#include "base/ascii.h"
#include "base/check.h"
#include "base/number_text.h"
#include "base/text.h"
#include "connection/detail/curl.h"
#include "connection/environment.h"
#include "os/clock.h"
#include "record/time.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

namespace weir::connection {
namespace {

constexpr std::int64_t retry_pause_ms_min = 100, retry_pause_ms_max = 3'200, retrying_ms_max = 15'000;
constexpr std::int64_t retry_after_s_max = 3'600;
// Gateways forget idle connections without telling either end. A request on such a one would wait for its timeout.
constexpr long idle_s_max = 30;
constexpr long receive_buffer_bytes = 64 << 10;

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
    bool is_stale = false;  // the connection that was kept open was closed while the request went out
};

// Collects the response of one attempt, through libcurl's callbacks.
struct Reception {
    const HttpRequest& request;
    CURL* handle;
    const CheckedSockets& sockets;
    HttpResponse response = {};
    Status taken = {};  // by on_body
    bool has_passed_on = false;
    int sent_on = -1;  // how many sockets had been opened when the request last went out

    // libcurl replaces a kept connection that was closed, so an earlier socket does not count.
    bool is_connected() const { return sent_on == sockets.opened(); }
    bool is_cut() const { return response.body.size() >= HttpResponse::body_bytes_max; }

    static int on_connected(void* self, char* /*peer*/, char* /*own*/, int /*peer_port*/, int /*own_port*/) {
        auto& in = *static_cast<Reception*>(self);
        in.sent_on = in.sockets.opened();
        return CURL_PREREQFUNC_OK;
    }

    static std::size_t on_header(char* bytes, std::size_t /*one*/, std::size_t size, void* self) {
        auto& in = *static_cast<Reception*>(self);
        std::string_view line(bytes, size);
        line = line.substr(0, line.find_first_of("\r\n"));
        if (line.starts_with("HTTP/")) {  // it may follow an interim response, such as 100
            long status = 0;
            CLIENT(curl_easy_getinfo)(in.handle, CURLINFO_RESPONSE_CODE, &status);
            in.response = {static_cast<int>(status), ""};
        } else if (const std::size_t colon = line.find(':'); colon != std::string_view::npos) {
            in.response.headers.emplace(lower_ascii(line.substr(0, colon)), trimmed(line.substr(colon + 1)));
        }
        return size;
    }

    // Any other result than `size` ends the transfer.
    static std::size_t on_body(char* bytes, std::size_t /*one*/, std::size_t size, void* self) {
        auto& in = *static_cast<Reception*>(self);
        const std::string_view piece(bytes, size);
        if (in.request.on_body && in.response.is_success()) {
            in.has_passed_on = true;
            in.taken = in.request.on_body(piece);
            return in.taken ? size : 0;
        }
        in.response.body += piece.substr(0, HttpResponse::body_bytes_max - in.response.body.size());
        return in.is_cut() ? 0 : size;
    }
};

// libcurl sends these texts as they are, so a line break in one would begin another header or request.
Result<std::vector<std::string>> header_lines(const HttpRequest& request, const HttpHeaders& headers) {
    const auto breaks_line = [](char c) { return c == '\r' || c == '\n' || c == '\0'; };
    if (!request.target.starts_with('/') ||
        std::ranges::any_of(request.target, [](unsigned char c) { return c <= ' '; }))
        return Error{Errc::io, "the path of a request must begin with a slash, and have no space or control character"};
    std::vector<std::string> lines;
    for (const auto& [name, value] : headers) {
        lines.push_back(value.empty() ? name + ';' : concat(name, ": ", value));
        if (std::ranges::any_of(lines.back(), breaks_line))
            return make_error(Errc::io, "the header ", printable(name), " has a line break");
    }
    // A name without a value keeps libcurl from adding its own.
    lines.emplace_back("Content-Type:");
    if (!request.expects_continue) lines.emplace_back("Expect:");
    return lines;
}

}  // namespace

class HttpClient::State {
  public:
    State(std::string origin, std::string ca_file, HttpOptions options)
        : origin_(std::move(origin)), ca_file_(std::move(ca_file)), options_(std::move(options)) {}
    State(const State&) = delete;
    State& operator=(const State&) = delete;
    ~State() {
        if (handle_ != nullptr) CLIENT(curl_easy_cleanup)(handle_);
        if (multi_ != nullptr) CLIENT(curl_multi_cleanup)(multi_.load());
    }

    Result<HttpResponse> send(const HttpRequest& request) {
        TRY(open());
        const std::int64_t began_ms = steady_ms();
        for (std::int64_t pause_ms = retry_pause_ms_min; true; pause_ms = std::min(2 * pause_ms, retry_pause_ms_max)) {
            Attempt last = attempt(request);
            if (last.is_stale) last = attempt(request);
            std::optional<Retry> retry = options_.on_retry ? retry_after(last, request) : std::nullopt;
            if (!retry) return std::move(last.outcome);
            // Chance keeps the clients that failed together from coming back together.
            const auto spread_ms = static_cast<std::int64_t>(os::random_u64() >> 1) % (pause_ms / 2);
            retry->pause_ms = std::max(retry->pause_ms, pause_ms - spread_ms);
            retry->spent_ms = steady_ms() - began_ms;
            const bool is_first = pause_ms == retry_pause_ms_min;  // a timeout alone takes longer than the limit
            const bool is_last = (is_first ? 0 : retry->spent_ms) + retry->pause_ms > retrying_ms_max;
            if ((is_last && !retry->is_asked) || !options_.on_retry(*retry) || is_last) return std::move(last.outcome);
        }
    }

    bool has_connected() const { return has_connected_; }

    void cancel() {
        is_cancelled_ = true;
        if (CURLM* const multi = multi_) CLIENT(curl_multi_wakeup)(multi);
    }

  private:
    // The first request does this, so a process that sends none does not load libcurl.
    Status open() {
        if (multi_ != nullptr) return {};
        const std::optional<HttpUrl> parsed = parse_origin(origin_);
        if (!parsed) return make_error(Errc::io, origin_, " is not a valid address");
        url_ = *parsed;
        if (options_.uses_proxy) proxy_ = TRY(proxy_for(url_, process_variable));
        CHECK(!proxy_ || !options_.outbound);  // a proxy would resolve the name, so no address could be checked
        TRY(load_curl());
        if (handle_ == nullptr) handle_ = CLIENT(curl_easy_init)();
        if (handle_ != nullptr) multi_ = CLIENT(curl_multi_init)();
        return multi_ != nullptr ? Status() : Error{Errc::io, "libcurl cannot begin a transfer"};
    }

    void set_route(CurlOptions& options) const {
        options.set(CURLOPT_URL, concat(url_.is_tls ? "https://" : "http://", url_.server.text()).c_str());
        options.set(CURLOPT_HTTP_VERSION, static_cast<long>(CURL_HTTP_VERSION_1_1));
        options.set(CURLOPT_NOSIGNAL, 1L);
        options.set(CURLOPT_CONNECTTIMEOUT, long{options_.connect_s});
        options.set(CURLOPT_MAXAGE_CONN, idle_s_max);
        options.set(CURLOPT_DNS_CACHE_TIMEOUT, 0L);  // after a failover, the name has another address
        if (url_.is_tls) options.trust(ca_file_);
        // With these two, libcurl does not look at the environment.
        options.set(CURLOPT_PROXY, proxy_ ? ("http://" + proxy_->address.text()).c_str() : "");
        options.set(CURLOPT_NOPROXY, "");
        if (!proxy_) return;
        options.set(CURLOPT_SUPPRESS_CONNECT_HEADERS, 1L);
        if (proxy_->user.empty() && proxy_->password.empty()) return;
        options.set(CURLOPT_PROXYUSERNAME, proxy_->user.c_str());
        options.set(CURLOPT_PROXYPASSWORD, proxy_->password.c_str());
    }

    void set_request(CurlOptions& options, const HttpRequest& request) const {
        options.set(CURLOPT_USERAGENT, "Weirhouse/" WEIR_VERSION);
        options.set(CURLOPT_CUSTOMREQUEST, request.method.c_str());
        // A signature covers the target as it is written, so libcurl must not normalise it.
        options.set(CURLOPT_REQUEST_TARGET, concat(proxy_ && !url_.is_tls ? origin_ : "", request.target).c_str());
        if (request.body.empty() && (request.method == "GET" || request.method == "DELETE")) return;
        options.set(CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(request.body.size()));
        options.set(CURLOPT_POSTFIELDS, request.body.data());
    }

    Attempt attempt(const HttpRequest& request) {
        has_connected_ = false;
        if (is_cancelled_) return {cancelled()};
        HttpHeaders headers = request.headers;
        if (const Status ready = request.on_attempt ? request.on_attempt(headers) : Status(); !ready)
            return {ready.error()};
        const Result<std::vector<std::string>> lines = header_lines(request, headers);
        if (!lines) return {lines.error()};
        const CurlList list = curl_list_of(lines.value());
        CheckedSockets sockets(options_.outbound, url_.server);
        Reception in{request, handle_, sockets};
        CurlOptions options{handle_};
        if (const Status allowed = sockets.install(options); !allowed) return {allowed.error()};
        set_route(options);
        set_request(options, request);
        options.set(CURLOPT_HTTPHEADER, list.get());
        options.set(CURLOPT_BUFFERSIZE, receive_buffer_bytes);
        options.set(CURLOPT_PREREQFUNCTION, &Reception::on_connected);
        options.set(CURLOPT_HEADERFUNCTION, &Reception::on_header);
        options.set(CURLOPT_WRITEFUNCTION, &Reception::on_body);
        for (const CURLoption argument : {CURLOPT_PREREQDATA, CURLOPT_HEADERDATA, CURLOPT_WRITEDATA})
            options.set(argument, &in);
        const CURLcode code = options.outcome == CURLE_OK ? transfer(in) : options.outcome;
        has_connected_ = in.is_connected();
        Attempt result = outcome_of(code, in);
        CLIENT(curl_easy_reset)(handle_);  // the options point to this function's variables; the connection stays
        return result;
    }

    // Unlike curl_easy_perform(), it can be cancelled at once, and its timeout is for silence and not for the whole.
    CURLcode transfer(const Reception& in) {
        CURLM* const multi = multi_;
        CURLMcode driven = CLIENT(curl_multi_add_handle)(multi, handle_);
        const std::int64_t silence_ms_max = 1000 * std::int64_t{options_.transfer_s};
        std::int64_t heard_ms = steady_ms();
        // While it connects, libcurl's own timeout ends this loop.
        for (int running = 1; driven == CURLM_OK && !is_cancelled_;) {
            if (!in.is_connected()) heard_ms = steady_ms();
            driven = CLIENT(curl_multi_perform)(multi, &running);
            if (driven != CURLM_OK || running == 0) break;
            // The time that on_body takes is not the server's silence, so the socket is looked at in any case.
            const auto wait_ms = static_cast<int>(std::max<std::int64_t>(heard_ms + silence_ms_max - steady_ms(), 0));
            int events = 0;
            driven = CLIENT(curl_multi_poll)(multi, nullptr, 0, wait_ms, &events);
            if (events > 0) heard_ms = steady_ms();
            if (events == 0 && wait_ms == 0 && in.is_connected()) break;
        }
        int more = 0;
        const CURLMsg* const done = CLIENT(curl_multi_info_read)(multi, &more);
        const CURLcode code = done != nullptr      ? done->data.result
                              : driven == CURLM_OK ? CURLE_OPERATION_TIMEDOUT
                                                   : CURLE_FAILED_INIT;
        CLIENT(curl_multi_remove_handle)(multi, handle_);
        return code;
    }

    Attempt outcome_of(CURLcode code, Reception& in) const {
        if (!in.taken) return {in.taken.error()};
        // libcurl reads no further than a header line without a colon.
        in.response.is_malformed = code == CURLE_WEIRD_SERVER_REPLY && in.response.status >= 200;
        // A server may refuse a request by its head, and close the connection while the body still goes out.
        if (code == CURLE_OK || in.is_cut() || (code == CURLE_SEND_ERROR && in.response.status >= 400) ||
            (in.response.is_malformed && in.request.takes_malformed)) {
            if (const auto pause = in.response.headers.find("retry-after"); pause != in.response.headers.end())
                in.response.retry_after_ms = retry_after_ms(pause->second, os::RealClock().wall_ms());
            return {std::move(in.response)};
        }
        if (is_cancelled_) return {cancelled()};
        if (const Status allowed = in.sockets.refusal(); !allowed) return {allowed.error()};
        if (!in.is_connected()) return not_connected(code);
        const bool may_pass = !in.has_passed_on || in.request.on_attempt;
        if (in.response.is_malformed)
            return {make_error(Errc::io, origin_, " answered ", in.response.status, " with a malformed header line"),
                    may_pass};
        if (code == CURLE_UNSUPPORTED_PROTOCOL || code == CURLE_WEIRD_SERVER_REPLY)
            return {make_error(Errc::io, origin_, " does not answer in HTTP; check its port"), may_pass};
        return {make_error(Errc::io, origin_, " closed the connection, or did not answer within ", options_.transfer_s,
                           " s"),
                may_pass, code == CURLE_SEND_ERROR && in.sockets.opened() == 0 && in.response.status == 0};
    }

    Attempt not_connected(CURLcode code) const {
        if (code == CURLE_PEER_FAILED_VERIFICATION)
            return {make_error(Errc::io, "TLS: the certificate of ", origin_,
                               " is not trusted, or is for another name; check ",
                               options_.outbound ? "the connection's CA certificate" : "ca_file")};
        if (code == CURLE_SSL_CACERT_BADFILE)
            return {make_error(Errc::io, "TLS: ", ca_file_.empty() ? "the system's certificates" : "ca_file",
                               " cannot be read")};
        if (code == CURLE_SSL_CONNECT_ERROR)
            return {make_error(Errc::io, "TLS: the handshake with ", origin_, " failed"), true};
        const std::string peer = proxy_ ? "the proxy " + proxy_->address.text() : origin_;
        if (code == CURLE_COULDNT_RESOLVE_HOST || code == CURLE_COULDNT_RESOLVE_PROXY)
            return {make_error(Errc::io, "the host name of ", peer, " is unknown"), true};
        long tunnel = 0;
        CLIENT(curl_easy_getinfo)(handle_, CURLINFO_HTTP_CONNECTCODE, &tunnel);
        if (tunnel >= 300)
            return {make_error(Errc::io, peer, " answered ", tunnel, " when it was asked for ", url_.server.text(),
                               tunnel == 407 ? "; check the user and the password in HTTPS_PROXY"
                                             : "; allow that host there, or add it to NO_PROXY"),
                    tunnel >= 500 || tunnel == 429};
        return {make_error(Errc::io, "cannot connect to ", tunnel == 0 ? "" : origin_ + " through ", peer,
                           code == CURLE_COULDNT_CONNECT ? "" : concat(": ", CLIENT(curl_easy_strerror)(code))),
                true};
    }

    Error cancelled() const { return make_error(Errc::io, "the request to ", origin_, " was cancelled"); }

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

    const std::string origin_, ca_file_;
    const HttpOptions options_;
    HttpUrl url_;
    std::optional<Proxy> proxy_;
    CURL* handle_ = nullptr;
    std::atomic<CURLM*> multi_{nullptr};  // it keeps the connection and the trusted certificates between requests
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
    const HttpRequest taken = std::move(request);
    return state_->send(taken);
}

bool HttpClient::has_connected() const {
    return state_->has_connected();
}

void HttpClient::cancel() {
    state_->cancel();
}

}  // namespace weir::connection
