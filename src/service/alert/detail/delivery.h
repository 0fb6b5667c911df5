// One attempt to send a message, to a webhook or by mail, in a thread of its own.
#pragma once

#include "adapters/mail.h"
#include "alert/alerts.h"
#include "alert/detail/job.h"
#include "alert/detail/model.h"
#include "base/result.h"
#include "connection/connection.h"
#include "connection/webhook.h"
#include "os/bell.h"

#include <cstdint>
#include <optional>
#include <set>
#include <string>

namespace weir::alert {

// The recipients who have got a mail, while others have not.
struct Reached {
    std::string message_id;
    std::set<std::string> recipients;
};

struct DeliveryOutcome {
    Status status = {};
    bool is_refused = false;    // another attempt would fail too
    std::int64_t pause_ms = 0;  // before the connection gets any other message
    Reached reached = {};       // in this attempt and in earlier ones
};

class Delivery {
  public:
    // `to` is an alert_receiver(). `earlier` counts only if it is about this message.
    Delivery(connection::Connection to, const Message& message, const Reloadable& settings, const Reached& earlier,
             os::Bell& bell);
    ~Delivery();  // cancels it

    const connection::Connection& to() const { return to_; }
    const DeliveryOutcome* result() const { return job_->result(); }

  private:
    DeliveryOutcome post(const Message& message);
    DeliveryOutcome send_mail(const adapters::Mail& mail, std::set<std::string> reached);

    const connection::Connection to_;
    std::optional<connection::WebhookSender> webhook_;
    std::optional<adapters::MailSender> mailer_;
    std::optional<Job<DeliveryOutcome>> job_;
};

}  // namespace weir::alert
