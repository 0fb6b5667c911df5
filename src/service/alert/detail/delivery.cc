#include "alert/detail/delivery.h"

#include "alert/detail/messages.h"

#include <chrono>
#include <functional>
#include <utility>
#include <vector>

namespace weir::alert {
namespace {

// Mail servers lock an account after a few wrong passwords in a short time.
constexpr std::int64_t refused_login_pause_ms = 300'000;

}  // namespace

Delivery::Delivery(connection::Connection to, const Message& message, const Reloadable& settings,
                   const Reached& earlier, os::Bell& bell)
    : to_(std::move(to)) {
    const Message sent = as_sent(message, settings.label, settings.public_url);
    std::function<DeliveryOutcome()> work;
    if (to_.kind == connection::Kind::smtp) {
        mailer_.emplace(to_);
        work = [this, mail = mail_for(sent, settings.label),
                reached = earlier.message_id == sent.id ? earlier : Reached()] {
            return send_mail(mail, reached.recipients);
        };
    } else {
        webhook_.emplace(to_);
        work = [this, sent] { return post(sent); };
    }
    job_.emplace("weir-alert-post", bell, std::move(work));
}

Delivery::~Delivery() {
    // More than once, because a cancel just before a request goes out does not stop it.
    for (; result() == nullptr; os::Bell().wait_for(std::chrono::milliseconds(5))) {
        if (webhook_) webhook_->cancel();
        if (mailer_) mailer_->cancel();
    }
}

DeliveryOutcome Delivery::post(const Message& message) {
    Status status = webhook_->send({message.id, body_for(to_, message)});
    return {std::move(status), webhook_->status() == 413 || webhook_->status() == 422, webhook_->retry_after_ms()};
}

DeliveryOutcome Delivery::send_mail(const adapters::Mail& mail, std::set<std::string> reached) {
    std::vector<std::string> left = connection::mail_recipients(to_.parts);
    std::erase_if(left, [&reached](const std::string& address) { return reached.contains(address); });
    if (left.empty()) return {};  // a reload has removed the others
    const adapters::MailOutcome sent = mailer_->send(mail, left);
    reached.insert(sent.reached.begin(), sent.reached.end());
    using enum adapters::MailRefusal;
    // A server that takes no recipient at all may only lack the permission to relay, so the message waits for that.
    return {sent.status,
            sent.refusal == content || (sent.refusal == recipients && !reached.empty()),
            sent.refusal == login ? refused_login_pause_ms : 0,
            {mail.id, reached}};
}

}  // namespace weir::alert
