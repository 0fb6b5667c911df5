#include "flow/deriver.h"

#include "base/wire.h"
#include "flow/event_json.h"
#include "os/thread.h"
#include "record/json_string.h"
#include "record/registered_schemas.h"
#include "record/subtypes.h"
#include "record/time.h"
#include "record/time_math.h"

#include <algorithm>
#include <utility>

namespace weir::apply {
namespace {

constexpr std::size_t projected_rows_max = 1024;  // at once

// WHERE and the SELECT list of a derived stream, and the limits of what one event may give.
class Projection {
  public:
    static constexpr std::size_t events_max = 10'000;
    static constexpr std::size_t bytes_max = 16 * limits::mib;

    // Errors: as store::Expression::compile().
    static Result<std::unique_ptr<Projection>> open(ObjectId source, const record::Schema& schema,
                                                    ProjectionPlan plan) {
        std::unique_ptr<Projection> made(new Projection(schema, std::move(plan)));
        made->source_ = source;
        TRY(made->where_.compile_condition(made->schema_, made->plan_.where_sql));
        TRY(made->values_.compile(made->schema_, made->plan_.values));
        for (const record::Column& column : made->plan_.columns) {
            std::string member = made->members_.empty() ? "{" : ",";
            record::append_json_string(column.name, member);
            made->members_.push_back(member + ":");
        }
        return made;
    }

    // rows[i] was made of origins[origin_of[i]], and the rows of one origin are neighbours. `origin_of` empty: of
    // origins[i]. Answers how many origins had a row that passed WHERE, or became a dead letter. `omitted`: by
    // origin, what their joins have met. Errors: those of the log.
    Result<std::size_t> write(const record::ColumnBatch& batch, std::span<const std::uint32_t> rows,
                              std::span<const std::uint32_t> origin_of, std::span<const record::Record> origins,
                              PartitionNo partition, DerivedLog& log,
                              const std::map<std::uint32_t, record::Omission>& omitted = {}) {
        passed_.clear();
        passed_origins_.clear();
        rejected_.clear();
        const auto fail = [&](std::uint32_t origin, record::Omission why, std::string_view column = {}) {
            if (plan_.rejects_failures && why != record::Omission::no_partner)
                rejected_.emplace(origin, Rejected{why, column});
            else
                record::count_omission({why, source_, partition, origins[origin].offset});
        };
        for (const auto& [origin, why] : omitted)
            fail(origin, why);
        TRY(where_.evaluate(batch, rows));
        for (const store::Evaluated::Failure& failure : where_.failures())
            fail(origin_of.empty() ? static_cast<std::uint32_t>(failure.row) : origin_of[failure.row], failure.why);
        for (std::uint32_t i = 0; i < rows.size(); ++i) {
            if (!where_.empty() && where_.at(i, 0).integer == 0) continue;
            const std::uint32_t origin = origin_of.empty() ? i : origin_of[i];
            const record::Record& event = origins[origin];
            if (plan_.is_from_topic && !event.has_key) continue;
            if (plan_.skips_null_values && !event.has_value && !record::reads_tombstones(event.reader)) continue;
            if ((plan_.skips_null_values || plan_.is_from_topic) && record::is_of_empty_message(event)) continue;
            passed_.push_back(rows[i]);
            passed_origins_.push_back(origin);
        }
        std::size_t count = 0;
        os::Pauses pauses(256);
        for (std::size_t from = 0, step = projected_rows_max; from < passed_.size();) {
            const auto some = std::span(passed_).subspan(from, std::min(step, passed_.size() - from));
            Status evaluated = values_.evaluate(batch, some);
            if (!evaluated && evaluated.error().code == Errc::overloaded) {
                step = (some.size() + 1) / 2;
                continue;
            }
            TRY(std::move(evaluated));
            for (const store::Evaluated::Failure& failure : values_.failures())
                fail(passed_origins_[from + failure.row], failure.why, plan_.columns.at(values_.term_of(failure)).name);
            for (std::size_t i = 0; i < some.size(); ++i, ++from) {
                pauses.step();
                const record::Record& origin = origins[passed_origins_[from]];
                if (!is_too_much_) add_event(batch, i, some[i], origin, partition);
                if (from + 1 < passed_.size() && passed_origins_[from + 1] == passed_origins_[from]) continue;
                count += TRY(reject_before(passed_origins_[from], origins, partition, log));
                // Its dead letter follows with the next call.
                const bool is_rejected = rejected_.contains(passed_origins_[from]);
                if (is_rejected) forget_origin();
                if (!is_rejected) TRY(end_origin(origin, partition, log));
                count += is_rejected ? 0 : 1;
            }
        }
        return count + TRY(reject_before(UINT32_MAX, origins, partition, log));
    }

    // Makes a dead letter. The flow's readers lack this event, so it is an omission too.
    Status reject(const record::Record& origin, PartitionNo partition, DerivedLog& log, std::string_view message,
                  std::string_view reason = record::reject_name(record::Reject::too_large),
                  std::string_view column = {}) const {
        if (plan_.rejects_failures)
            record::count_omission({record::Omission::dead_letter, source_, partition, origin.offset});
        return log.add_dead_letter(origin, message, reason, column);
    }

    ObjectId source() const { return source_; }

    void set_schemas(const record::Schema& source) {
        if (plan_.keeps_bytes) plan_.registered = source.registered;
    }

    // For the next origins. Nothing: all of them have a time of their own.
    void set_missing_times(const std::optional<stream::MissingTimes>& missing) {
        may_lack_times_ = missing && (missing->null_column >= 0 || missing->shows_arrival);
    }

  private:
    Projection(record::Schema schema, ProjectionPlan plan) : schema_(std::move(schema)), plan_(std::move(plan)) {}

    struct Rejected {
        record::Omission why;
        std::string_view column;  // empty: a condition or a join
    };

    // Dead letters have the order of their origins, however a batch is cut. Returns how many it has written.
    Result<std::size_t> reject_before(std::uint32_t end, std::span<const record::Record> origins, PartitionNo partition,
                                      DerivedLog& log) {
        std::size_t count = 0;
        for (; !rejected_.empty() && rejected_.begin()->first < end; rejected_.erase(rejected_.begin()), ++count) {
            const auto [why, column] = rejected_.begin()->second;
            const std::string message =
                concat(column.empty() ? "in a condition or a join, " : concat("in column ", column, ", "),
                       record::omission_text(why),
                       why == record::Omission::failed
                           ? "; run the SELECT as a query to see its error. If it has none, a text is too long: "
                             "a function in a flow can make 64 KiB, or 16 times the texts that it reads, and an "
                             "event can give it a JSON patch of 4 KiB or a JSON path of 1,000 bytes"
                           : "; TRY_CAST gives NULL for it");
            TRY(reject(origins[rejected_.begin()->first], partition, log, message, "failed_expression", column));
        }
        return count;
    }

    void add_event(const record::ColumnBatch& batch, std::size_t i, std::uint32_t row, const record::Record& origin,
                   PartitionNo partition) {
        const std::size_t before = events_.size();
        if (plan_.registered && record::has_schema_id(origin.value) &&
            plan_.registered->to_json(origin.value, partition, origin.offset, decoded_))
            events_ += decoded_;
        for (std::size_t v = 0; v < members_.size() && events_.size() - before <= limits::event_bytes_max; ++v) {
            events_ += members_[v];
            if (plan_.is_from_topic && add_record_part(v, origin)) continue;
            const auto from = static_cast<std::size_t>(plan_.values[v].column);
            const record::Column& column = plan_.columns[v];
            // Its token, so that an element which is an object stays one.
            if (plan_.values[v].column >= 0 && column.is_untyped && schema_.columns[from].is_untyped &&
                batch.columns[from].present[row] != 0) {
                events_ += batch.text(from, row);
                continue;
            }
            const store::Value value = values_.at(i, v);
            if (plan_.checks_integers && column.type == record::ColumnType::integer &&
                value.type == store::ValueType::real)
                overflowed_ = column.name;
            if (v < plan_.is_token.size() && plan_.is_token[v])
                append_json_token(events_, value);
            else
                append_json_value(events_, column, value);
        }
        if (!plan_.keeps_bytes) events_ += '}';
        ends_.push_back(events_.size());
        if (plan_.time_column >= 0) times_.push_back(own_time(i));
        const std::size_t written = events_.size() - before;
        bytes_ += (written == 0 ? origin.value.size() : written) + origin.key.size() + origin.headers.size();
        is_too_much_ = ends_.size() > events_max || bytes_ > bytes_max || written > limits::event_bytes_max;
    }

    std::optional<std::int64_t> own_time(std::size_t i) {
        const auto c = static_cast<std::size_t>(plan_.time_column);
        const store::Value value = values_.at(i, c);
        std::optional<std::int64_t> ms;
        if (value.type == store::ValueType::text) ms = record::parse_time(value.text);
        if (value.type == store::ValueType::integer)
            ms = plan_.columns[c].has_microseconds() ? record::floor_milliseconds(value.integer) : value.integer;
        return ms && record::is_calendar_time(*ms) ? ms : std::nullopt;
    }

    // One time far in the future would close all windows of the views that read this stream.
    Status check_times(const record::Record& origin, PartitionNo partition, DerivedLog& log) {
        for (const std::optional<std::int64_t>& ms : times_) {
            if (ms && *ms - log.append_ms() <= plan_.future_allowed_ms) continue;
            const std::string& name = plan_.columns[static_cast<std::size_t>(plan_.time_column)].name;
            ends_.clear();
            if (!ms)
                return reject(
                    origin, partition, log,
                    concat("column ", name, " is the EVENT TIME, and it is NULL; give it a value with coalesce()"),
                    record::reject_name(record::Reject::bad_event_time), name);
            return reject(origin, partition, log,
                          concat("column ", name, " is the EVENT TIME, and ", record::format_rfc3339(*ms),
                                 " is too far in the future; if it is right, raise MAX FUTURE"),
                          record::reject_name(record::Reject::future_event_time), name);
        }
        return {};
    }

    // Writes key_bytes, value_bytes or _deleted of a table FROM TOPIC. False: column `v` is none of them.
    bool add_record_part(std::size_t v, const record::Record& origin) {
        const bool is_value = plan_.columns[v].name == sql::value_bytes_column;
        if (v > 0 && !is_value && v + 1 < members_.size()) return false;
        store::Value part = store::Value::of(std::int64_t{origin.has_value ? 0 : 1});
        if (v == 0) part = store::Value::of_blob(origin.key);
        if (is_value) part = origin.has_value ? store::Value::of_blob(origin.value) : store::Value();
        append_json_value(events_, plan_.columns[v], part);
        return true;
    }

    Status end_origin(const record::Record& origin, PartitionNo partition, DerivedLog& log) {
        if (const std::string column = std::exchange(overflowed_, {}); !column.empty()) {
            ends_.clear();
            TRY(reject(origin, partition, log,
                       "column " + column + " would exceed the 64 bits of an INTEGER; CAST an operand to REAL"));
        } else if (is_too_much_) {
            ends_.clear();
            TRY(reject(origin, partition, log,
                       "this event would give more than 10000 events, more than 16 MiB, or an event "
                       "of more than 10 MB"));
        } else {
            TRY(check_times(origin, partition, log));
        }
        const bool is_untimed = may_lack_times_ && times_.empty() && origin.timestamp_ms == log.append_ms();
        record::Record timed = origin;
        std::size_t begin = 0, next_time = 0;
        for (const std::size_t end : ends_) {
            if (!times_.empty()) timed.timestamp_ms = times_[next_time++].value_or(0);
            const std::string_view event = std::string_view(events_).substr(begin, end - begin);
            TRY(event.empty()
                    ? log.add(plan_.first_partition + partition, origin, origin.value, origin.reader, is_untimed)
                    : log.add(plan_.first_partition + partition, timed, event, record::ReaderVersion::strict,
                              is_untimed));
            begin = end;
        }
        forget_origin();
        return {};
    }

    void forget_origin() {
        overflowed_.clear();
        events_.clear();
        if (events_.capacity() > limits::mib) events_.shrink_to_fit();
        ends_.clear();
        times_.clear();
        bytes_ = 0;
        is_too_much_ = false;
    }

    ObjectId source_;
    record::Schema schema_;
    ProjectionPlan plan_;
    std::map<std::uint32_t, Rejected> rejected_;  // by origin: the dead letters that are still to be written
    Terms where_, values_;
    std::vector<std::string> members_;  // `{"a":`, `,"b":` ...
    std::vector<std::uint32_t> passed_, passed_origins_;
    // What the present origin has given so far.
    std::string events_, decoded_;
    std::vector<std::size_t> ends_;
    std::vector<std::optional<std::int64_t>> times_;  // with an EVENT TIME of its own
    std::size_t bytes_ = 0;
    bool is_too_much_ = false, may_lack_times_ = false;
    std::string overflowed_;  // the name of an INTEGER column
};

// A derived stream that reads one stream and perhaps tables, or unites several streams.
class RowDeriver final : public Deriver {
  public:
    RowDeriver(std::vector<std::unique_ptr<Projection>> projections, Joins* joins)
        : projections_(std::move(projections)), joins_(joins) {}

    Status process(const InputRows& input, DerivedLog& log, FlowCounts& counts) override {
        const stream::PartitionRows& events = input.rows;
        Projection& projection = *projections_[input.input];
        projection.set_missing_times(events.missing_times);
        std::size_t passed = 0;
        if (joins_ == nullptr)
            passed = TRY(projection.write(*events.columns, events.rows, {}, input.records, events.partition, log));
        for (std::size_t from = 0; joins_ != nullptr && from < events.rows.size();) {
            const Result<std::size_t> joined = joins_->join(*events.columns, events.rows.subspan(from));
            if (!joined && joined.error().code != Errc::too_large) return joined.error();
            if (!joined) {
                TRY(projection.reject(input.records[from++], events.partition, log, joined.error().detail));
                ++passed;
                continue;
            }
            passed += TRY(projection.write(joins_->batch(), joins_->rows(), joins_->events(),
                                           input.records.subspan(from), events.partition, log, joins_->omitted()));
            counts.unmatched += joins_->unmatched();
            TRY(joins_->keep_unmatched(projection.source(), events, from));
            from += joined.value();
        }
        counts.seen += events.rows.size();
        counts.filtered += events.rows.size() - passed;
        return {};
    }

    void set_schemas(std::size_t input, const record::Schema& source) override {
        projections_[input]->set_schemas(source);
    }

  private:
    std::vector<std::unique_ptr<Projection>> projections_;  // by input
    Joins* joins_;
};

// A left event waits with an envelope of what its derived events take over:
//
//   time i64 | offset i64 | reader version u8 | has a key u8 | key | headers | with SELECT *: its bytes
//
// Each of the last three is a length (u32) and bytes.
class JoinDeriver final : public Deriver {
  public:
    JoinDeriver(std::unique_ptr<Projection> projection, bool keeps_bytes, stream::EventOperator& join,
                std::vector<stream::LateRow>& late)
        : projection_(std::move(projection)), keeps_bytes_(keeps_bytes), join_(join), late_(late) {}

    Status process(const InputRows& input, DerivedLog& log, FlowCounts& counts) override {
        const auto write_envelope = [this, &input](std::size_t i, std::string& out) { encode(input.records[i], out); };
        const auto on_over_limit = [&input, &log](std::size_t i) {
            record::count_omission({record::Omission::dead_letter, {}, input.rows.partition, input.records[i].offset});
            return log.add_dead_letter(input.records[i],
                                       "this event has more than 10000 possible partners, or 16 MiB of them");
        };
        const std::size_t late_before = late_.size();
        TRY(join_.process({input.input, input.rows, write_envelope, on_over_limit}, late_, writer(log)));
        for (stream::LateRow& row : std::span(late_).subspan(late_before))
            row.window_start_ms = static_cast<std::int64_t>(input.input);
        counts.seen += input.rows.rows.size();
        return {};
    }

    Status end_entry(DerivedLog& log, FlowCounts& counts) override {
        Result<std::string> had = join_.end_entry(writer(log));
        counts.unmatched = join_.counts().unmatched;
        counts.filtered = join_.counts().filtered;
        excess_ = TRY(std::move(had));
        return {};
    }

    void set_schemas(std::size_t input, const record::Schema& source) override {
        if (input == stream::left_side) projection_->set_schemas(source);
    }
    std::string_view excess() const override { return excess_; }

  private:
    void encode(const record::Record& event, std::string& out) const {
        WireWriter bytes(out);
        bytes.i64(event.timestamp_ms);
        bytes.i64(event.offset);
        bytes.u8(static_cast<std::uint8_t>(event.reader));
        bytes.u8(event.has_key ? 1 : 0);
        bytes.bytes(event.key);
        bytes.bytes(event.headers);
        bytes.bytes(keeps_bytes_ ? event.value : std::string_view());
    }

    static Status decode(std::string_view envelope, record::Record& event) {
        WireReader bytes(envelope);
        event.timestamp_ms = bytes.i64();
        event.offset = bytes.i64();
        event.reader = static_cast<record::ReaderVersion>(bytes.u8());
        event.has_key = bytes.u8() != 0;
        event.key = bytes.bytes();
        event.headers = bytes.bytes();
        event.has_value = true;
        event.value = bytes.bytes();
        return bytes.ok() ? Status() : Error{Errc::corrupt, "an event in the state of a join is cut short"};
    }

    stream::OnJoined writer(DerivedLog& log) {
        return [this, &log](const stream::JoinedRows& joined) { return write(joined, log); };
    }

    // Each row is an origin of its own: the join has seen to the limits of one event.
    Status write(const stream::JoinedRows& joined, DerivedLog& log) {
        origins_.resize(joined.left.size());
        for (const std::uint32_t row : joined.rows)
            TRY(decode(joined.left[row].envelope, origins_[row]));
        for (std::size_t first = 0, end = 0; first < joined.rows.size(); first = end) {
            const PartitionNo partition = joined.left[joined.rows[first]].partition;
            while (end < joined.rows.size() && joined.left[joined.rows[end]].partition == partition)
                ++end;
            const std::span<const std::uint32_t> rows = joined.rows.subspan(first, end - first);
            TRY(projection_->write(*joined.columns, rows, rows, origins_, partition, log));
        }
        return {};
    }

    std::unique_ptr<Projection> projection_;
    bool keeps_bytes_;
    stream::EventOperator& join_;
    std::vector<stream::LateRow>& late_;
    std::string excess_;
    std::vector<record::Record> origins_;
};

}  // namespace

Result<std::unique_ptr<stream::EventOperator>> open_event_operator(const FlowPlan& plan,
                                                                   const stream::StateBudget& budget,
                                                                   stream::StateReader& state, std::string prefix) {
    if (plan.over) return stream::open_over(*plan.over, budget, state, std::move(prefix));
    if (!plan.stream_join) return std::unique_ptr<stream::EventOperator>();
    stream::IntervalJoinPlan join = *plan.stream_join;
    join.waiting_max = budget.items_max;
    join.shared_cache = budget.shared_cache;
    join.drafts = budget.drafts;
    return stream::open_interval_join(std::move(join), state, std::move(prefix));
}

Result<std::unique_ptr<Deriver>> open_deriver(const FlowPlan& plan, Joins* joins, stream::EventOperator* waiting,
                                              std::vector<stream::LateRow>& late) {
    std::vector<std::unique_ptr<Projection>> projections;
    projections.push_back(TRY(Projection::open(plan.inputs[0]->id, plan.joins.schema, plan.projection)));
    if (waiting != nullptr) {
        return std::unique_ptr<Deriver>(
            std::make_unique<JoinDeriver>(std::move(projections[0]), plan.projection.keeps_bytes, *waiting, late));
    }
    for (const ProjectionPlan& select : plan.unions) {
        const record::Stream& input = *plan.inputs[projections.size()];
        projections.push_back(TRY(Projection::open(input.id, input.schema, select)));
    }
    return std::unique_ptr<Deriver>(std::make_unique<RowDeriver>(std::move(projections), joins));
}

}  // namespace weir::apply
