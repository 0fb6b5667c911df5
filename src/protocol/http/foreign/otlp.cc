// OTLP/HTTP: POST /v1/logs, /v1/traces and /v1/metrics. A response has the encoding of its request.
#include "dialect/otlp.h"

#include "base/ascii.h"
#include "base/json_text.h"
#include "base/protobuf.h"
#include "http/detail/media_type.h"
#include "http/foreign/request.h"

#include <algorithm>
#include <array>

namespace weir::http {
namespace {

constexpr std::string_view protobuf_type = "application/x-protobuf";

struct OtlpSignal {
    dialect::Signal signal;
    std::string_view path, stream, rejected_member;
};
constexpr std::array<OtlpSignal, 3> otlp_signals{{
    {dialect::Signal::logs, "/v1/logs", "otel_logs", "rejectedLogRecords"},
    {dialect::Signal::traces, "/v1/traces", "otel_traces", "rejectedSpans"},
    {dialect::Signal::metrics, "/v1/metrics", "otel_metrics", "rejectedDataPoints"},
}};

// google.rpc.Code
std::int64_t rpc_code_of(int status) {
    if (status == 401) return 16;
    if (status == 403) return 7;
    if (status == 404) return 5;
    if (status == 413 || status == 429) return 8;
    return status == 503 ? 14 : 3;
}

// The fields of both google.rpc.Status and a partial success.
void write_number_and_text(std::uint64_t number, std::string_view text, protobuf::Writer& out) {
    std::string valid;
    append_utf8(valid, text);
    out.varint(1, number);
    out.bytes(2, valid);
}

class OtlpRequest final : public ForeignRequest {
  public:
    explicit OtlpRequest(const RequestHead& head)
        : signal_(*std::ranges::find_if(otlp_signals,
                                        [&](const OtlpSignal& one) { return head.target.starts_with(one.path); })),
          is_json_(is_json_type(media_type_of(head.content_type).name)) {}

    Answer answer(const intake::Receipt& last) const override {
        const replica::IngestOutcome& outcome = last.outcome;
        if (!outcome.status) return refusal(problem_of(outcome.status.error()));
        if (outcome.rejected == 0) return is_json_ ? Answer{.body = "{}"} : Answer{.content_type = protobuf_type};
        if (outcome.accepted + outcome.duplicates == 0) return refusal({.detail = rejected_text(outcome)});
        if (is_json_) {
            const std::string counts = json_object({{signal_.rejected_member, std::to_string(outcome.rejected)},
                                                    {"errorMessage", rejected_text(outcome)}});
            return {.body = json_object({{"partialSuccess", RawJson{counts}}})};
        }
        Answer out{.content_type = protobuf_type};
        protobuf::Writer response(out.body);
        const std::size_t partial_success = response.open(1);
        write_number_and_text(outcome.rejected, rejected_text(outcome), response);
        response.close(partial_success);
        return out;
    }

  private:
    std::optional<Problem> make_plan(const RequestHead& head, const SenderAccess& access, intake::Plan& plan) override {
        const std::string_view type = media_type_of(head.content_type).name;
        if (!is_json_ && !same_text(type, protobuf_type) && !same_text(type, "application/protobuf"))
            return Problem{.status = 415, .detail = "Content-Type must be application/x-protobuf or application/json"};
        plan.stream = head.stream.empty() ? signal_.stream : head.stream;
        if (const Status allowed = check_destination(access.keys, access.caller, plan.stream); !allowed)
            return problem_of(allowed.error());
        const auto encoding = is_json_ ? dialect::OtlpEncoding::json : dialect::OtlpEncoding::protobuf;
        plan.translate = [signal = signal_.signal, encoding](std::string_view body, std::size_t bytes_max) {
            return dialect::read_otlp(body, signal, encoding, bytes_max);
        };
        return std::nullopt;
    }

    void describe(const Problem& problem, Answer& out) const override {
        if (is_json_) {
            out.body = json_object({{"code", rpc_code_of(problem.status)}, {"message", problem.detail}});
            return;
        }
        out.content_type = protobuf_type;
        protobuf::Writer status(out.body);
        write_number_and_text(static_cast<std::uint64_t>(rpc_code_of(problem.status)), problem.detail, status);
    }

    const OtlpSignal& signal_;
    const bool is_json_;
};

}  // namespace

std::unique_ptr<ForeignRequest> otlp_request(const RequestHead& head) {
    return std::make_unique<OtlpRequest>(head);
}

}  // namespace weir::http
