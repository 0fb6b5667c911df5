#include "http/detail/ingest_answer.h"

#include "base/json_text.h"
#include "base/limits.h"
#include "base/number_text.h"
#include "base/wire.h"
#include "http/detail/ingest_plan.h"
#include "http/server.h"

#include <algorithm>
#include <utility>

namespace weir::http {
namespace {

constexpr std::uint8_t kept_answer_version = 1;

Answer unknown_outcome(std::string detail) {
    detail += detail.empty() ? "" : "; ";
    detail += "some or all events may be stored; send them again if DEDUP or an Idempotency-Key covers them";
    return refused({Errc::timed_out, std::move(detail)});
}

// The answer to what was taken: everything that is not an error.
Answer answer_to(std::string_view stream, const replica::IngestOutcome& outcome,
                 const std::vector<intake::Warning>& warnings = {}) {
    Answer answer;
    const bool kept_any = outcome.accepted > 0 || outcome.duplicates > 0;
    answer.status = kept_any || outcome.rejected == 0 ? 200 : 400;
    append_ingest_answer(answer.body, stream, outcome, warnings);
    return answer;
}

// What would become of each event, as far as a dry run's answer lists them.
void append_verdicts(std::string& out, const replica::IngestOutcome& outcome) {
    using Kind = replica::Verdict::Kind;
    out += ",\"dry_run\":true,\"verdicts\":[";
    for (const replica::Verdict& v : outcome.verdicts) {
        append_comma(out);
        out += '{';
        append_member(out, "index", v.index);
        append_member(out, "outcome",
                      v.kind == Kind::accepted    ? "accepted"
                      : v.kind == Kind::duplicate ? "duplicate"
                                                  : "rejected");
        if (v.kind == Kind::rejected) {
            append_member(out, "reason", record::reject_name(v.reason));
            append_member(out, "message", v.message);
        } else if (v.kind == Kind::duplicate) {
            out += ",\"of\":{";
            if (v.of_log) {
                append_member(out, "partition", v.of.partition);
                append_member(out, "offset", v.of.offset);
            } else {
                append_member(out, "index", v.of_index);
            }
            out += '}';
        }
        out += '}';
    }
    out += ']';
    if (outcome.verdicts.size() < std::size_t{outcome.accepted} + outcome.duplicates + outcome.rejected)
        out += ",\"verdicts_truncated\":true";
}

// A key that may only send cannot ask for the stream, but needs its columns to make events of a table.
void add_table_columns(std::string& out, const record::Schema& schema) {
    out.resize(out.rfind('}'));
    out += ",\"columns\":[";
    for (std::size_t c = 0; c < schema.columns.size() && !schema.lenient; ++c) {
        append_comma(out);
        out += '{';
        append_member(out, "name", schema.columns[c].name);
        append_member(out, "type", record::type_name(schema.columns[c].type));
        append_member(out, "path", schema.columns[c].path_text);
        out += '}';
    }
    out += "]}\n";
}

Answer key_in_use() {
    Problem p;
    p.status = 409;
    p.code = "idempotency_key_in_use";
    p.detail = "a request with this Idempotency-Key is still in progress; send it again later to get its response";
    p.retry_after_s = retry_after_s(1);
    p.retryable = true;
    return answer_of(p);
}

}  // namespace

Answer ingest_answer(const intake::Receipt& receipt) {
    const replica::IngestOutcome& outcome = receipt.outcome;
    if (outcome.in_progress) return key_in_use();
    if (outcome.status) {
        Answer answer = answer_to(receipt.plan.stream, outcome, receipt.warnings);
        if (receipt.table_stream) add_table_columns(answer.body, receipt.table_stream->schema);
        return answer;
    }
    const Error& error = outcome.status.error();
    if (error.code == Errc::timed_out) return unknown_outcome(error.detail);
    if (receipt.plan.needs_serializer)
        return answer_of({.status = 415, .code = "unsupported_media_type", .detail = error.detail});
    if (error.code == Errc::unsupported && !receipt.plan.shape)
        return answer_of(unsupported_type(receipt.plan.content_type));
    return refused(error);
}

std::string kept_answer(std::string_view stream, const record::Fingerprint& body,
                        const replica::IngestOutcome& outcome) {
    return encode_kept_answer(answer_to(stream, outcome, {}), body);
}

std::string encode_kept_answer(const Answer& answer, const record::Fingerprint& body_print) {
    std::string bytes;
    WireWriter out(bytes);
    out.u8(kept_answer_version);
    out.u16(static_cast<std::uint16_t>(answer.status));
    out.u64(body_print.hi);
    out.u64(body_print.lo);
    bytes += answer.body;
    return bytes;
}

Answer replayed_answer(const Result<std::string>& kept, const record::Fingerprint& body_print) {
    Error unreadable{Errc::overloaded,
                     "the stored response for this Idempotency-Key cannot be read now; try again later"};
    if (!kept && kept.error().code == Errc::conflict) return refused(kept.error());  // DELETE has removed it
    if (!kept) {
        unreadable.detail += "; " + kept.error().detail;
        return refused(unreadable);
    }
    WireReader in(kept.value());
    const auto version = in.u8();
    const auto status = in.u16();
    record::Fingerprint print;
    print.hi = in.u64();
    print.lo = in.u64();
    const std::string_view body = in.take(in.left());
    if (!in.ok() || version != kept_answer_version) {
        unreadable.detail += "; it was stored by another version";
        return refused(unreadable);
    }
    if (print != body_print) {
        Problem p;
        p.status = 422;
        p.code = "idempotency_key_reused";
        p.detail =
            "this Idempotency-Key was already used with another body; nothing was stored, use a new key for each "
            "request";
        return answer_of(p);
    }
    Answer answer;
    answer.status = status;
    answer.headers = "Idempotency-Replayed: true\r\n";
    answer.body = body;
    return answer;
}

namespace {

// What the sender should know although the events are stored.
void append_warnings(std::string& out, const replica::IngestOutcome& outcome,
                     const std::vector<intake::Warning>& warnings) {
    const auto warn = [&out](std::uint32_t count, std::string_view code, std::string_view message) {
        if (count == 0) return;
        append_comma(out);
        out += '{';
        append_member(out, "code", code);
        append_member(out, "count", count);
        append_member(out, "message", message);
        out += '}';
    };
    if (outcome.unreadable_times == 0 && outcome.future_times == 0 && warnings.empty()) return;
    out += ",\"warnings\":[";
    for (const intake::Warning& warning : warnings) {
        append_comma(out);
        out += '{';
        append_member(out, "code", warning.code);
        if (warning.count > 0) append_member(out, "count", warning.count);
        append_member(out, "message", warning.message);
        out += '}';
    }
    warn(outcome.unreadable_times, "unreadable_time",
         "the timestamp of these events cannot be read, so their time of arrival is used; declare the stream, with "
         "FORMAT on its TIMESTAMP column");
    warn(outcome.future_times, "future_time",
         "the timestamp of these events is in the future, so their time of arrival is used; a local time needs an "
         "offset, or a declared stream with ZONE on its TIMESTAMP column");
    out += ']';
}

}  // namespace

void append_ingest_answer(std::string& out, std::string_view stream, const replica::IngestOutcome& outcome,
                          const std::vector<intake::Warning>& warnings) {
    out += '{';
    append_member(out, "stream", stream);
    append_member(out, "accepted", outcome.accepted);
    append_member(out, "duplicates", outcome.duplicates);
    append_member(out, "rejected", outcome.rejected);
    out += ",\"errors\":[";
    const std::size_t errors = std::min(outcome.errors.size(), limits::answer_list_max);
    for (std::size_t i = 0; i < errors; ++i) {
        const replica::IngestError& e = outcome.errors[i];
        append_comma(out);
        out += '{';
        append_member(out, "index", e.index);
        append_member(out, "code", record::reject_name(e.reason));
        append_member(out, "message", e.message);
        out += '}';
    }
    out += ']';
    if (outcome.errors_truncated || errors < outcome.errors.size()) out += ",\"errors_truncated\":true";
    out += ",\"duplicate_of\":[";
    const std::size_t duplicates = std::min(outcome.duplicate_of.size(), limits::answer_list_max);
    for (std::size_t i = 0; i < duplicates; ++i) {
        const replica::DuplicateOf& d = outcome.duplicate_of[i];
        append_comma(out);
        out += '{';
        append_member(out, "index", d.index);
        append_member(out, "partition", d.partition);
        append_member(out, "offset", d.offset);
        out += '}';
    }
    out += ']';
    if (outcome.duplicate_of_truncated || duplicates < outcome.duplicate_of.size())
        out += ",\"duplicate_of_truncated\":true";
    out += ",\"partitions\":[";
    for (const replica::PartitionRange& p : outcome.partitions) {
        append_comma(out);
        out += '{';
        append_member(out, "partition", p.partition);
        append_member(out, "base_offset", p.base_offset);
        append_member(out, "count", p.count);
        out += '}';
    }
    out += ']';
    append_warnings(out, outcome, warnings);
    if (outcome.dry_run) append_verdicts(out, outcome);
    out += ",\"applied_index\":\"";
    append_integer(out, outcome.shard.value);
    out += ':';
    out += std::to_string(outcome.applied_index.value);
    out += "\"}\n";
}

}  // namespace weir::http
