// One attempt to send a message, to a webhook or by mail, in a thread of its own.
//
// Each recipient goes through an alert's outbox in order and at its own pace. So one whose mailbox is full misses
// nothing, and does not delay the others.
#pragma once

#include "alert/alerts.h"
#include "alert/detail/job.h"
#include "alert/detail/model.h"
#include "base/result.h"
#include "connection/connection.h"
#include "connection/mail.h"
#include "connection/webhook.h"
#include "os/bell.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace weir::alert {

// Returns the addresses of a mail connection. Any other connection, or a missing one, has one recipient named "".
std::vector<std::string> recipients_of(const connection::Connection* to);
// Returns the place in the outbox of the recipient's next message, or the size of the outbox if it has none.
std::size_t next_message_of(const State& state, const std::string& recipient);
// Removes the messages that none of `recipients` still needs. Returns whether the state has changed.
bool remove_sent_messages(State& state, const std::vector<std::string>& recipients);

struct DeliveryOutcome {
    Status status = {};
    bool refuses_message = false;           // another attempt would fail too
    std::int64_t pause_ms = 0;              // before the connection gets any other message
    std::vector<std::string> reached = {};  // the recipients who have got the message
    bool refuses_others = false;            // the mail server has permanently refused all other recipients
};

class Delivery {
  public:
    // `to` is an alert_receiver(), and `recipients` are some of its recipients_of().
    Delivery(connection::Connection to, std::vector<std::string> recipients, const Message& message,
             const Reloadable& settings, os::Bell& bell);
    ~Delivery();  // cancels it

    const connection::Connection& to() const { return to_; }
    const DeliveryOutcome* result() const { return job_->result(); }

  private:
    DeliveryOutcome post(const Message& message);
    DeliveryOutcome send_mail(const connection::Mail& mail);

    const connection::Connection to_;
    const std::vector<std::string> recipients_;
    std::optional<connection::WebhookSender> webhook_;
    std::optional<connection::MailSender> mailer_;
    std::optional<Job<DeliveryOutcome>> job_;
};

}  // namespace weir::alert
