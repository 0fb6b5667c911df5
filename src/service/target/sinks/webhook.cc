// Webhooks: a POST of a JSON array for each batch, or of each row by itself. The runner repeats a stream's batch with
// the same id and rows.
#include "connection/webhook.h"

#include "os/clock.h"
#include "target/sinks/sinks.h"

#include <utility>

namespace weir::target {
namespace {

class WebhookTarget final : public Target {
  public:
    explicit WebhookTarget(const Sink& sink) : sink_(sink), sender_(sink.connection, sink.on_retry) {}

    Status write(const Batch& batch) override {
        if (batch.rows.empty()) return {};
        const bool is_keyed = sink_.relation.kind == Relation::Kind::keyed;
        connection::WebhookMessage message{batch.id, "["};
        for (const Row& row : batch.rows) {
            if (is_keyed) message.body.append("{\"key\":").append(row.key.value_or("")).append(",\"row\":");
            message.body.append(row.is_deleted ? "null" : row.json).append(is_keyed ? "}," : ",");
        }
        message.body.back() = ']';
        if (!sink_.connection.batches) message.body = message.body.substr(1, message.body.size() - 2);
        if (is_keyed) message.headers = {{"weir-index", batch.index}, {"weir-pass", batch.pass}};
        Status sent = send(std::move(message));
        if (sent || sent.error().code != Errc::invalid_argument || !sink_.connection.batches) return sent;
        // A receiver may answer so to everything, for example to a wrong signature. The rows are at fault only if an
        // empty batch is accepted.
        const Status probed = send({batch.id + "-probe", "[]"});
        if (probed) return sent;
        if (probed.error().code == Errc::overloaded) return probed.error();
        if (probed.error().code != Errc::invalid_argument) return Error{Errc::io, probed.error().detail};
        return make_error(Errc::forbidden, sent.error().detail, "; it also refuses an empty batch");
    }

    // Only the receiver knows which rows it has.
    Status sweep(const std::string& pass, std::int64_t kept_before_ms) override {
        connection::WebhookMessage message{concat(sink_.epoch, '-', pass, "-end"), "[]"};
        message.headers = {{"weir-pass", pass}, {"weir-pass-complete", "true"}};
        if (kept_before_ms != INT64_MIN) message.headers["weir-kept-before"] = std::to_string(kept_before_ms);
        const Status sent = send(std::move(message));
        const bool is_refused =
            !sent && (sent.error().code == Errc::invalid_argument || sent.error().code == Errc::too_large);
        return is_refused ? Status() : sent;  // a receiver that takes no empty batch does not sweep
    }

  private:
    Status send(connection::WebhookMessage message) {
        message.headers["weir-sink"] = sink_.name;
        return sender_.send(message);
    }

    const Sink& sink_;
    connection::WebhookSender sender_;
};

}  // namespace

std::unique_ptr<Target> webhook_target(const Sink& sink) {
    return std::make_unique<WebhookTarget>(sink);
}

Result<std::string> test_webhook(const connection::Connection& connection) {
    const std::string id = concat("test-", os::random_u64());
    const Status sent = connection::WebhookSender(connection).send({id, "[]"});
    if (!sent && sent.error().code == Errc::invalid_argument && !connection.batches)
        return "the receiver answers, but takes no empty batch (" + sent.error().detail + ')';
    TRY(Status(sent));
    return std::string("the receiver accepted an empty batch");
}

}  // namespace weir::target
