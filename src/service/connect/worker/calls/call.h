// One request of a sink to an HTTP connection: how it is made of events, and what a response means. Pure functions,
// except for make_call() and deliver().
#pragma once

#include "adapters/target.h"
#include "connect/detail/dead_letter.h"
#include "connection/webhook.h"
#include "sql/connector_statements.h"

#include <cstdint>
#include <string>

namespace weir::connect {

struct CallOutcome {
    enum class Kind : std::uint8_t {
        answered,
        refused,      // another attempt would end in the same way
        doubtful,     // refused, by a webhook that also refuses an empty batch
        failed,       // the service could not handle this event
        unavailable,  // it may be unable to handle any
        unreachable,  // it has not seen the request
        throttled,    // it has asked for fewer calls
    } kind = Kind::answered;
    std::string text;  // the answer as JSON, or why there is none
    int status = 0;
    std::int64_t retry_after_ms = 0;
};

// Errors: unsupported (the stream has lost a column), invalid_argument (a value cannot be part of a path).
Result<connection::WebhookMessage> request_for(const sql::CallClauses& call, const adapters::Relation& relation,
                                               const adapters::Row& row);

// Blocks. `timeout_ms` also ends an answer that goes on trickling in.
CallOutcome make_call(connection::WebhookSender& sender, const connection::WebhookMessage& request,
                      std::int64_t timeout_ms);

// The same for a webhook, whose answer is not read.
CallOutcome deliver(connection::WebhookSender& sender, const connection::WebhookMessage& request);

// The event that the stream of answers gets.
std::string answer_event(const DeadLetter& input, const CallOutcome& answer);

}  // namespace weir::connect
