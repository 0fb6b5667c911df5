// The bodies of the messages that a webhook or a mail server gets. No I/O.
#pragma once

#include "alert/detail/model.h"
#include "connection/connection.h"
#include "connection/mail.h"

#include <cstddef>
#include <cstdint>
#include <string>

namespace weir::alert {

// When and where a change is noticed.
struct Moment {
    std::int64_t now_ms = 0;
    std::string node, label;
};

Message firing_message(const std::string& alert, const Instance& instance, const Moment& moment,
                       const Wording& wording);
Message resolved_message(const State& state, const Instance& instance, const Moment& moment);
// Lists what has changed since the last one. It resolves the summary if `firing`, the number of its groups, is 0 and
// the webhook knows the summary.
Message summary_message(const std::string& alert, const Summary& summary, std::size_t firing, const Moment& moment,
                        const Wording& wording);
Message test_message(const Moment& moment);

// Adds `short_text`, and the address of the alert's screen unless `public_url` is empty. The log has neither, which
// keeps it small.
Message as_sent(Message message, const std::string& label, const std::string& public_url);

// What `webhook` gets. Its template is applied only now, because the log must not have its token.
std::string body_for(const connection::Connection& webhook, const Message& message);
connection::Mail mail_for(const Message& message, const std::string& label);

}  // namespace weir::alert
