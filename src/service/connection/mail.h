// Plain-text mail (RFC 5322), sent by SMTP through libcurl. The sender and the recipients come only from the
// connection.
//
// Mail needs TLS with a verified certificate, unless the URL's option `tls` asks for less, which a login rules out.
// Only a relay on loopback without a login or a ca_file may lack TLS or have any certificate. Proxy variables are
// ignored.
//
// Owner: one thread, except for cancel().
#pragma once

#include "base/result.h"
#include "connection/connection.h"
#include "connection/oauth.h"

#include <atomic>
#include <cstdint>
#include <string>
#include <vector>

namespace weir::connection {

struct Mail {
    std::string id;  // letters, digits, _ and -; the same for each attempt
    std::int64_t at_ms = 0;
    std::string subject, body;  // UTF-8 from anywhere; the subject is cut at 400 bytes
};

// The headers and the body, in ASCII lines. No text in `mail` can start a line.
std::string mail_text(const Url& url, const Mail& mail);

// The name for EHLO: the URL's `helo`, or else a `host_name` that is fully qualified, or else the sender's domain.
std::string greeting_name(const Url& url, std::string_view host_name);

// What the server has refused permanently.
enum class MailRefusal : std::uint8_t { none, login, recipients, content };

struct MailOutcome {
    Status status = {};  // ok: every recipient has it. Errors: io, with the server's reply and without secrets
    MailRefusal refusal = MailRefusal::none;  // `recipients` means all that are not in `reached`
    std::vector<std::string> reached = {};
};

class MailSender {
  public:
    explicit MailSender(const Connection& connection);  // of Kind::smtp

    // One attempt, which ends after 30 s of silence, or after 2 minutes. Once the server has the whole mail, it gets 10
    // minutes to answer, because an earlier retry could deliver duplicates (RFC 5321, 4.5.3.2.6). A refused recipient
    // does not stop the others.
    MailOutcome send(const Mail& mail, const std::vector<std::string>& to);
    // Logs in and sends MAIL FROM, RCPT TO and RSET, but no mail. Returns a sentence that describes the result. Errors:
    // io.
    Result<std::string> check();
    void cancel();  // takes up to a second; any thread

  private:
    struct Exchange;
    Status perform(Exchange& exchange);

    const Connection connection_;
    AccessTokens tokens_;
    std::atomic<bool> is_cancelled_{false};
};

Result<std::string> test_mail(const Connection& connection);

}  // namespace weir::connection
