// Work that blocks: the query of a user's alert, and the delivery of a message. A Job gives it a thread of its own.
#pragma once

#include "alert/alerts.h"
#include "alert/detail/messages.h"
#include "alert/detail/model.h"
#include "base/result.h"
#include "base/warning.h"
#include "connection/webhook.h"
#include "os/bell.h"
#include "os/thread.h"

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

namespace weir::alert {

// Rings `bell` when it is done. The destructor waits for that.
template <class T>
class Job {
  public:
    Job(const char* thread_name, os::Bell& bell, std::function<T()> work)
        : thread_(os::start_thread(thread_name, [this, &bell, run = std::move(work)] {
              result_ = run();
              is_done_ = true;
              bell.ring();
          })) {}

    const T* result() const { return is_done_ ? &result_ : nullptr; }

  private:
    T result_;
    std::atomic<bool> is_done_{false};
    std::jthread thread_;
};

struct QueryOutcome {
    Findings findings = {};     // one if the query returns rows or fails; with EACH, one for each group
    bool is_current = true;     // the health of what it reads
    std::string warnings = {};  // about its text, one a line
};

// These run the query with the scope of the key that made the alert.
QueryOutcome check_query(const Parts& parts, const Definition& definition, const std::atomic<bool>& is_stopping);
// Errors: those of the query, with positions in its CREATE statement.
Status compile_query(const Parts& parts, const Definition& definition);
// Returns a warning if the query has groups and the alert has no EACH. Errors: invalid_argument (a column of EACH is
// not in the result).
Result<Warnings> validate_groups(const Parts& parts, const Definition& definition);

// One attempt to send a message. The destructor cancels it.
class Delivery {
  public:
    Delivery(const connection::Connection& webhook, const Message& message, os::Bell& bell)
        : sender_(webhook), job_("weir-alert-post", bell, [this, id = message.id, body = body_for(webhook, message)] {
              return sender_.send({id, body});
          }) {}

    ~Delivery() {
        // More than once, because a cancel just before the request goes out does not stop it.
        for (; result() == nullptr; os::Bell().wait_for(std::chrono::milliseconds(5)))
            sender_.cancel();
    }

    const Status* result() const { return job_.result(); }
    // These two need a result. The receiver will never accept a message that it has refused.
    bool is_refused() const { return sender_.status() == 413 || sender_.status() == 422; }
    std::int64_t retry_after_ms() const { return sender_.retry_after_ms(); }

  private:
    connection::WebhookSender sender_;
    Job<Status> job_;
};

// Errors: not_found, invalid_argument.
inline Result<connection::Connection> find_webhook(const connection::Connections& connections,
                                                   const std::string& name) {
    connection::Connection found = TRY(connections.named(name));
    if (found.kind == connection::Kind::webhook) return found;
    return make_error(Errc::invalid_argument, "alerts go to a webhook, but the connection ", name, " is ",
                      connection::kind_name(found.kind));
}

}  // namespace weir::alert
