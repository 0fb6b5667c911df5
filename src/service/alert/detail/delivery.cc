#include "alert/detail/delivery.h"

#include "alert/detail/messages.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <utility>

namespace weir::alert {
namespace {

// Mail servers lock an account after a few wrong passwords in a short time.
constexpr std::int64_t refused_login_pause_ms = 300'000;

}  // namespace

std::vector<std::string> recipients_of(const connection::Connection* to) {
    if (to == nullptr || to->kind != connection::Kind::smtp) return {""};
    return connection::mail_recipients(to->parts);
}

std::size_t next_message_of(const State& state, const std::string& recipient) {
    const auto last = state.last_sent.find(recipient);
    if (last == state.last_sent.end()) return 0;
    const auto sent = std::ranges::find(state.outbox, last->second, &Message::id);
    return sent == state.outbox.end() ? 0 : static_cast<std::size_t>(sent - state.outbox.begin()) + 1;
}

bool remove_sent_messages(State& state, const std::vector<std::string>& recipients) {
    std::size_t count = state.outbox.size();
    for (const std::string& recipient : recipients)
        count = std::min(count, next_message_of(state, recipient));
    state.outbox.erase(state.outbox.begin(), state.outbox.begin() + static_cast<std::ptrdiff_t>(count));
    const auto is_removed = [&state](const auto& last) {
        return std::ranges::count(state.outbox, last.second, &Message::id) == 0;
    };
    return std::erase_if(state.last_sent, is_removed) > 0;
}

Delivery::Delivery(connection::Connection to, std::vector<std::string> recipients, const Message& message,
                   const Reloadable& settings, os::Bell& bell)
    : to_(std::move(to)), recipients_(std::move(recipients)) {
    const Message sent = as_sent(message, settings.label, settings.public_url);
    std::function<DeliveryOutcome()> work;
    if (to_.kind == connection::Kind::smtp) {
        mailer_.emplace(to_);
        work = [this, mail = mail_for(sent, settings.label)] { return send_mail(mail); };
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
    const Status status = webhook_->send({message.id, body_for(to_, message)});
    return {status, webhook_->status() == 413 || webhook_->status() == 422, webhook_->retry_after_ms(),
            status ? recipients_ : std::vector<std::string>()};
}

DeliveryOutcome Delivery::send_mail(const connection::Mail& mail) {
    using enum connection::MailRefusal;
    const connection::MailOutcome sent = mailer_->send(mail, recipients_);
    return {sent.status, sent.refusal == content, sent.refusal == login ? refused_login_pause_ms : 0, sent.reached,
            sent.refusal == recipients};
}

}  // namespace weir::alert
