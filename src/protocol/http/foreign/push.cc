// Prometheus remote write (POST /api/v1/write) and Loki's push (POST /loki/api/v1/push). Both compress Protobuf with
// snappy, and get 204 or an error in plain text. Their senders retry after a 5xx, and drop the request after a 400.
#include "base/ascii.h"
#include "base/json_text.h"
#include "base/limits.h"
#include "dialect/loki.h"
#include "dialect/prometheus.h"
#include "http/detail/ingest_plan.h"
#include "http/detail/media_type.h"
#include "http/foreign/request.h"
#include "intake/plan.h"
#include "record/compress.h"

#include <algorithm>

namespace weir::http {
namespace {

// Half of the usual limit, because the decompressed Protobuf is in memory together with the body and the JSON.
constexpr std::size_t pushed_protobuf_bytes_max = limits::body_bytes_max / 2;

Result<record::Translated> read_snappy(std::string_view body, std::size_t bytes_max, const auto& read) {
    if (body.empty()) return read(body, bytes_max);
    const Result<std::string> request =
        record::inflate(record::Codec::snappy, body, std::min(bytes_max, pushed_protobuf_bytes_max));
    if (request) return read(request.value(), bytes_max);
    if (request.error().code == Errc::too_large)
        return make_error(Errc::too_large, "decompressed, the body is larger than ",
                          pushed_protobuf_bytes_max / limits::mib, " MiB; nothing was stored, send smaller batches");
    return bad_input("with this Content-Type, the body must be Protobuf in snappy's block format; nothing was stored");
}

// A 415 tells a sender to fall back on version 1 and on snappy.
std::optional<Problem> plan_remote_write(const MediaType& type, intake::Plan& plan) {
    const bool is_other_message = std::ranges::any_of(type.parameters, [](const auto& one) {
        return same_text(one.first, "proto") && one.second != "prometheus.WriteRequest";
    });
    if (is_other_message || is_json_type(type.name))
        return unsupported_media("only remote write 1.0 is supported; set protobuf_message to prometheus.WriteRequest");
    if (plan.coding != Coding::identity)
        return unsupported_media("Content-Encoding must be snappy", "Accept-Encoding: snappy\r\n");
    plan.content_type = intake::samples_content_type;
    plan.translate = [](std::string_view body, std::size_t bytes_max) {
        return read_snappy(body, bytes_max, dialect::read_prometheus);
    };
    return std::nullopt;
}

class PushRequest final : public ForeignRequest {
  public:
    explicit PushRequest(RouteId route) : is_loki_(route == RouteId::loki) {}

    Answer answer(const intake::Receipt& last) const override {
        if (!last.outcome.status) return refusal(problem_of(last.outcome.status.error()));
        if (last.outcome.rejected > 0) return refusal({.detail = rejected_text(last.outcome)});
        return {.status = 204, .content_type = {}};
    }

  private:
    bool reads_snappy() const override { return true; }

    std::optional<Problem> make_plan(const RequestHead& head, const SenderAccess& access, intake::Plan& plan) override {
        plan.stream = is_loki_ ? "loki_logs" : "prometheus_metrics";
        if (!head.stream.empty()) plan.stream = head.stream;
        if (const Status allowed = check_destination(access.keys, access.caller, plan.stream); !allowed)
            return problem_of(allowed.error());
        const MediaType type = media_type_of(head.content_type);
        if (!is_loki_) return plan_remote_write(type, plan);
        plan.content_type = intake::log_lines_content_type;
        plan.translate = [is_json = is_json_type(type.name), tenant = std::string(head.tenant)](std::string_view body,
                                                                                                std::size_t bytes_max) {
            if (is_json) return dialect::read_loki_json(body, bytes_max, tenant);
            return read_snappy(body, bytes_max, [&tenant](std::string_view request, std::size_t limit) {
                return dialect::read_loki_protobuf(request, limit, tenant);
            });
        };
        return std::nullopt;
    }

    void describe(const Problem& problem, Answer& out) const override {
        out.content_type = "text/plain; charset=utf-8";
        append_utf8(out.body, problem.detail + '\n');
    }

    const bool is_loki_;
};

}  // namespace

std::unique_ptr<ForeignRequest> push_request(RouteId route) {
    return std::make_unique<PushRequest>(route);
}

}  // namespace weir::http
