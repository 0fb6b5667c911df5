#include "http/detail/ingest.h"

#include "base/check.h"
#include "base/limits.h"
#include "base/wire.h"
#include "http/detail/decode_thread.h"
#include "http/detail/json_text.h"
#include "record/csv.h"
#include "replica/dry_run.h"
#include "sql/statement.h"
#include "store/expression.h"

#include <algorithm>
#include <array>
#include <utility>

namespace weir::http {
namespace {

constexpr std::uint8_t kept_answer_version = 1;
constexpr std::size_t asleep_bytes_max = 16 * limits::kib;  // the shard has work for a while: it may begin
constexpr std::size_t checks_max = 1024;                    // compiled CHECKs kept; above: all are compiled again

Answer unknown_outcome(std::string detail) {
    detail += detail.empty() ? "" : "; ";
    detail += "part or all of it may be stored: send it again where DEDUP or an Idempotency-Key covers it";
    return refused({Errc::timed_out, std::move(detail)});
}

// The answer to what was taken: everything that is not an error.
Answer answer_to(std::string_view stream, const replica::IngestOutcome& outcome,
                 const std::vector<IngestWarning>& warnings = {}) {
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

Answer key_in_use() {
    Problem p;
    p.status = 409;
    p.code = "idempotency_key_in_use";
    p.detail = "a request with this Idempotency-Key is under way; ask again for its answer";
    p.retry_after_s = retry_after_s(1);
    p.retryable = true;
    return answer_of(p);
}

// Rows of a table as the lines of an NDJSON body: the header is the first, so that a line's `index` is the row's
// number.
class Lines : public record::CsvSink {
  public:
    explicit Lines(std::size_t bytes_max) : bytes_max_(bytes_max) {}
    Status take(const record::CsvRow& row) override {
        if (!row.fault.empty() && row.json.empty())
            return Error{Errc::too_large, "line " + std::to_string(row.line) + ": " + std::string(row.fault)};
        if (text_.size() + row.json.size() >= bytes_max_)
            return Error{Errc::too_large, "as JSON, the table is larger than " +
                                              std::to_string(bytes_max_ / limits::mib) + " MiB; split it"};
        text_ += row.json;
        text_ += '\n';
        return {};
    }
    std::string text() && {
        text_.reserve(text_.size() + record::JsonDecoder::padding_bytes);
        return std::move(text_);
    }

  private:
    std::size_t bytes_max_;
    std::string text_;
};

// The same text for every request that changes nothing.
Answer zeros(const IngestPlan& plan, shard::Port& shard) {
    replica::IngestOutcome nothing;
    nothing.dry_run = plan.dry_run;
    nothing.shard = shard.id();
    nothing.applied_index = shard.visible();
    Answer a;
    append_ingest_answer(a.body, plan.stream, nothing);
    return a;
}

}  // namespace

IngestDoor::IngestDoor(const ServerOptions& options, ServerParts parts, std::shared_ptr<Mailbox> mailbox,
                       std::size_t here_bytes_max, void (*pause)())
    : options_(options),
      parts_(parts),
      mailbox_(std::move(mailbox)),
      here_bytes_max_(here_bytes_max),
      decoder_(pause),
      bytes_(parts.metrics.counter("weir_ingest_bytes_total", "Bytes of events received, before decompression.")) {}

IngestStep IngestDoor::begin(IngestOperation& op, Answer& answer) {
    if (!std::exchange(op.counted, true) && !op.plan.dry_run) bytes_.add(static_cast<double>(op.body.size()));
    op.held_bytes = op.body.capacity();  // also while it waits for its turn
    if (op.body.size() > here_bytes_max_) return IngestStep::wants_thread;
    if (op.plan.coding != Coding::identity && !op.body.empty()) {
        // What a compressed body says about its size is not to be trusted: try, and begin again elsewhere.
        const std::size_t bytes_max = std::min(here_bytes_max_, limits::body_bytes_max);
        auto plain = inflated(op.body, op.plan.coding, bytes_max);
        if (!plain) {
            if (plain.error().code == Errc::too_large && bytes_max < limits::body_bytes_max)
                return IngestStep::wants_thread;
            answer = refused(plain.error());
            return IngestStep::answered;
        }
        op.body = std::move(plain).value();
        op.plan.coding = Coding::identity;
        if (op.is_large && op.body.size() > batch_bytes_max) {
            op.held_bytes = op.body.capacity();
            return IngestStep::wants_thread;  // once there is room for what it becomes
        }
    }
    if (!op.plan.cloud_front.empty()) {
        make_event(op);
    } else if (op.plan.shape) {
        op.shape = *op.plan.shape;
    } else if (looks_like_json(op.body)) {
        op.shape = record::BodyShape::json;
    } else if (!op.body.empty()) {
        answer = answer_of(unsupported_type(op.plan.content_type));
        return IngestStep::answered;
    }
    op.held_bytes = op.body.capacity();
    return find_stream(op, answer);
}

// A CloudEvent in the binary mode: from here on its body is the whole event.
void IngestDoor::make_event(IngestOperation& op) {
    op.shape = record::BodyShape::cloudevents;
    const CloudDataKind said = cloud_data_of(op.plan.content_type);
    const bool json = said.kind ? *said.kind == CloudData::json : looks_like_json(op.body);
    const CloudData kind = json ? CloudData::json : said.kind.value_or(said.otherwise);
    // curl's form type in front of JSON is no statement of the sender's.
    const std::string_view type = json && !said.kind ? std::string_view() : std::string_view(op.plan.content_type);
    CloudEvent made = make_cloud_event(op.plan.cloud_front, trimmed(type), kind, op.body);
    op.refused = made.reason;
    op.refused_message = std::move(made.message);
    if (op.refused == record::Reject::none) op.body = std::move(made.event);
}

IngestStep IngestDoor::find_stream(IngestOperation& op, Answer& answer) {
    const bool names_known = parts_.catalog.home().ready();  // asked before the snapshot: it holds them all then
    const auto snapshot = parts_.catalog.snapshot();
    if (auto stream = snapshot->stream(op.plan.stream)) return with_stream(op, std::move(stream), answer);
    const bool is_view = snapshot->view(op.plan.stream) != nullptr;
    if (!options_.undeclared_streams && !is_view) {
        if (!names_known) {
            answer = refused(parts_.catalog.home().not_ready());
            return IngestStep::answered;
        }
        answer = refused({Errc::not_found, "there is no stream " + op.plan.stream +
                                               "; CREATE STREAM it (this server makes none on the first event)"});
        return IngestStep::answered;
    }
    // Nothing to store makes no stream.
    if (is_empty_body(op.shape, op.body)) {
        answer = zeros(op.plan, parts_.catalog.home());
        return IngestStep::answered;
    }
    op.first = op.plan.is_cloud_event() ? FirstEvent{catalog::Undeclared::cloudevents, {}}
               : op.plan.table          ? look_at_first_row(*op.plan.table, op.body)
                                        : look_at_first_event(op.shape, op.body);
    if (!op.plan.dry_run && !is_view) return IngestStep::wants_stream;
    if (!names_known) {
        answer = refused(parts_.catalog.home().not_ready());
        return IngestStep::answered;
    }
    op.is_unmade = true;
    return with_stream(op, catalog::stream_to_be(*snapshot, op.plan.stream, op.first.kind), answer);
}

IngestStep IngestDoor::with_stream(IngestOperation& op, Result<record::StreamPtr> stream, Answer& answer) {
    if (!stream) {
        answer = refused(stream.error());
        return IngestStep::answered;
    }
    op.stream = std::move(stream).value();
    std::string warning = op.stream->schema.lenient ? no_id_warning(op.stream->name, op.first) : std::string();
    if (!warning.empty()) op.warnings.push_back({"no_event_id", std::move(warning)});
    return decode(op, answer);
}

Result<record::ColumnCheck*> IngestDoor::checks_of(const record::StreamPtr& stream) {
    const auto& columns = stream->schema.columns;
    if (std::none_of(columns.begin(), columns.end(), [](const record::Column& c) { return !c.check_sql.empty(); }))
        return static_cast<record::ColumnCheck*>(nullptr);
    const std::uint64_t id = stream->id.packed();
    const auto known = checks_.find(id);
    if (known != checks_.end() && known->second.stream == stream) return known->second.check.get();
    if (checks_.size() >= checks_max) checks_.clear();
    Checks made{stream, TRY(store::compile_checks(stream->schema, here_bytes_max_ / 16))};
    record::ColumnCheck* check = made.check.get();
    checks_.insert_or_assign(id, std::move(made));
    return check;
}

// The body is a table. Errors: too_large (also: for here), corrupt.
Status IngestDoor::make_lines(IngestOperation& op) const {
    record::TextDecoder decoder(record::marked_encoding(op.body).value_or(*op.plan.table));
    Lines lines(std::min(here_bytes_max_, limits::body_bytes_max));
    record::CsvReader reader({}, record::csv_columns(op.stream->schema), lines);
    constexpr std::size_t piece_bytes = 256 * limits::kib;
    std::string text;
    for (std::size_t at = 0; at < op.body.size(); at += piece_bytes) {
        text.clear();
        TRY(decoder.decode(std::string_view(op.body).substr(at, piece_bytes), text));
        TRY(reader.feed(text));
    }
    text.clear();
    TRY(decoder.finish(text));
    TRY(reader.feed(text));
    TRY(reader.finish());
    for (const std::string& note : reader.notes())
        op.warnings.push_back({"table", note});
    op.body = std::move(lines).text();
    op.held_bytes = op.body.capacity();
    op.plan.table.reset();
    return {};
}

IngestStep IngestDoor::decode(IngestOperation& op, Answer& answer) {
    if (op.body.size() > here_bytes_max_) return IngestStep::wants_thread;
    if (op.plan.table) {
        if (here_bytes_max_ <= loop_body_bytes_max) return IngestStep::wants_thread;
        if (const Status made = make_lines(op); !made) {
            if (made.error().code == Errc::too_large && here_bytes_max_ < limits::body_bytes_max)
                return IngestStep::wants_thread;
            answer = refused({made.error().code == Errc::corrupt ? Errc::invalid_argument : made.error().code,
                              made.error().detail + "; nothing was stored"});
            return IngestStep::answered;
        }
    }
    const record::StreamPtr& stream = op.stream;
    shard::Port& shard = parts_.catalog.shard_of(*stream);
    if (op.body.empty()) {
        answer = zeros(op.plan, shard);
        return IngestStep::answered;
    }
    const auto check = checks_of(stream);
    if (!check) {
        Error error = check.error();
        error.detail = "a CHECK of stream " + stream->name + " does not compile: " + error.detail;
        error.code = Errc::corrupt;  // CREATE STREAM accepted it: not the sender's fault
        answer = refused(error);
        return IngestStep::answered;
    }
    record::EventsPtr events = events_.take();
    if (op.refused != record::Reject::none)
        record::JsonDecoder::refuse(stream->schema, op.body, op.refused, op.refused_message, *events);
    else
        decoder_.decode(stream->schema, op.shape, op.body, latest_clock_ms(shard), shard.fingerprint_key(),
                        check.value(), *events);
    if (events->unchecked) {
        op.has_slow_checks = true;
        return IngestStep::wants_thread;
    }
    if (events->too_many) {  // not the events' fault one by one: a refused request, no dead letter
        const std::string why =
            events->rejected.empty() ? "too many events in one request" : events->rejected[0].message;
        answer = refused({Errc::too_large, why + "; nothing was stored"});
        return IngestStep::answered;
    }
    if (events->lines == 0) {
        answer = zeros(op.plan, shard);
        return IngestStep::answered;
    }
    if (op.shape == record::BodyShape::json && events->raw.empty() && events->rejected.size() == 1 &&
        events->rejected[0].reason == record::Reject::malformed_json) {
        std::string& message = events->rejected[0].message;
        const std::string_view hint = json_hint(op.body);
        message.resize(std::min(message.size(), limits::dead_letter_message_bytes_max - hint.size()));
        message += hint;
    }
    replica::IngestRequest& request = op.request.emplace();
    if (!op.plan.key.empty() && !op.plan.dry_run) request.key = key_of(op, shard);
    if (op.plan.dry_run) request.dry_run = replica::make_dry_run(*events, !stream->schema.dedup_key.empty());
    request.stream = stream;
    request.body = std::move(op.body);
    request.events = std::move(events);
    const std::size_t events_bytes = request.events->memory_bytes();
    op.decoded_bytes = request.body.capacity() + events_bytes;
    // Where the columns stood, the batches will.
    if (events_bytes > replica::carried_bytes_max && !request.dry_run) request.events->drop_columns();
    request.content_type = op.plan.content_type;
    return IngestStep::decoded;
}

// What event times may be ahead of. The append clock follows a wall clock that jumped only when it is sure; senders
// have the right time before.
std::int64_t IngestDoor::latest_clock_ms(const shard::Port& shard) const {
    return std::max(shard.append_clock_ms(), parts_.clock.wall_ms());
}

// The key is one of its stream and principal: nobody reads another's answers by guessing.
std::unique_ptr<replica::RequestKey> IngestDoor::key_of(IngestOperation& op, shard::Port& shard) {
    const record::FingerprintKey hash_key = shard.fingerprint_key();
    op.body_print = record::fingerprint(hash_key, op.body);
    std::string scope;
    WireWriter out(scope);
    out.u64(op.stream->id.packed());
    out.bytes(op.plan.principal);
    out.bytes(op.plan.key);
    auto key = std::make_unique<replica::RequestKey>();
    key->id = record::fingerprint(hash_key, scope);
    key->body = op.body_print;
    key->answer = [stream = op.plan.stream, print = op.body_print](const replica::IngestOutcome& outcome) {
        return kept_answer(stream, print, outcome);
    };
    return key;
}

IngestStep IngestDoor::hand_over(IngestOperation& op, ConnectionId connection, Answer& answer) {
    CHECK(op.request.has_value());
    replica::IngestRequest request = std::move(*op.request);
    op.request.reset();
    shard::Port& shard = parts_.catalog.shard_of(*request.stream);
    if (op.is_unmade) {
        answer = try_out_unmade(op, request, shard);
        return IngestStep::answered;
    }
    request.done = [mailbox = mailbox_, connection](replica::IngestOutcome&& outcome) {
        mailbox->post(IngestDone{connection, std::move(outcome)});
    };
    const std::size_t bytes = request.body.size();
    if (asleep_ != &shard) wake_shard();
    if (shard.take(std::move(request))) {
        asleep_ = &shard;
        asleep_bytes_ += bytes;
        if (asleep_bytes_ >= asleep_bytes_max) wake_shard();
        op.with_shard = true;
        return IngestStep::with_shard;
    }
    answer = refused({Errc::overloaded, "the shard's queue is full; nothing was stored, send it again later"});
    return IngestStep::answered;
}

// There is no stream yet, so the log holds none of its ids.
Answer IngestDoor::try_out_unmade(const IngestOperation& op, const replica::IngestRequest& request,
                                  shard::Port& shard) {
    replica::IngestOutcome outcome;
    outcome.shard = shard.id();
    outcome.applied_index = shard.visible();
    replica::DryRunJudge judge(*request.events, *request.dry_run, outcome);
    judge.judge(0, request.events->raw.size(), {});
    judge.finish();
    return answer_to(op.plan.stream, outcome, op.warnings);
}

void IngestDoor::wake_shard() {
    if (asleep_ != nullptr) asleep_->wake();
    asleep_ = nullptr;
    asleep_bytes_ = 0;
}

Answer IngestDoor::finish(const IngestOperation& op, const replica::IngestOutcome& outcome) {
    if (outcome.in_progress) return key_in_use();
    if (outcome.status) return answer_to(op.plan.stream, outcome, op.warnings);
    const Error& error = outcome.status.error();
    if (error.code == Errc::timed_out) return unknown_outcome(error.detail);
    return refused(error);
}

Answer IngestDoor::unanswered(const IngestOperation& op, bool waits_for_room) {
    if (op.with_shard) return unknown_outcome("the shard did not answer in 30 s");
    return refused({Errc::overloaded,
                    "this server could not begin with the events for stream " + op.plan.stream +
                        " in 30 s; none was stored, " +
                        (waits_for_room ? "send fewer at once: large bodies wait until there is memory for them, of "
                                          "which [limits] memory gives more"
                                        : "send them again later")});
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
    Error unreadable{Errc::overloaded, "the answer under this Idempotency-Key cannot be read now: ask again later"};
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
        unreadable.detail += "; it was kept by another version";
        return refused(unreadable);
    }
    if (print != body_print) {
        Problem p;
        p.status = 422;
        p.code = "idempotency_key_reused";
        p.detail = "this Idempotency-Key belongs to another body; nothing was stored: take a new key for a new request";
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
                     const std::vector<IngestWarning>& warnings) {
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
    for (const IngestWarning& warning : warnings) {
        append_comma(out);
        out += '{';
        append_member(out, "code", warning.code);
        append_member(out, "message", warning.message);
        out += '}';
    }
    warn(outcome.unreadable_times, "unreadable_time",
         "the timestamp of these events cannot be read, so they count as of their arrival: declare the stream, with "
         "FORMAT at its TIMESTAMP column");
    warn(outcome.future_times, "future_time",
         "the timestamp of these events lies in the future, so they count as of their arrival: a local time needs an "
         "offset, or a declared stream with ZONE at its TIMESTAMP column");
    out += ']';
}

}  // namespace

void append_ingest_answer(std::string& out, std::string_view stream, const replica::IngestOutcome& outcome,
                          const std::vector<IngestWarning>& warnings) {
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
