#include "intake/detail/decoder.h"

#include "base/ascii.h"
#include "base/check.h"
#include "base/encodings.h"
#include "base/json_text.h"
#include "base/limits.h"
#include "base/reason.h"
#include "base/text.h"
#include "base/wire.h"
#include "binder/tokens.h"
#include "catalog/mirrored_topics.h"
#include "catalog/undo.h"
#include "cluster/shard_calls.h"
#include "definitions/archive_objects.h"
#include "definitions/masked_names.h"
#include "intake/detail/masker.h"
#include "intake/detail/request_member.h"
#include "intake/plan.h"
#include "record/csv.h"
#include "record/identity.h"
#include "record/json.h"
#include "record/members.h"
#include "record/now_default.h"
#include "record/registered_schemas.h"
#include "replica/dry_run.h"
#include "store/expression.h"

#include <algorithm>
#include <map>
#include <utility>

namespace weir::intake {
namespace {

constexpr std::size_t checks_max = 1024;  // compiled CHECKs that are kept; above: all are compiled again
constexpr std::size_t table_faults_max = 1000;

// Rows of a table as the lines of an NDJSON body: the header is the first, so that a line's `index` is the row's
// number.
class Lines : public record::CsvSink {
  public:
    explicit Lines(std::size_t bytes_max) : bytes_max_(bytes_max) {}
    Status take(const record::CsvRow& row) override {
        if (!row.fault.empty() && row.json.empty())
            return make_error(Errc::too_large, "line ", row.line, ": ", row.fault);
        if (text_.size() + row.json.size() >= bytes_max_)
            return make_error(Errc::too_large, "as JSON, the table is larger than ", bytes_max_ / limits::mib,
                              " MiB; split it");
        if (!row.fault.empty() && faults.size() < table_faults_max)
            faults[row.number] = concat("line ", row.line, ": ", row.fault);
        text_.append(row.json).push_back('\n');
        return {};
    }
    std::string text() && {
        text_.reserve(text_.size() + record::JsonDecoder::padding_bytes);
        return std::move(text_);
    }

    std::map<std::int64_t, std::string> faults;

  private:
    std::size_t bytes_max_;
    std::string text_;
};

Error body_error(const Error& error) {
    const Errc code = error.code == Errc::corrupt ? Errc::invalid_argument : error.code;
    return with_reason(error.reason, {code, error.detail + "; nothing was stored"}, error.subject);
}

// Reads all of the table, or only until its first rows have reached the reader's sink.
Status read_table(const Table& table, std::string_view body, bool wants_all, record::CsvReader& reader) {
    record::TextDecoder decoder(table.encoding, record::TextDecoder::BadLines::stop, record::charset_example);
    constexpr std::size_t piece_bytes = 256 * limits::kib;
    std::string text;
    for (std::size_t at = 0; at < body.size(); at += piece_bytes) {
        text.clear();
        TRY(decoder.decode(body.substr(at, piece_bytes), text));
        TRY(reader.feed(text));
        if (!wants_all && reader.layout()) return {};
    }
    text.clear();
    TRY(decoder.finish(text));
    TRY(reader.feed(text));
    return reader.finish();
}

// Makes UTF-8 of a JSON body that has another encoding. Errors: too_large, corrupt.
Status convert_json(Work& work, record::TextEncoding named, std::size_t bytes_max) {
    if (record::marked_encoding(work.body).value_or(named) == record::TextEncoding::utf8) return {};
    record::TextDecoder decoder(named, record::TextDecoder::BadLines::pass, record::charset_example);
    constexpr std::size_t piece_bytes = 256 * limits::kib;
    std::string text;
    for (std::size_t at = 0; at < work.body.size() && text.size() <= bytes_max; at += piece_bytes)
        TRY(decoder.decode(std::string_view(work.body).substr(at, piece_bytes), text));
    if (text.size() <= bytes_max) TRY(decoder.finish(text));
    if (text.size() > bytes_max)
        return make_error(Errc::too_large, "as UTF-8, the body is larger than ", bytes_max / limits::mib,
                          " MiB; split it");
    text.reserve(text.size() + record::JsonDecoder::padding_bytes);
    work.body = std::move(text);
    work.held_bytes = work.body.capacity();
    work.plan.json_encoding = record::TextEncoding::utf8;
    return {};
}

// Tells the sender of events that are not UTF-8 how to name their encoding.
void advise_on_encoding(Work& work, record::DecodedEvents& events) {
    if (!work.plan.json_encoding && work.plan.encoding_example.empty()) return;
    for (record::Rejection& rejection : events.rejected) {
        if (rejection.reason != record::Reject::malformed_json ||
            record::is_utf8(std::string_view(work.body).substr(rejection.raw.offset, rejection.raw.size)))
            continue;
        if (work.plan.json_encoding)
            return work.warnings.push_back(
                {"not_utf8", concat("the event with index ", rejection.index,
                                    " is the first whose bytes are not valid text, and such events are rejected. ",
                                    record::encoding_advice(record::charset_example))});
        const std::string advice = ". " + record::encoding_advice(work.plan.encoding_example);
        if (rejection.message.size() + advice.size() <= limits::dead_letter_message_bytes_max)
            rejection.message += advice;
    }
}

// The rows are read again once the stream is there: another node may just have declared it.
Result<FirstEvent> look_at_first_rows(const Table& table, std::string_view body, std::string_view stream) {
    Lines lines(first_events_bytes_max);
    record::CsvReader reader(table.options, {}, lines);
    const Status read = read_table(table, body, false, reader);
    if (!read && read.error().code != Errc::too_large) return read.error();
    return look_at_first_event(record::BodyShape::ndjson, std::move(lines).text(), stream);
}

// Puts `lines` in the place of Work::json(). The bytes of unreadable records follow the lines, so they move.
void replace_lines(Work& work, std::string lines) {
    if (work.translated) {
        const std::size_t old_end = std::exchange(work.translated->lines_bytes, lines.size());
        for (record::Rejection& rejection : work.translated->unreadable)
            rejection.raw.offset = static_cast<std::uint32_t>(rejection.raw.offset - old_end + lines.size());
        lines.append(work.body, old_end);
    }
    lines.reserve(lines.size() + record::JsonDecoder::padding_bytes);
    work.body = std::move(lines);
    work.held_bytes = work.body.capacity();
}

// A retry gets another time, so an Idempotency-Key compares the body without it. Errors: too_large.
Status add_now_defaults(Work& work, record::FingerprintKey hash_key, std::int64_t now_ms, std::size_t bytes_max) {
    std::string lines = TRY(record::with_now_defaults(work.stream->schema, work.shape, work.json(), now_ms, bytes_max));
    if (!std::exchange(work.has_now_defaults, true) && !work.plan.key.empty())
        work.body_print = record::fingerprint(hash_key, work.body);
    replace_lines(work, std::move(lines));
    return {};
}

void add_unreadable(Work& work, record::DecodedEvents& events) {
    if (!work.translated) return;
    std::vector<record::Rejection>& all = events.rejected;
    const std::vector<record::Rejection>& unreadable = work.translated->unreadable;
    const auto middle = all.insert(all.end(), unreadable.begin(), unreadable.end());
    std::ranges::inplace_merge(all, middle, {}, &record::Rejection::index);
    events.lines += static_cast<std::uint32_t>(unreadable.size());
    for (const record::Rejection& rejection : all)
        work.rejected.push_back(rejection.index);
}

void warn_of_near_members(Work& work, const record::DecodedEvents& events) {
    constexpr std::size_t named_max = 5;
    const record::Stream& stream = *work.stream;
    if (stream.schema.lenient) return;  // nobody chose its columns
    const std::vector<record::NearMember> near = record::near_members(stream.schema, events, work.json());
    if (near.empty()) return;
    // Unlike SET FROM, ADD FROM works while flows read the column, and hides no stored value.
    std::string message, changes;
    for (std::size_t i = 0; i < std::min(near.size(), named_max); ++i) {
        const record::Column& column = stream.schema.columns[near[i].column];
        append_all(message, i == 0 ? "" : "; ", "column ", column.name, " reads ", column.path_text,
                   ", but an event has ", near[i].path);
        append_all(changes, i == 0 ? "" : ",", " ALTER COLUMN ", sql::quoted_if_needed(column.name), " ADD FROM ",
                   sql::quote_string(near[i].path));
    }
    append_all(message, ". Correct the sender, or run ALTER ", stream.is_table() ? "TABLE " : "STREAM ",
               sql::quoted_if_needed(stream.name), changes);
    work.warnings.push_back({"near_member", std::move(message)});
    work.has_member_warnings = true;
}

// In a JSON column such a value is a string, which has no members. Only a request's first event is looked at.
void warn_of_quoted_json(Work& work, const record::DecodedEvents& events) {
    const record::Schema& schema = work.stream->schema;
    for (std::size_t c = 0; c < schema.columns.size() && events.columns.rows > 0; ++c) {
        const record::Column& column = schema.columns[c];
        if (column.type != record::ColumnType::json || column.is_untyped || schema.lenient) continue;
        if (events.columns.columns[c].present[0] == 0 || !events.columns.text(c, 0).starts_with(R"("{\")")) continue;
        const std::string name = sql::quoted_if_needed(column.name);
        work.warnings.push_back(
            {"json_in_string",
             concat("column ", column.name,
                    " got JSON inside a string, where ->> finds no members. Send the object itself, or read it as (",
                    name, " ->> '$')::json ->> 'member'")});
    }
}

// For bodies that never reach the shard although nothing is wrong with them.
void begin_outcome(Work& work, const shard::Handle& shard) {
    work.outcome.dry_run = work.plan.dry_run;
    work.outcome.shard = shard.id();
    work.outcome.applied_index = shard.visible();
}

Step end_without_events(Work& work, const shard::Handle& shard) {
    std::erase_if(work.warnings, [](const Warning& warning) { return warning.count == 0; });
    begin_outcome(work, shard);
    return Step::ended;
}

// A page that cuts a string within an emoji sends half of a surrogate pair, and never sees the rejection. That escape
// becomes the one of U+FFFD, which has the same length.
void replace_lone_surrogates(std::string& body) {
    constexpr std::size_t escape_bytes = 6;
    constexpr int high = 0x36, low = 0x37;
    const auto half_at = [&body](std::size_t at) {
        if (body.size() - at < escape_bytes || body.compare(at, 2, "\\u") != 0) return 0;
        int unit = 0;
        for (const char digit : std::string_view(body).substr(at + 2, 4)) {
            if (hex_value(digit) < 0) return 0;
            unit = unit << 4 | hex_value(digit);
        }
        return unit >> 10;
    };
    for (std::size_t at = body.find('\\'); at != std::string::npos; at = body.find('\\', at + 2)) {
        const int half = half_at(at);
        if (half == high && half_at(at + escape_bytes) == low)
            at += escape_bytes;
        else if (half == high || half == low)
            body.replace(at + 2, 4, "fffd");
    }
}

}  // namespace

Step Decoder::begin(Work& work) {
    work.held_bytes = work.body.capacity();
    if (work.plan.partition) return find_topic(work);
    if (work.body.size() > bytes_max_) return Step::wants_thread;
    if (work.plan.coding != Coding::identity && !work.body.empty()) {
        // The size that a compressed body states cannot be trusted. So try here, and start again elsewhere if needed.
        const std::size_t bytes_max = std::min(bytes_max_, limits::body_bytes_max);
        auto plain = inflated(work.body, work.plan.coding, bytes_max);
        if (!plain) {
            if (plain.error().code == Errc::too_large && bytes_max < limits::body_bytes_max) return Step::wants_thread;
            return end_with(work, std::move(plain).error());
        }
        work.body = std::move(plain).value();
        work.plan.coding = Coding::identity;
        work.held_bytes = work.body.capacity();
        // Its size is known now, so it queues again until there is memory for its columns.
        if (work.is_large && work.body.size() > batch_bytes_max) return Step::wants_thread;
    }
    if (const auto named = work.plan.json_encoding) {
        const std::size_t bytes_max = std::min(bytes_max_, limits::body_bytes_max);
        if (const Status made = convert_json(work, *named, bytes_max); !made) {
            if (made.error().code == Errc::too_large && bytes_max < limits::body_bytes_max) return Step::wants_thread;
            return end_with(work, body_error(made.error()));
        }
    }
    if (!work.plan.request_fields.empty() && !work.plan.is_public) unwrap_form(work.plan.content_type, work.body);
    if (work.plan.is_public) replace_lone_surrogates(work.body);
    if (!work.plan.shape && work.plan.request_fields.empty() && !work.body.empty() && !looks_like_json(work.body))
        return end_with(work, {Errc::unsupported, "the body has no type, and does not begin with { or ["});
    if (work.plan.translate) return translate(work);
    work.shape = work.plan.shape ? *work.plan.shape : settle_shape(work.body);
    work.held_bytes = work.body.capacity();
    if (work.plan.make_event) {
        MadeEvent made = work.plan.make_event(work.body);
        work.refused = made.reason;
        work.refused_message = std::move(made.message);
        if (work.refused == record::Reject::none) work.body = std::move(made.event);
        work.held_bytes = work.body.capacity();
    }
    return find_stream(work);
}

Step Decoder::translate(Work& work) {
    const std::size_t limit = work.plan.is_public ? batch_bytes_max : limits::body_bytes_max;
    const std::size_t bytes_max = std::min(bytes_max_, limit);
    Result<record::Translated> made = work.plan.translate(work.body, bytes_max);
    if (!made) {
        if (made.error().code == Errc::too_large && bytes_max < limit) return Step::wants_thread;
        return end_with(work, std::move(made).error());
    }
    work.plan.translate = nullptr;
    record::Translated& translated = work.translated.emplace(std::move(made).value());
    work.body = std::exchange(translated.text, {});
    work.held_bytes = work.body.capacity() + translated.waiting_bytes;
    work.shape = record::BodyShape::ndjson;
    if (work.body.empty()) return end_without_events(work, parts_.catalog.home());
    if (!translated.stream.empty()) work.plan.stream = translated.stream;
    return find_stream(work);
}

Step Decoder::find_stream(Work& work) {
    shard::Handle& home = parts_.catalog.home();
    const bool names_known = home.ready();  // asked first, so that the snapshot then has all names
    const auto snapshot = parts_.catalog.snapshot();
    work.plan.stream = snapshot->declared_name(work.plan.stream);
    const std::string& name = work.plan.stream;
    if (const Status open = catalog::check_not_appending(*snapshot, name); !open) return end_with(work, open.error());
    if (auto stream = snapshot->stream(name)) return with_named_stream(work, std::move(stream));
    const bool is_view = snapshot->view(name) != nullptr;
    if (work.plan.may_pass && !work.is_placed && !is_view && cluster::is_sharded(parts_.shards))
        return Step::wants_shard;
    // The catalog checks this too, after it has caught up with the leader or asked shard 0.
    const bool is_final = home.knows_read_index() || !work.plan.request_fields.empty();
    if (is_final && !is_view && !apply::former_masks_in(*snapshot->objects, name).empty())
        return end_with(work, apply::masked_name_error(name));
    if (!work.plan.request_fields.empty())
        return end_with(work, names_known
                                  ? make_error(Errc::not_found, "there is no stream ", name, "; CREATE STREAM it first")
                                  : home.not_ready());
    if (!options_.undeclared_streams && !is_view) {
        if (!names_known) return end_with(work, home.not_ready());
        // Another node may just have created it. The catalog catches up with the leader before it says no.
        if (!home.knows_read_index()) return Step::wants_stream;
        return end_with(work, {Errc::not_found, "there is no stream " + name +
                                                    "; CREATE STREAM it first, because streams.undeclared is deny"});
    }
    if (!work.translated && is_empty_body(work.shape, work.body)) return end_without_events(work, home);
    if (work.plan.table) {
        if (bytes_max_ <= loop_body_bytes_max) return Step::wants_thread;
        auto first = look_at_first_rows(*work.plan.table, work.body, name);
        if (!first) return end_with(work, body_error(first.error()));
        work.first = std::move(first).value();
    } else if (work.shape == record::BodyShape::cloudevents) {
        work.first.kind = catalog::Undeclared::cloudevents;
    } else {
        work.first = look_at_first_event(work.shape, work.json(), name);
        if (work.plan.has_documents) prefer_document_members(work.json(), work.first);
        work.first.is_sample = work.plan.content_type == samples_content_type;
    }
    work.first.owner = work.plan.owner;
    // Only the routes of telemetry and the TCP ports may pass events on.
    work.first.is_telemetry = work.plan.may_pass || work.plan.content_type == followed_log_content_type;
    work.creates_stream = !work.plan.dry_run && !is_view;
    if (work.creates_stream) return Step::wants_stream;
    if (!names_known) return end_with(work, home.not_ready());
    work.is_unmade = true;
    return with_stream(work, stream_to_be(*snapshot, name, work.first));
}

// A source does not name its stream, and so can write to its mirror. A public key must not learn what a table is.
Step Decoder::with_named_stream(Work& work, record::StreamPtr stream) {
    if (Status open = work.plan.is_public ? Status() : catalog::check_not_mirror(parts_.catalog, *stream); !open)
        return end_with(work, std::move(open).error());
    return with_stream(work, std::move(stream));
}

Step Decoder::with_stream(Work& work, Result<record::StreamPtr> stream) {
    if (!stream) return end_with(work, std::move(stream).error());
    work.stream = std::move(stream).value();
    // In a table or a compacted stream, a stranger's event would replace somebody else's.
    if (work.plan.is_public && (work.stream->is_table() || work.stream->schema.needs_keys() || work.stream->is_derived))
        return end_with(work, {Errc::not_found, "a public key cannot send to this kind of stream"});
    if (work.stream->is_derived) return end_with(work, apply::takes_no_events(*work.stream));
    if (work.stream->schema.keeps_all())  // no other stream can be a mirror
        if (Status open = catalog::check_topic_is_open(*parts_.catalog.snapshot(), work.stream->name); !open)
            return end_with(work, std::move(open).error());
    if (work.stream->schema.lenient) work.warnings = first_warnings(work.stream->name, work.first);
    return decode(work);
}

Result<record::ColumnCheck*> Decoder::checks_of(const record::StreamPtr& stream) {
    const auto& columns = stream->schema.columns;
    if (std::none_of(columns.begin(), columns.end(),
                     [](const record::Column& c) { return !c.check_sql.empty() || c.integer_bits != 0; }))
        return static_cast<record::ColumnCheck*>(nullptr);
    const std::uint64_t id = stream->id.packed();
    const auto known = checks_.find(id);
    if (known != checks_.end() && known->second.stream == stream) return known->second.check.get();
    if (checks_.size() >= checks_max) checks_.clear();
    Checks made{stream, TRY(store::compile_checks(stream->schema, bytes_max_ / 16))};
    record::ColumnCheck* check = made.check.get();
    checks_.insert_or_assign(id, std::move(made));
    return check;
}

// The body is a table. Errors: too_large (also: for here), corrupt.
Status Decoder::make_lines(Work& work) const {
    const Table table = work.plan.table.value_or(Table{});
    Lines lines(std::min(bytes_max_, limits::body_bytes_max));
    record::CsvReader reader(table.options, record::csv_columns(work.stream->schema), lines);
    TRY(read_table(table, work.body, true, reader));
    for (const std::string& note : reader.notes())
        work.warnings.push_back({"table", note});
    for (record::CsvCount& count : reader.counts())
        work.warnings.push_back({count.code, std::move(count.message), count.rows});
    work.table_faults = std::move(lines.faults);
    work.body = std::move(lines).text();
    work.held_bytes = work.body.capacity();
    work.plan.table.reset();
    return {};
}

// Errors: too_large (also: for here).
Status Decoder::add_request_member(Work& work) const {
    const record::Schema& schema = work.stream->schema;
    const std::string fields = wanted_request_fields(schema, work.plan.request_fields);
    const Positions positions = work.plan.is_public ? Positions::none : wanted_positions(schema);
    StampedBody made = TRY(
        with_request_member(work.shape, work.json(), fields, positions, std::min(bytes_max_, limits::body_bytes_max)));
    const std::size_t unreadable = work.translated ? work.translated->unreadable.size() : 0;
    if (work.plan.is_public && made.events + unreadable > public_events_max)
        return Error{Errc::too_large, "too many events in one request; nothing was stored"};
    replace_lines(work, std::move(made.bytes));
    work.has_request_member = true;
    return {};
}

// Errors: as Masker::body().
Status Decoder::mask(Work& work, const shard::Handle& shard) const {
    const bool is_refused = work.refused != record::Reject::none;
    Masker masker(work.stream->schema, shard.fingerprint_key().seed);
    work.body = TRY(masker.body(work.shape, is_refused ? Masker::unmaskable : work.json()));
    work.held_bytes = work.body.capacity();
    work.is_masked = true;
    if (!work.translated) return {};
    work.translated->lines_bytes = work.body.size();
    for (record::Rejection& rejection : work.translated->unreadable)
        Masker::forget_bytes(rejection);
    return {};
}

void Decoder::warn_of_extra_digits(Work& work, const record::DecodedEvents& events) {
    for (std::size_t c = 0; c < events.extra_digits.size(); ++c) {
        const record::Column& column = work.stream->schema.columns[c];
        const auto warn = [&](std::string_view code, std::uint32_t count, std::string_view what) {
            if (count > 0)
                work.warnings.push_back(
                    {code, concat("column ", column.name, " is ", column.declared_type(), ", and ", what), count});
        };
        if (column.rounds())
            warn("rounded", events.extra_digits[c].behind_point, "values with more places were rounded");
        else
            warn("extra_places", events.extra_digits[c].behind_point,
                 "values with more places kept them all, because rounding could make one key of two");
        warn("extra_digits", events.extra_digits[c].before_point,
             "values with more digits were kept whole; a Parquet or Iceberg sink refuses them");
    }
}

// Most senders to these streams use a protocol without warnings, so the server's log also says it.
void Decoder::warn_of_unread_values(Work& work) {
    const record::Schema& schema = work.stream->schema;
    for (const record::UnreadValues& unread : decoder_.unread_values()) {
        const record::Column& column = schema.columns[unread.column];
        // The columns before `payload` are those that every undeclared stream has.
        const bool is_chosen = !schema.lenient || static_cast<int>(unread.column) > schema.column("payload");
        if (!is_chosen || column.type == record::ColumnType::json) continue;
        std::string message =
            concat("column ", column.name, " is ", column.declared_type(),
                   ", and is NULL for values that do not fit. Their events are stored. To read them, run ALTER STREAM ",
                   sql::quoted_if_needed(work.stream->name), " ALTER COLUMN ", sql::quoted_if_needed(column.name),
                   " TYPE ", unread.fitting_type.empty() ? "TEXT" : unread.fitting_type);
        if (!work.plan.dry_run) log_once(work, "unread_value", message);
        work.warnings.push_back({"unread_value", std::move(message), unread.count});
        work.has_member_warnings = true;
    }
}

// Names the statement after which a value of the wrong type is accepted.
void Decoder::add_advice(const Work& work, record::DecodedEvents& events) const {
    const record::Schema& schema = work.stream->schema;
    if (work.stream->is_table()) return;
    for (record::Rejection& rejection : events.rejected) {
        if (rejection.fitting_type.empty() || rejection.column == schema.partition_by ||
            rejection.column == schema.event_time || std::ranges::count(schema.dedup_key, rejection.column) > 0)
            continue;
        const std::string advice = concat(
            "; if such values are right, run ALTER STREAM ", sql::quoted_if_needed(work.stream->name), " ALTER COLUMN ",
            sql::quoted_if_needed(schema.columns[static_cast<std::size_t>(rejection.column)].name), " TYPE ",
            rejection.fitting_type);
        if (rejection.message.size() + advice.size() <= limits::dead_letter_message_bytes_max)
            rejection.message += advice;
    }
}

// The append clock follows a jump of the wall clock only after a while, but senders have the new time at once. In a
// cluster, this node's clock does not count: it may be wrong alone.
std::int64_t Decoder::now_ms(const shard::Handle& shard) const {
    const bool is_alone = shard.knows_read_index();
    return std::max(shard.append_clock_ms(), is_alone ? parts_.clock.wall_ms() : 0);
}

Step Decoder::decode(Work& work) {
    if (work.plan.partition) return decode_batch(work);
    if (work.body.size() > bytes_max_) return Step::wants_thread;
    if (const record::Schema& schema = work.stream->schema; !schema.subject.empty() && schema.registered) {
        Status takes = schema.registered->takes_plain_json();
        work.plan.needs_serializer = !takes;
        if (!takes) return end_with(work, std::move(takes).error());
    }
    if (work.plan.table) {
        if (bytes_max_ <= loop_body_bytes_max) return Step::wants_thread;
        if (const Status made = make_lines(work); !made) {
            const Errc code = made.error().code;
            if (code == Errc::too_large && bytes_max_ < limits::body_bytes_max) return Step::wants_thread;
            return end_with(work, body_error(made.error()));
        }
    }
    const record::Stream& stream = *work.stream;
    shard::Handle& shard = parts_.catalog.shard_of(stream);
    if (work.body.empty()) return end_without_events(work, shard);
    if (!work.plan.request_fields.empty() && !work.has_request_member) {
        if (Status added = add_request_member(work); !added) {
            const bool may_grow = added.error().code == Errc::too_large &&
                                  bytes_max_ < (work.plan.is_public ? batch_bytes_max : limits::body_bytes_max);
            return may_grow ? Step::wants_thread : end_with(work, std::move(added).error());
        }
    }
    if (!stream.schema.masks.empty() && !work.is_masked) {
        if (bytes_max_ <= loop_body_bytes_max && work.body.size() > masked_on_loop_bytes_max) return Step::wants_thread;
        if (Status masked = mask(work, shard); !masked) return end_with(work, std::move(masked).error());
    }
    if (record::has_now_defaults(stream.schema) && work.refused == record::Reject::none) {
        const std::size_t most = std::min(bytes_max_, limits::body_bytes_max);
        if (Status added = add_now_defaults(work, shard.fingerprint_key(), now_ms(shard), most); !added)
            return most < limits::body_bytes_max ? Step::wants_thread : end_with(work, std::move(added).error());
    }
    const auto check = checks_of(work.stream);
    // CREATE STREAM accepted it, so this is not the sender's fault.
    if (!check)
        return end_with(work, {Errc::corrupt,
                               concat("a CHECK of stream ", stream.name, " does not compile: ", check.error().detail)});
    record::EventsPtr events = events_.take();
    if (work.refused != record::Reject::none) {
        record::JsonDecoder::refuse(stream.schema, work.body, work.refused, work.refused_message, *events);
    } else {
        decoder_.decode(stream.schema, work.shape, work.json(), now_ms(shard), shard.fingerprint_key(), check.value(),
                        *events);
    }
    if (events->unchecked) {
        work.has_slow_checks = true;
        return Step::wants_thread;
    }
    if (events->too_many) {  // no single event is at fault, so there is no dead letter
        const std::string why =
            events->rejected.empty() ? "too many events in one request" : events->rejected[0].message;
        return end_with(work, {Errc::too_large, why + "; nothing was stored"});
    }
    if (std::string marked = work.has_request_member ? with_batch_digests(stream.schema, work.json(), *events) : "";
        !marked.empty()) {
        if (marked.size() > limits::body_bytes_max)
            return end_with(work, {Errc::too_large, "with _request, the events are too large; nothing was stored"});
        replace_lines(work, std::move(marked));
        return decode(work);
    }
    add_advice(work, *events);
    warn_of_extra_digits(work, *events);
    warn_of_near_members(work, *events);
    warn_of_quoted_json(work, *events);
    warn_of_unread_values(work);
    for (record::Rejection& rejection : events->rejected) {
        if (work.is_masked && work.json().substr(rejection.raw.offset, rejection.raw.size) == Masker::unmaskable)
            Masker::forget_bytes(rejection);
        else if (const auto fault = work.table_faults.find(rejection.index); fault != work.table_faults.end())
            rejection.message = fault->second;
    }
    add_unreadable(work, *events);
    advise_on_encoding(work, *events);
    if (events->lines == 0) return end_without_events(work, shard);
    if (stream.schema.needs_keys() && std::ranges::any_of(events->key, [](record::Slice key) { return key.size == 0; }))
        return end_with(
            work,
            make_error(
                Errc::invalid_argument, "stream ", stream.name,
                " is compacted, so each event needs a key from PARTITIONS ... BY or DEDUP KEY; nothing was stored"));
    return make_request(work, std::move(events), shard);
}

// Returns IngestRequest::mark. The last column of a table is `_deleted`.
std::string Decoder::mark_of(const record::Stream& stream, const record::DecodedEvents& events) const {
    if (!stream.is_table() || !events.has_columns()) return {};
    const record::ColumnData& deleted = events.columns.columns.back();
    std::int64_t count = 0;
    for (std::size_t row = 0; row < events.raw.size(); row++)
        count += deleted.present[row] != 0 && deleted.number[row] != 0 ? 1 : 0;
    if (count == 0) return {};
    if (!apply::archive_history(*parts_.catalog.snapshot()->objects)) return {};
    return concat("the deletion of ", people_count_of(count, "row"), " of ", sql::quoted_if_needed(stream.name));
}

Step Decoder::make_request(Work& work, record::EventsPtr events, shard::Handle& shard) const {
    if (work.shape == record::BodyShape::json && events->raw.empty() && events->rejected.size() == 1 &&
        events->rejected[0].reason == record::Reject::malformed_json && !work.is_masked) {
        std::string& message = events->rejected[0].message;
        const std::string_view hint = json_hint(work.body);
        message.resize(std::min(message.size(), limits::dead_letter_message_bytes_max - hint.size()));
        message += hint;
    }
    replica::IngestRequest& request = work.request.emplace();
    if (!work.plan.key.empty() && !work.plan.dry_run) request.key = key_of(work, shard);
    if (work.plan.dry_run) request.dry_run = replica::make_dry_run(*events, !work.stream->schema.dedup_key.empty());
    if (work.is_unmade) {  // the log has no ids of a stream that does not exist, so the shard is not needed
        CHECK(request.dry_run != nullptr);
        begin_outcome(work, shard);
        replica::DryRunJudge judge(*events, *request.dry_run, work.outcome);
        judge.judge(0, events->raw.size(), {});
        judge.finish();
        return Step::ended;
    }
    request.stream = work.stream;
    request.body = std::move(work.body);
    request.mark = mark_of(*work.stream, *events);
    request.events = std::move(events);
    const std::size_t events_bytes = request.events->memory_bytes();
    work.decoded_bytes = request.body.capacity() + events_bytes;
    // The batches will take the place of the columns. Only they have the records' keys and timestamps.
    const bool is_read_again = events_bytes > replica::carried_bytes_max || !work.stream->schema.reads_only_value();
    if (is_read_again && !request.dry_run) request.events->drop_columns();
    request.content_type = work.plan.content_type;
    request.is_public = work.plan.is_public;
    return Step::decoded;
}

// A key is valid for one stream and one principal, so nobody can read another's responses by guessing keys.
std::unique_ptr<replica::RequestKey> Decoder::key_of(Work& work, shard::Handle& shard) const {
    const record::FingerprintKey hash_key = shard.fingerprint_key();
    if (!work.has_now_defaults) work.body_print = record::fingerprint(hash_key, work.body);
    std::string scope;
    WireWriter out(scope);
    out.u64(work.stream->id.packed());
    out.bytes(work.plan.principal);
    out.bytes(work.plan.key);
    auto key = std::make_unique<replica::RequestKey>();
    key->id = record::fingerprint(hash_key, scope);
    key->body = work.body_print;
    key->answer = [kept_answer = options_.kept_answer, stream = work.plan.stream, print = work.body_print](
                      const replica::IngestOutcome& outcome) { return kept_answer(stream, print, outcome); };
    return key;
}

}  // namespace weir::intake
