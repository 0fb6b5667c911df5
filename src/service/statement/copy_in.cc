// A batch is decoded in the shard of its stream. One without rows only looks the stream up.
//
//   call:    the caller | InsertStep::copy or copy_new_keys | the target | the values
//   answer:  the fields of CopiedBatch
#include "statement/copy_in.h"

#include "auth/activity.h"
#include "auth/meter.h"
#include "base/ascii.h"
#include "base/message.h"
#include "base/reason.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "catalog/mirrored_topics.h"
#include "catalog/undo.h"
#include "record/json_syntax.h"
#include "record/rejection_reason.h"
#include "sql/on_conflict.h"
#include "statement/detail/run.h"
#include "statement/known_streams.h"
#include "statement/other_shards.h"
#include "statement/packed_values.h"
#include "statement/reading/placement.h"
#include "statement/writing/new_keys.h"
#include "statement/writing/row_events.h"

#include <algorithm>
#include <utility>

namespace weir::statement {
namespace {

constexpr std::size_t copy_warnings_max = 8;

struct CopiedBatch {
    ObjectId id = {};
    std::string busy = {};    // why the shard has taken nothing; empty: it has
    bool is_refused = false;  // it has a rejected row, so nothing was stored. Version 0.9 stores the other rows
    std::uint32_t stored = 0, duplicates = 0, rejected = 0, first_rejected = 0;
    std::string first_rejection = {};
    std::uint64_t bytes = 0;  // of its events
    std::vector<std::string> warnings = {};
    Reason first_reason = Reason::invalid_value;  // of first_rejection
};

void copy_call_fields(auto& wire, auto& target, auto& values) {
    wire(target.stream, target.columns, target.time_zone, target.id, values);
}

void copied_batch_fields(auto& wire, auto& batch) {
    wire(batch.id, batch.busy, batch.is_refused, batch.stored, batch.duplicates, batch.rejected, batch.first_rejected,
         batch.first_rejection, batch.bytes, batch.warnings, batch.first_reason);
}

std::string copy_text(const CopyTarget& target) {
    return "COPY " + sql::quoted_if_needed(target.stream) + " FROM STDIN";
}

// Says whether the text is a number in JSON, and the column reads it as that number.
bool is_number_for(const record::Column& column, std::string_view text) {
    const bool takes_numbers =
        column.type == record::ColumnType::integer || column.written_type() == record::ColumnType::real;
    return takes_numbers && column.number_format == record::NumberFormat::plain && !text.empty() &&
           (text[0] == '-' || is_digit(text[0])) && is_digit(text.back()) && record::is_json(text);
}

Result<std::string> events_of(const RowEvents& events, std::string_view values) {
    const std::size_t width = events.columns().size();
    std::vector<store::Value> row(width);
    std::vector<query::QueryColumn> types(width);
    std::string lines;
    for (WireReader in(values); !in.at_end();) {
        for (std::size_t i = 0; i < width; ++i) {
            row[i] = unpack_value(in);
            // The digits of a DECIMAL are written without quotes, so consumers of the events get numbers.
            const std::string_view type = is_number_for(*events.columns()[i], row[i].text) ? "DECIMAL" : "";
            if (types[i].type.size() != type.size()) types[i].type = type;
        }
        if (!in.ok() || width == 0) return malformed_call();
        TRY(events.check_nulls(row));
        TRY(events.check_empty_texts(row));
        events.append(lines, types, row);
    }
    return lines;
}

Result<CopiedBatch> copy_here(const Context& context, const auth::Caller& caller, const CopyTarget& target,
                              std::string_view values) {
    if (values.empty()) {  // another node may just have created or altered the stream
        Request request{.text = {}, .committed = context.catalog.home().committed(), .needs_only_definitions = true};
        use_known_stream(context, request, target.stream);
        TRY(wait_for_writes(context, request, request.timeout_ms));
    }
    const record::StreamPtr stream =
        values.empty() ? TRY(writable_stream(context, caller, target.stream))
                       : catalog::within(context.catalog.snapshot(), caller.streams)->stream(target.stream);
    if (!values.empty() && (stream == nullptr || stream->id != target.id)) return lost_its_name(target.stream);
    TRY(catalog::check_not_mirror(context.catalog, *stream));
    std::string lines = TRY(events_of(TRY(RowEvents::make(*stream, target.columns, target.time_zone)), values));
    CopiedBatch batch{.id = stream->id, .bytes = lines.size()};
    if (lines.empty()) return batch;
    TRY(catalog::check_not_appending(*context.catalog.snapshot(), stream->name));
    const Request request{.text = {}};
    EachRow none;
    replica::IngestOutcome outcome =
        target.needs_new_keys && stream->is_table() && !sql::names_deleted_column(target.columns)
            ? insert_new_rows({context, caller, request, none}, stream, lines,
                              "To replace rows, add the option (ON_CONFLICT replace)")
            : context.insert(stream, std::move(lines), {}, false);
    if (!outcome.errors.empty()) {
        batch.is_refused = true;
        batch.rejected = 1;
        batch.first_rejected = outcome.errors[0].index;
        batch.first_rejection = outcome.errors[0].message;
        batch.first_reason =
            record::reason_of_rejection(stream->schema, outcome.errors[0].reason, batch.first_rejection);
        return batch;
    }
    if (!outcome.status && outcome.status.error().code != Errc::overloaded) return outcome.status.error();
    if (!outcome.status) batch.busy = outcome.status.error().detail;
    batch.stored = outcome.accepted;
    batch.duplicates = outcome.duplicates;
    batch.warnings = std::move(outcome.warnings);
    return batch;
}

Result<CopiedBatch> copy_in_shard(const Context& context, ShardId shard, const auth::Caller& caller,
                                  const CopyTarget& target, const std::string& values) {
    if (shard == context.catalog.home().id()) return copy_here(context, caller, target, values);
    std::string call;
    MessageWriter out(call);
    write_caller(out, caller);
    out(target.needs_new_keys ? InsertStep::copy_new_keys : InsertStep::copy);
    copy_call_fields(out, target, values);
    const std::string answer = TRY(ask_to_insert(*context.shards, shard, call));
    MessageReader in(answer);
    CopiedBatch batch;
    copied_batch_fields(in, batch);
    if (!in.ok()) return malformed_call();
    return batch;
}

}  // namespace

Result<std::string> answer_copy(const Context& context, const auth::Caller& caller, InsertStep step,
                                MessageReader& in) {
    CopyTarget target;
    target.needs_new_keys = step == InsertStep::copy_new_keys;
    std::string values;
    copy_call_fields(in, target, values);
    if (!in.is_whole()) return malformed_call();
    const CopiedBatch batch = TRY(copy_here(context, caller, target, values));
    std::string answer;
    MessageWriter out(answer);
    copied_batch_fields(out, batch);
    return answer;
}

CopyIn::CopyIn(const Context& context, const auth::Caller& caller, CopyTarget target)
    : context_(context),
      caller_(caller),
      target_(std::move(target)),
      shard_(context.catalog.home().id()),
      listed_(context.queries.log(), context.clock, asker_of(caller), copy_text(target_),
              context.clock.monotonic_us()) {}

CopyIn::~CopyIn() {
    fail({Errc::cancelled, concat("the session ended after ", people_count_of(done(), "row"))});
}

Status CopyIn::open() {
    TRY(context_.auth.check_changes(caller_, "COPY FROM"));
    TRY(context_.auth.check_role(caller_, auth::Role::writer, "COPY FROM"));
    if (cluster::is_sharded(context_.shards)) {
        sql::Insert insert;
        insert.name = target_.stream;
        const Request request{.text = {}, .arrived_us = context_.clock.monotonic_us()};
        EachRow none;
        shard_ = TRY(place_statement({context_, caller_, request, none}, insert));
    }
    target_.id = TRY(copy_in_shard(context_, shard_, caller_, target_, {})).id;
    return {};
}

Status CopyIn::store(const std::string& values) {
    if (listed_.is_cancelled()) return Error{Errc::cancelled, "CANCEL QUERY has stopped this COPY"};
    if (values.empty()) return {};
    const std::int64_t now_us = context_.clock.monotonic_us();
    auth::Meter* meter = caller_.meter;
    if (meter != nullptr && meter->wait_us(now_us) > 0) {
        meter->count_throttled();
        return make_error(Errc::overloaded, "API key ", caller_.name, " is above its rate limit");
    }
    Result<CopiedBatch> sent = copy_in_shard(context_, shard_, caller_, target_, values);
    const bool has_changed = sent ? !sent.value().is_refused && sent.value().stored + sent.value().rejected > 0
                                  : sent.error().code == Errc::timed_out;
    if (has_changed && !std::exchange(is_audited_, true)) {
        context_.auth.activity().note_change(caller_, "statement", target_.stream, copy_text(target_));
        context_.auth.activity().store();
    }
    // The port's own report of the failure has no reason, so the log would keep the key's value.
    if (!sent && sent.error().reason == Reason::repeated_key) fail(sent.error());
    const CopiedBatch batch = TRY(std::move(sent));
    if (!batch.busy.empty()) return Error{Errc::overloaded, batch.busy};
    const std::int64_t done_before = done();
    const std::uint32_t count = batch.is_refused ? 0 : batch.stored + batch.duplicates;
    if (meter != nullptr) meter->charge(count, batch.bytes, now_us);
    for (std::uint32_t i = 0; i < count; ++i)
        listed_.count_row();
    if (!batch.is_refused) {
        stored_ += batch.stored;
        duplicates_ += batch.duplicates;
    }
    if (batch.rejected > 0) {
        Error error = with_reason(batch.first_reason,
                                  make_error(Errc::invalid_argument, "row ", done_before + batch.first_rejected + 1,
                                             " does not fit ", target_.stream, ": ", batch.first_rejection,
                                             ". Correct it, or send the rows with weir produce, which keeps such a row "
                                             "as a dead letter"));
        fail(error);
        return error;
    }
    for (const std::string& warning : batch.warnings)
        if (warnings_.size() < copy_warnings_max) add_once(warnings_, {WarningCode::changed_values, warning});
    return {};
}

Result<Warnings> CopyIn::finish() {
    if (duplicates_ > 0)
        warnings_.emplace_back(WarningCode::duplicates,
                               "dropped as duplicates: " + people_count_of(duplicates_, "row"));
    has_ended_ = true;
    TRY(listed_.end({}));
    return std::move(warnings_);
}

void CopyIn::fail(Error error) {
    if (!std::exchange(has_ended_, true)) (void)listed_.end(for_query_log(std::move(error)));
}

}  // namespace weir::statement
