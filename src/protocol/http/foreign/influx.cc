// InfluxDB's write API: /api/v2/write, /write, and what senders ask before it (/ping, /health, CREATE DATABASE).
#include "dialect/influx.h"

#include "base/ascii.h"
#include "base/json_text.h"
#include "http/detail/media_type.h"
#include "http/foreign/request.h"

namespace weir::http {
namespace {

constexpr const char* influx_lines = "X-Influxdb-Version: 2.7.0\r\nX-Influxdb-Build: OSS\r\n";
constexpr std::size_t influx_form_bytes_max = 4 * limits::kib;

Answer influx_no_content() {
    return {.status = 204, .content_type = {}, .headers = influx_lines};
}

std::string_view influx_code_of(int status) {
    if (status == 401) return "unauthorized";
    if (status == 403) return "forbidden";
    if (status == 404) return "not found";
    if (status == 413) return "request too large";
    return status == 503 ? "unavailable" : "invalid";
}

class InfluxRequest final : public ForeignRequest {
  public:
    Answer handshake(std::string_view body) const override {
        if (path_ == "/ping") return influx_no_content();
        if (path_ == "/health")
            return {.headers = influx_lines, .body = R"({"name":"weirhouse","status":"pass","checks":[]})"};
        const auto form = parse_query(body.substr(0, influx_form_bytes_max));
        const std::string_view statement = (form ? parameter(form.value(), "q") : std::nullopt).value_or(statement_);
        // The first point creates the stream.
        if (starts_with_text(trimmed(statement), "CREATE DATABASE "))
            return {.headers = influx_lines, .body = R"({"results":[{"statement_id":0}]})"};
        return refusal({.detail = "InfluxQL is not supported; send SQL to /v1/sql"});
    }

    Answer answer(const intake::Receipt& last) const override {
        if (!last.outcome.status) return refusal(problem_of(last.outcome.status.error()));
        if (last.outcome.rejected == 0) return influx_no_content();
        // These words tell Telegraf not to send the batch again.
        return refusal({.detail = "partial write: " + rejected_text(last.outcome)});
    }

  private:
    std::optional<Problem> make_plan(const RequestHead& head, const SenderAccess& access, intake::Plan& plan) override {
        const auto query = parse_query(query_of(head.target));
        if (!query) return problem_of(query.error());
        const auto value_of = [&query](std::string_view name) { return parameter(query.value(), name).value_or(""); };
        path_ = head.path();
        statement_ = value_of("q");
        if (!path_.ends_with("/write")) return std::nullopt;
        const std::string_view bucket = value_of(path_ == "/write" ? "db" : "bucket");
        plan.stream = bucket.empty() ? "influx" : bucket.substr(0, bucket.find('/'));  // without a retention policy
        if (const Status allowed = check_destination(access.keys, access.caller, plan.stream); !allowed)
            return problem_of(allowed.error());
        const auto unit_ns = dialect::influx_unit_ns(value_of("precision"));
        if (!unit_ns) return Problem{.detail = "precision must be ns, us, ms, s, m or h"};
        plan.translate = [unit = *unit_ns, now_ms = access.now_ms](std::string_view body, std::size_t bytes_max) {
            return dialect::read_influx(body, unit, now_ms, bytes_max);
        };
        return std::nullopt;
    }

    // Version 2 reads code and message, version 1 reads error.
    void describe(const Problem& problem, Answer& out) const override {
        out.headers += influx_lines;
        out.body = json_object(
            {{"code", influx_code_of(problem.status)}, {"message", problem.detail}, {"error", problem.detail}});
    }

    std::string path_, statement_;
};

}  // namespace

std::unique_ptr<ForeignRequest> influx_request() {
    return std::make_unique<InfluxRequest>();
}

}  // namespace weir::http
