#include "connection/mail.h"

#include "base/ascii.h"
#include "base/encodings.h"
#include "base/number_text.h"
#include "base/text.h"
#include "base/utf8.h"
#include "connection/detail/curl.h"
#include "connection/request.h"
#include "os/address.h"
#include "os/clock.h"
#include "record/time_math.h"

#include <algorithm>
#include <array>
#include <memory>
#include <string_view>
#include <unistd.h>

namespace weir::connection {
namespace {

constexpr long mail_silence_s = 30, mail_attempt_s = 120, mail_final_reply_s = 600;
constexpr std::size_t subject_bytes_max = 400, reply_bytes_max = 300;

// Anything but plain ASCII becomes encoded words of whole characters, one a line (RFC 2047).
std::string encoded_subject(std::string_view subject) {
    constexpr std::size_t word_bytes_max = 39;  // gives a line of at most 76 characters
    const std::string shown = printable(subject);
    std::string_view rest = cut_utf8(shown, subject_bytes_max);
    if (std::ranges::all_of(rest, [](char c) { return c >= ' ' && c <= '~'; }) && rest.find("=?") == rest.npos)
        return std::string(rest);
    std::vector<std::string> words;
    while (!rest.empty()) {
        const std::size_t size = std::max<std::size_t>(cut_utf8(rest, word_bytes_max).size(), 1);
        words.push_back(concat("=?UTF-8?B?", to_base64(rest.substr(0, size)), "?="));
        rest.remove_prefix(size);
    }
    return join_with(words, "\r\n ");
}

std::string encoded_mail_body(std::string_view body) {
    constexpr std::size_t line_bytes = 57;  // 76 characters
    std::string text, lines;
    for (const char c : body)
        text += c == '\n' ? "\r\n" : std::string(1, c);
    for (std::size_t at = 0; at < text.size(); at += line_bytes)
        append_all(lines, to_base64(std::string_view(text).substr(at, line_bytes)), "\r\n");
    return lines;
}

// Whether the URL can ask for less than verified TLS.
bool is_mail_relay(const Connection& to) {
    return to.parts.user.empty() && to.parts.scheme == "smtp";
}

enum class MailTls : std::uint8_t { off, if_offered, unverified, verified };

MailTls tls_of_mail(const Connection& to) {
    if (!is_mail_relay(to)) return MailTls::verified;
    const std::string chosen = to.parts.option("tls");
    if (chosen == "false") return MailTls::off;
    if (chosen == "unverified") return MailTls::unverified;
    const Result<os::HostPort> server = server_in(to.parts.hosts, 25);
    const bool is_local = server && os::is_loopback(server.value().host);
    return is_local && chosen.empty() && to.ca_file.empty() ? MailTls::if_offered : MailTls::verified;
}

void set_mail_security(CurlOptions& options, const Connection& to, const std::string& token) {
    const bool has_login = !to.parts.user.empty();
    const MailTls tls = tls_of_mail(to);
    const bool verifies = tls == MailTls::verified;
    const curl_usessl when = tls == MailTls::if_offered ? CURLUSESSL_TRY : CURLUSESSL_ALL;
    options.set(CURLOPT_PROXY, "");
    options.set(CURLOPT_USE_SSL, static_cast<long>(tls == MailTls::off ? CURLUSESSL_NONE : when));
    options.set(CURLOPT_SSL_VERIFYPEER, verifies ? 1L : 0L);
    options.set(CURLOPT_SSL_VERIFYHOST, verifies ? 2L : 0L);
    options.trust(to.ca_file);
    if (!has_login) return;
    options.set(CURLOPT_USERNAME, to.parts.user.c_str());
    options.set(token.empty() ? CURLOPT_PASSWORD : CURLOPT_XOAUTH2_BEARER, (token.empty() ? to.secret : token).c_str());
    // Otherwise Debian's libcurl prefers Kerberos and NTLM, which Exchange offers.
    options.set(CURLOPT_LOGIN_OPTIONS, token.empty() ? "AUTH=PLAIN;AUTH=LOGIN" : "AUTH=XOAUTH2");
}

}  // namespace

std::string greeting_name(const Url& url, std::string_view host_name) {
    if (std::string chosen = url.option("helo"); !chosen.empty()) return chosen;
    const std::size_t last_dot = host_name.rfind('.');
    const std::string top = last_dot == std::string_view::npos ? "" : lower_ascii(host_name.substr(last_dot + 1));
    const bool is_full = !top.empty() && !is_digits(top) && top != "local" && top != "localdomain";
    if (is_full && is_word_with(host_name, ".-")) return std::string(host_name);
    const std::string from = url.option("from");
    return from.substr(from.find('@') + 1);
}

std::string mail_text(const Url& url, const Mail& mail) {
    const std::string from = url.option("from");
    return concat("Date: ", record::format_time("%a, %d %b %Y %H:%M:%S +0000", mail.at_ms).value(),
                  "\r\nFrom: Weirhouse <", from, ">\r\nTo: ", join_with(mail_recipients(url), ",\r\n "),
                  "\r\nMessage-ID: <", mail.id, from.substr(from.find('@')),
                  ">\r\nSubject: ", encoded_subject(mail.subject),
                  "\r\nAuto-Submitted: auto-generated\r\nMIME-Version: 1.0\r\n"
                  "Content-Type: text/plain; charset=utf-8\r\nContent-Transfer-Encoding: base64\r\n\r\n",
                  encoded_mail_body(mail.body));
}

// One session with the server. libcurl reports neither the texts of replies nor which recipients were refused, so both
// are read from its trace.
struct MailSender::Exchange {
    enum class Command : std::uint8_t { other, recipient, data };
    struct Reply {
        std::string to;  // the recipient that it is about, or ""
        int code = 0;
        std::string text;
    };

    const MailSender& sender;
    std::vector<std::string> to = {};
    std::string unsent = {};  // empty from the start: the session is only a test
    std::string token = {};
    Command command = Command::other;
    std::int64_t began_us = 0, heard_us = 0;
    Reply last = {};
    std::vector<Reply> answers = {};  // one for each recipient so far
    MailRefusal refusal = MailRefusal::none;
    bool has_logged_in = false, has_quit = false, is_continued = false;

    void note_command(std::string_view line) {
        if (line.starts_with("QUIT\r")) {
            has_quit = true;
        } else if (line.starts_with("RCPT TO:") && answers.size() < to.size()) {
            command = Command::recipient;
            answers.push_back({to[answers.size()], 0, ""});
        } else if (line.starts_with("DATA\r")) {
            command = Command::data;
        } else if (line.starts_with("RSET\r")) {
            command = Command::other;
        }
    }

    void note_reply(std::string_view line) {
        constexpr int logged_in = 235;
        heard_us = os::RealClock().monotonic_us();
        if (has_quit) return;
        line = line.substr(0, line.find_first_of("\r\n"));
        if (!is_continued) last = {"", leading_number<int>(line), ""};
        if (last.text.size() < reply_bytes_max) append_all(last.text, is_continued ? " " : "", line);
        is_continued = line.size() > 3 && line[3] == '-';
        has_logged_in = has_logged_in || last.code == logged_in;
        if (command != Command::recipient) return;
        last.to = answers.back().to;
        answers.back() = last;
    }

    // A server may quote the login that it refuses.
    std::string shown(const Reply& reply) const {
        const std::string text = without_texts(reply.text, {sender.connection_.secret, token});
        return concat(printable(cut_utf8(text, reply_bytes_max)), reply.to.empty() ? "" : " (for " + reply.to + ')');
    }

    static int on_trace(CURL* /*handle*/, curl_infotype type, char* bytes, std::size_t size, void* self) {
        if (type == CURLINFO_HEADER_OUT) static_cast<Exchange*>(self)->note_command({bytes, size});
        if (type == CURLINFO_HEADER_IN) static_cast<Exchange*>(self)->note_reply({bytes, size});
        return 0;
    }

    static std::size_t on_read(char* bytes, std::size_t size, std::size_t count, void* self) {
        std::string& rest = static_cast<Exchange*>(self)->unsent;
        const std::size_t copied = rest.copy(bytes, size * count);
        rest.erase(0, copied);
        return copied;
    }

    // Called at least once a second. 1 ends the wait; the reply to QUIT does not matter.
    static int on_wait(void* self, curl_off_t, curl_off_t, curl_off_t, curl_off_t) {
        const auto& exchange = *static_cast<const Exchange*>(self);
        return exchange.sender.is_cancelled_ || exchange.is_overdue() || exchange.has_quit ? 1 : 0;
    }

    bool is_overdue() const {
        constexpr int send_text = 354;
        const auto has_passed = [](long seconds, std::int64_t since_us) {
            return os::RealClock().monotonic_us() - since_us > seconds * 1'000'000;
        };
        if (command == Command::data && unsent.empty() && (last.code == send_text || is_continued))
            return has_passed(mail_final_reply_s, heard_us);
        return has_passed(mail_silence_s, heard_us) ||
               (command != Command::data && has_passed(mail_attempt_s, began_us));
    }

    // Also sets `refusal`. `detail` is libcurl's own text.
    Error explain(CURLcode code, const std::string& detail) {
        const std::string server = sender.connection_.address();
        const bool is_permanent = last.code >= 500;
        if (code == CURLE_ABORTED_BY_CALLBACK || code == CURLE_OPERATION_TIMEDOUT)
            return make_error(Errc::io, server, " did not answer in time",
                              last.code == 0 ? "; note that port 465 needs smtps://" : "");
        if (code == CURLE_LOGIN_DENIED) {
            if (last.code == 250)
                return make_error(Errc::io, server, " offers no login by ",
                                  token.empty() ? "PLAIN or LOGIN" : "XOAUTH2");
            if (last.code / 100 != 4) refusal = MailRefusal::login;
            return make_error(Errc::io, server, " refused the login: ", shown(last));
        }
        const bool is_relay = is_mail_relay(sender.connection_);
        if (code == CURLE_USE_SSL_FAILED || (code == CURLE_SSL_CONNECT_ERROR && is_relay))
            return make_error(Errc::io, server, " does not start TLS (", detail, "), so ",
                              is_relay ? "the mail would travel in clear text. Switch TLS on there, or write "
                                         "&tls=false in the URL if you trust the network"
                                       : "the login would travel in clear text. Use a port with TLS, such as 587");
        if (code == CURLE_PEER_FAILED_VERIFICATION)
            return make_error(Errc::io, "the certificate of ", server, " is not trusted; check ",
                              sender.connection_.is_requested() ? "the connection's CA certificate" : "ca_file",
                              is_relay ? ", or write &tls=unverified in the URL if you trust the network: " : ": ",
                              detail);
        if (last.code < 400) return make_error(Errc::io, "the connection to ", server, " failed: ", detail);
        if (is_permanent && command == Command::data) refusal = MailRefusal::content;
        return make_error(Errc::io, server, " answered ", shown(last));
    }
};

MailSender::MailSender(const Connection& connection) : connection_(connection), tokens_(connection.oauth, connection) {}

Status MailSender::perform(Exchange& exchange) {
    TRY(load_curl());
    exchange.token = TRY(tokens_.token());
    exchange.began_us = exchange.heard_us = os::RealClock().monotonic_us();
    std::array<char, 256> host_name{};
    (void)::gethostname(host_name.data(), host_name.size() - 1);
    std::array<char, CURL_ERROR_SIZE> detail{};
    const CurlList to = curl_list_of(exchange.to);
    CheckedSockets sockets(connection_.outbound,
                           connection_.outbound ? TRY(servers_of(connection_)).at(0) : os::HostPort());
    const std::unique_ptr<CURL, void (*)(CURL*)> handle(CLIENT(curl_easy_init)(), CLIENT(curl_easy_cleanup));
    CurlOptions options{handle.get()};
    options.set(CURLOPT_URL, concat(connection_.parts.scheme, "://", connection_.parts.hosts, '/',
                                    greeting_name(connection_.parts, host_name.data()))
                                 .c_str());
    TRY(sockets.install(options));
    set_mail_security(options, connection_, exchange.token);
    options.set(CURLOPT_NOSIGNAL, 1L);
    for (const CURLoption limit : {CURLOPT_TIMEOUT, CURLOPT_SERVER_RESPONSE_TIMEOUT})
        options.set(limit, mail_attempt_s + mail_final_reply_s);  // on_wait() enforces the shorter timeouts
    options.set(CURLOPT_ERRORBUFFER, detail.data());
    options.set(CURLOPT_DEBUGFUNCTION, &Exchange::on_trace);
    options.set(CURLOPT_XFERINFOFUNCTION, &Exchange::on_wait);
    options.set(CURLOPT_READFUNCTION, &Exchange::on_read);
    for (const CURLoption argument : {CURLOPT_DEBUGDATA, CURLOPT_XFERINFODATA, CURLOPT_READDATA})
        options.set(argument, &exchange);
    options.set(CURLOPT_VERBOSE, 1L);
    options.set(CURLOPT_NOPROGRESS, 0L);
    const auto transfer = [&](bool is_last) {
        // Without reuse, QUIT is part of the last transfer, so on_wait() can stop waiting for its reply.
        options.set(CURLOPT_FORBID_REUSE, is_last ? 1L : 0L);
        return options.outcome == CURLE_OK ? CLIENT(curl_easy_perform)(handle.get()) : options.outcome;
    };
    const std::string from = connection_.parts.option("from");
    CURLcode code = CURLE_OK;
    if (exchange.unsent.empty()) {  // A test must stop before DATA, so each command is its own transfer in one session.
        std::vector<std::string> commands{concat("MAIL FROM:<", from, '>')};
        for (const std::string& address : exchange.to)
            commands.push_back(concat("RCPT TO:<", address, '>'));
        commands.emplace_back("RSET");
        options.set(CURLOPT_NOBODY, 1L);
        for (std::size_t at = 0; at < commands.size() && code == CURLE_OK; at++) {
            options.set(CURLOPT_CUSTOMREQUEST, percent_encoded(commands[at]).c_str());  // libcurl decodes it
            code = transfer(at + 1 == commands.size());
        }
    } else {
        options.set(CURLOPT_UPLOAD, 1L);
        options.set(CURLOPT_MAIL_FROM, from.c_str());
        options.set(CURLOPT_MAIL_RCPT, to.get());
        options.set(CURLOPT_MAIL_RCPT_ALLLOWFAILS, 1L);  // the spelling before version 8.2, which still works
        code = transfer(true);
    }
    if (code == CURLE_OK) return {};
    TRY(sockets.refusal());
    return exchange.explain(code, printable(detail[0] != '\0' ? detail.data() : CLIENT(curl_easy_strerror)(code)));
}

MailOutcome MailSender::send(const Mail& mail, const std::vector<std::string>& to) {
    Exchange exchange{*this, to, mail_text(connection_.parts, mail)};
    MailOutcome outcome{perform(exchange)};
    outcome.refusal = exchange.refusal;
    std::vector<std::string> refusals;
    std::size_t permanent = 0;
    for (const Exchange::Reply& answer : exchange.answers) {
        if (answer.code / 100 != 2) refusals.push_back(exchange.shown(answer));
        if (answer.code / 100 == 2 && outcome.status) outcome.reached.push_back(answer.to);
        if (answer.code >= 500) ++permanent;
    }
    if (permanent > 0 && permanent + outcome.reached.size() == to.size()) outcome.refusal = MailRefusal::recipients;
    if (outcome.status && !refusals.empty()) {
        outcome.status = make_error(Errc::io, connection_.address(), " took the mail for ", outcome.reached.size(),
                                    " of ", to.size(), " recipients, and answered ",
                                    cut_utf8(join_with(refusals, "; "), 3 * reply_bytes_max));
    }
    return outcome;
}

Result<std::string> MailSender::check() {
    Exchange exchange{*this, mail_recipients(connection_.parts)};
    const Status tried = perform(exchange);
    const std::string login =
        concat("the server answers ", exchange.has_logged_in ? "and accepts the login" : "without a login");
    if (tried) return login + ", and it accepts the sender and the recipients; TEST ALERT sends a mail";
    // A server with greylisting defers each first attempt.
    if (exchange.command != Exchange::Command::recipient || exchange.last.code / 100 != 4) return tried.error();
    return concat(login, ", but it defers mail for now: ", exchange.shown(exchange.last));
}

void MailSender::cancel() {
    is_cancelled_ = true;
    tokens_.cancel();
}

Result<std::string> test_mail(const Connection& connection) {
    return MailSender(connection).check();
}

}  // namespace weir::connection
