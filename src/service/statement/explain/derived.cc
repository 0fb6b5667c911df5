// Finds an event in a derived stream or table. A derived event has the log entry and the partition of its source, but
// not its offset. So it is looked for among that entry's offsets, by the values that the flow copies.
#include "base/text.h"
#include "binder/tokens.h"
#include "planner/flow_plan.h"
#include "record/time.h"
#include "sql/joined_row.h"
#include "statement/explain/recompute.h"

#include <algorithm>
#include <utility>

namespace weir::statement::explaining {
namespace {

constexpr std::size_t compared_values_max = 16;
constexpr std::int64_t followed_events_max = 3;  // of the events that a flow has made from one event

// Looks for one event in a derived stream or table, through one of that flow's inputs. A twin is a source event that
// has the same values as this one in all columns that the flow copies. The event counts as its own twin.
class DerivedSearch {
  public:
    DerivedSearch(Inquiry& inquiry, const record::StreamPtr& output, const sql::CreateStream& create,
                  const apply::FlowPlan& plan, std::size_t input, const Trace& source)
        : inquiry_(inquiry),
          output_(output),
          plan_(plan),
          source_(source),
          event_(*source.event),
          is_right_(plan.stream_join && input == 1),
          query_(*create.query->selects()[is_right_ ? 0 : input]),
          partition_(event_.partition + (input == 0 || is_right_ ? 0 : plan.unions[input - 1].first_partition)),
          select_(FlowSelect::of(query_.stream, query_.alias, query_.joins, query_.where.sql, output->created_at_ms)) {
        select_.flow = output->name;
        if (query_.is_from_topic) select_.terms.emplace_back("_key IS NOT NULL");
        for (const int key : query_.is_from_topic ? std::vector<int>() : create.primary_key)
            select_.terms.push_back(
                concat("(", query_.items.at(static_cast<std::size_t>(key)).value.sql, ") IS NOT NULL"));
        if (is_right_) {
            std::swap(select_.stream, select_.joins[0].name);
            std::swap(select_.alias, select_.joins[0].alias);
            select_.joins[0].kind = sql::Join::Kind::inner;
            select_.is_partner = true;
        }
        if (plan.stream_join) bound_partner_times(plan.inputs[is_right_ ? 0 : 1]->schema);
        source_rows_ =
            concat(" FROM ", sql::quoted_if_needed(select_.stream), sql::joins_text(select_.alias, {}), " WHERE ");
    }

    Result<std::vector<Step>> run() {
        const query::WrittenOffsets written = TRY(inquiry_.journal().written_by(output_->id, event_.index));
        std::optional<Step> failure = TRY(dead_letter(written));
        if (!failure && plan_.events_wait()) failure = TRY(late_event());
        if (failure) return std::vector{std::move(*failure)};
        recomputed_ = TRY(recompute(inquiry_, select_, event_));
        if (plan_.events_wait()) {
            if (recomputed_.doubt.empty()) recomputed_.doubt = TRY(inquiry_.doubt_of_late_rows(*output_, event_));
            TRY(compare_values(TRY(copied_values())));
            return find_delayed();
        }
        is_replaced_ = TRY(inquiry_.last_changes(*output_)).replaced_ms >= event_.append_ms;
        if (is_replaced_) recomputed_.doubt = "its definition has changed since the event arrived";
        if (recomputed_.stop && recomputed_.stop->fate == Fate::no_partner)
            if (std::vector<Step> steps = TRY(find_traced()); !steps.empty()) return steps;
        const auto offsets = written.ranges.find(partition_);
        if (offsets == written.ranges.end()) return absent();
        return find_in_entry(offsets->second);
    }

  private:
    // The earliest and the latest event time of a partner, in a join of two streams.
    std::pair<std::int64_t, std::int64_t> partner_times() const {
        const stream::IntervalJoinPlan& join = *plan_.stream_join;
        const std::int64_t time_ms = event_.event_time_ms;
        return is_right_ ? std::pair(time_ms - join.upper_ms, time_ms - join.lower_ms)
                         : std::pair(time_ms + join.lower_ms, time_ms + join.upper_ms);
    }

    void bound_partner_times(const record::Schema& partner) {
        if (partner.time_column() < 0) return;
        const auto [first_ms, last_ms] = partner_times();
        const std::string& column = partner.columns[static_cast<std::size_t>(partner.time_column())].name;
        select_.partner_times = concat(
            " AND ", sql::quoted_if_needed(select_.joins[0].alias), ".", sql::quoted_if_needed(column), " BETWEEN '",
            record::format_rfc3339(first_ms - 1), "' AND '", record::format_rfc3339(last_ms + 1), "'");
    }

    Result<std::optional<Step>> dead_letter(const query::WrittenOffsets& written) {
        const auto letters = written.ranges.find(dead_letter_partition);
        if (letters == written.ranges.end()) return std::optional<Step>();
        const std::string table = sql::quoted_if_needed(output_->name + "_dead_letters");
        const std::optional<Cells> row = TRY(inquiry_.first_row(
            concat("SELECT id, message FROM ", table, " WHERE id BETWEEN ", letters->second.from, " AND ",
                   letters->second.to - 1, " AND raw = (SELECT _value", source_.rows, ")")));
        if (!row) return std::optional<Step>();
        return std::optional(Step{Fate::dead_letter, Basis::recorded, row->at(1).value.text,
                                  concat("SELECT * FROM ", table, " WHERE id = ", row->at(0).value.integer)});
    }

    Result<std::optional<Step>> late_event() {
        const std::string late = concat("SELECT * FROM ", sql::quoted_if_needed(output_->name + "_late"),
                                        " WHERE partition = ", event_.partition, " AND \"offset\" = ", event_.offset,
                                        " AND stream = ", sql::quote_string(source_.relation->name));
        if (!TRY(inquiry_.first_row(late))) return std::optional<Step>();
        return std::optional(Step{Fate::late, Basis::recorded,
                                  concat("its time ", record::format_rfc3339(event_.event_time_ms),
                                         " was more than LATENESS behind the watermark when it arrived"),
                                  late});
    }

    struct Copy {
        std::string value, column;  // an expression over the event, and the column that gets it
        bool is_own = true;         // false: the column has the partner's value, which ON makes equal
    };
    // Returns the values that the flow copies unchanged from the event, by which its result can be recognised.
    Result<std::vector<Copy>> copied_values() const {
        std::vector<Copy> copies;
        const record::Schema& own = source_.relation->schema;
        const std::vector<sql::NamedShape> shapes = select_.shapes(inquiry_.visible());
        const std::vector<record::Column> reread = TRY(reread_columns(inquiry_, select_, event_));
        const auto is_own = [&](const std::string& text) {
            const auto read = sql::copied_column(text, shapes);
            return read && read->qualifier == select_.alias &&
                   std::ranges::count(reread, read->column, &record::Column::name) == 0;
        };
        std::vector<std::string> values;  // by column
        for (const sql::FlowItem& item : query_.items)
            values.push_back(item.value.sql);
        if (query_.items.at(0).is_star) {
            if (!is_right_ && !own.registered)
                copies.push_back({sql::quoted_if_needed(select_.alias) + "._value", "_value"});
            values.clear();
            for (const record::Column& column : output_->schema.columns)
                values.push_back(concat(sql::quoted_if_needed(query_.alias.empty() ? query_.stream : query_.alias), ".",
                                        sql::quoted_if_needed(column.name)));
        }
        for (std::size_t c = 0; c < values.size() && copies.size() < compared_values_max; ++c) {
            const std::string column = sql::quoted_if_needed(output_->schema.columns.at(c).name);
            if (is_own(values[c])) copies.push_back({values[c], column});
            for (const sql::Placed& term :
                 is_right_ ? sql::conjuncts(select_.joins[0].on) : std::vector<sql::Placed>()) {
                auto sides = sql::comparison(term);
                if (sides && sides->left.sql == values[c]) std::swap(sides->left, sides->right);
                if (sides && sides->op == "=" && sides->right.sql == values[c] && is_own(sides->left.sql))
                    copies.push_back({sides->left.sql, column, false});
            }
        }
        return copies;
    }

    // Leaves out the columns that are NULL in all of `rows`. A replacement may have added such a column later, and
    // comparing it with the event's value would then match nothing.
    Result<std::vector<Copy>> filled_copies(const std::vector<Copy>& copies, const std::string& rows) {
        std::string list = "SELECT 1";
        for (const Copy& copy : copies)
            append_all(list, ", count(", copy.column, ")");
        const std::optional<Cells> counts = TRY(inquiry_.first_row(list + rows));
        std::vector<Copy> filled;
        for (std::size_t c = 0; counts && c < copies.size(); ++c)
            if (counts->at(c + 1).value.integer > 0) filled.push_back(copies[c]);
        return filled;
    }

    // Builds the conditions that select the event's twins in the source, and their results in the output.
    Status compare_values(const std::vector<Copy>& copies) {
        std::string list = "SELECT 1";
        for (const Copy& copy : copies)
            append_all(list, ", ", copy.value);
        const std::optional<Cells> row = TRY(inquiry_.first_row(concat(
            list, source_rows_, place_condition(select_.alias, event_.partition, {event_.offset, event_.offset + 1}))));
        if (!row) return Error{Errc::not_found, "the event was removed while it was being explained"};
        for (std::size_t c = 0; c < copies.size(); ++c) {
            const Cell& cell = row->at(c + 1);
            // JSON can be spelled differently in a derived event.
            const bool is_json = cell.type == "JSON" || (cell.type.empty() && cell.value.text.find_first_of("[{") == 0);
            if (is_json || !cell.literal()) continue;
            append_all(same_source_, " AND ", cell.equals(concat("(", copies[c].value, ")")).value_or(""));
            append_all(same_output_, " AND ", cell.equals(copies[c].column).value_or(""));
            has_own_value_ |= copies[c].is_own && !cell.is_null();
        }
        return {};
    }

    Result<std::vector<Step>> find_in_entry(log::OffsetRange offsets) {
        query::WrittenOffsets entry = TRY(inquiry_.journal().written_by(source_.relation->id, event_.index));
        const log::OffsetRange sent = entry.ranges[event_.partition];
        std::string matches =
            concat(" FROM ", events_table(*output_), " WHERE ", place_condition("", partition_, offsets));
        const bool is_alone = sent.to - sent.from == 1;
        if (!is_alone) {
            std::vector<Copy> copies = TRY(copied_values());
            if (is_replaced_) copies = TRY(filled_copies(copies, matches));
            TRY(compare_values(copies));
            matches += same_output_;
        }
        const std::int64_t found = TRY(inquiry_.count(matches));
        if (found == 0) return absent();
        if (is_alone) return follow(matches, 0, found, Basis::recorded);
        const auto twins_in = [&](std::int64_t from, std::int64_t to) {
            return place_condition(select_.alias, event_.partition, {from, to}) + same_source_;
        };
        const std::int64_t twins = TRY(inquiry_.count(source_rows_ + twins_in(sent.from, sent.to)));
        const bool may_lack_twins =
            (entry.may_have_expired || entry.has_gaps) &&
            TRY(inquiry_.count(source_rows_ + place_condition(select_.alias, event_.partition, sent))) <
                sent.to - sent.from;
        const auto passing = [&](std::int64_t from, std::int64_t to) {
            return inquiry_.count(concat(recomputed_.from, " WHERE ", twins_in(from, to), recomputed_.where));
        };
        // A twin that has expired or was deleted in the source may still be among the matches.
        if (twins == 1 && (!may_lack_twins || (!recomputed_.obstacle() && TRY(passing(sent.from, sent.to)) == found)))
            return follow(matches, 0, found, is_replaced_ ? Basis::recomputed : Basis::recorded);

        // The flow keeps the order of a partition, so the twins that pass and the matches are in the same order.
        const std::string neighbours =
            "other events that arrived with it have the same values in the columns that the flow copies";
        if (recomputed_.obstacle()) return absent(neighbours);
        const bool multiplies = std::ranges::count(select_.joins, sql::Join::Kind::each, &sql::Join::kind) > 0;
        std::vector<Step> steps;
        if (twins == found && !multiplies) {
            steps = TRY(follow(matches, TRY(inquiry_.count(source_rows_ + twins_in(sent.from, event_.offset))), 1,
                               Basis::recorded));
        } else if (TRY(passing(sent.from, sent.to)) == found) {
            const std::int64_t before = TRY(passing(sent.from, event_.offset));
            steps = TRY(follow(matches, before, TRY(passing(event_.offset, event_.offset + 1)), Basis::recomputed));
        } else {
            return unknown("it passes the flow's conditions, but " + neighbours, "SELECT *" + matches);
        }
        for (Step& step : steps)
            step.add(neighbours + ", so it was found by its order");
        return steps;
    }

    // An event that had no partner at its arrival can be joined in any later entry.
    Result<std::vector<Step>> find_traced() {
        const query::TracedEvents traced =
            TRY(inquiry_.journal().trace(output_->id, {{source_.relation->id, {{event_.partition, event_.offset}}}},
                                         {event_.index, event_.index}, INT64_MAX));
        std::vector<Step> steps;
        for (const auto& [partition, offset] : traced.events) {
            if (std::ssize(steps) == followed_events_max) break;
            if (TRY(inquiry_.count(concat(" FROM ", events_table(*output_), " WHERE ",
                                          place_condition("", partition, {offset, offset + 1})))) > 0)
                steps.push_back(TRY(stored_step(inquiry_, output_, partition, offset, event_.index)));
        }
        return steps;
    }

    // In a join of two streams and with OVER, any later entry can write the result.
    Result<std::vector<Step>> find_delayed() {
        std::vector<std::string> parts;
        const query::WrittenOffsets later = TRY(inquiry_.journal().written_from(output_->id, event_.index));
        for (const auto& [partition, offsets] : later.ranges) {
            if (offsets.from == offsets.to || (!is_right_ && partition != partition_)) continue;
            parts.push_back(concat("SELECT _partition, _offset FROM ", events_table(*output_), " WHERE ",
                                   place_condition("", partition, offsets), same_output_));
        }
        const std::string matches = concat(" FROM (", join_with(parts, " UNION ALL "), ")");
        const std::int64_t found = parts.empty() ? 0 : TRY(inquiry_.count(matches));
        if (found > 0) {
            const std::string own = is_right_ ? "true" : concat("_partition = ", event_.partition);
            const std::int64_t twins =
                TRY(inquiry_.count(concat(" FROM (SELECT 1", source_rows_, own, same_source_, " LIMIT 2)")));
            // If the flow copies no value from a right event, the matches include left events that had no partner.
            if (twins == 1 && (!is_right_ || has_own_value_ || !plan_.stream_join->is_left_join))
                return follow(matches, 0, found, Basis::recorded);
            if (!recomputed_.stop)
                return unknown("the flow copies no values that tell this event from others", "SELECT *" + matches);
        }
        const bool lacks_partner =
            !recomputed_.padding.empty() || (recomputed_.stop && recomputed_.stop->fate == Fate::no_partner);
        if (!recomputed_.doubt.empty() || (plan_.over ? recomputed_.stop.has_value() : !lacks_partner)) return absent();
        const std::string& awaited = plan_.over ? select_.stream : select_.joins[0].name;
        const std::int64_t until_ms =
            (plan_.over ? event_.event_time_ms : partner_times().second) + query_.lateness_ms.value_or(0);
        if (TRY(inquiry_.lowest_watermark(output_->name, awaited)) > until_ms) return absent();
        return std::vector{
            Step{Fate::waiting, Basis::recomputed,
                 concat(plan_.over ? "OVER holds it" : "it has no partner yet, and waits for one",
                        " until the watermark of ", awaited, " passes ", record::format_rfc3339(until_ms)),
                 "SELECT * FROM sys.watermarks WHERE view = " + sql::quote_string(output_->name)}};
    }

    // Returns steps for the `count` matches that were made from the event. They come after `before` other matches.
    Result<std::vector<Step>> follow(const std::string& matches, std::int64_t before, std::int64_t count, Basis basis) {
        std::vector<Step> steps;
        for (const Cells& row :
             TRY(inquiry_.select(concat("SELECT _partition, _offset", matches, " ORDER BY 1, 2 LIMIT ",
                                        std::min(count, followed_events_max), " OFFSET ", before)))) {
            Step step = TRY(stored_step(inquiry_, output_, static_cast<PartitionNo>(row[0].value.integer),
                                        row[1].value.integer, event_.index));
            step.basis = basis;
            if (count > 1)
                step.add(concat("it is number ", steps.size() + 1, " of the ", count, " events made from this one"));
            if (!recomputed_.padding.empty())
                step.add(recomputed_.doubt.empty()
                             ? "recomputed: LEFT JOIN found no partner, because " + recomputed_.padding
                             : "LEFT JOIN would find no partner now, because " + recomputed_.padding);
            steps.push_back(std::move(step));
        }
        if (steps.empty()) return absent();
        return steps;
    }

    std::vector<Step> unknown(std::string why, std::string shown_by) const {
        return {Step{.detail = std::move(why),
                     .query = std::move(shown_by),
                     .trace = Trace{output_, source_.index, source_.append_ms}}};
    }

    std::vector<Step> absent(std::string_view note = {}) const {
        Step step = recomputed_.obstacle().value_or(Step{
            .detail =
                "it is not there, although it passes the flow's conditions now; it may have expired or been deleted"});
        if (!recomputed_.doubt.empty() && note.empty()) step.detail.insert(0, "it was not found there; ");
        if (!recomputed_.obstacle() && plan_.stream_join) step.detail += ", or its partner may have been late";
        step.add(note);
        return {std::move(step)};
    }

    Inquiry& inquiry_;
    const record::StreamPtr& output_;
    const apply::FlowPlan& plan_;
    const Trace& source_;
    const query::LoggedEvent& event_;
    const bool is_right_;  // the event belongs to the second stream of a join
    const sql::FlowQuery& query_;
    const PartitionNo partition_;            // of the output
    FlowSelect select_;                      // begins with the event's stream
    std::string source_rows_;                // " FROM ... WHERE "
    std::string same_source_, same_output_;  // " AND ..."
    bool has_own_value_ = false;
    bool is_replaced_ = false;  // the flow had another SELECT when it read the event
    Recomputed recomputed_;
};

// Says what has become of the row that a change of a table has written.
Status add_table_row(Inquiry& inquiry, Trace& trace, Step& step) {
    const record::Stream& table = *trace.relation;
    std::vector<std::string> names, key;
    for (const int column : table.primary_key)
        names.push_back(sql::quoted_if_needed(table.schema.columns[static_cast<std::size_t>(column)].name));
    trace.key = TRY(inquiry.first_row(concat("SELECT ", join_with(names, ", "), trace.rows))).value_or(Cells());
    for (std::size_t c = 0; c < trace.key.size(); ++c)
        if (const auto equal = trace.key[c].equals(names[c])) key.push_back(*equal);
    if (key.size() != names.size()) return {};
    const std::optional<FoundRow> row = TRY(find_row(inquiry, trace.relation, join_with(key, " AND "), trace));
    step.add(row ? "its key has " + row->text : "the table has no row with its key now");
    return {};
}

}  // namespace

Result<Step> stored_step(Inquiry& inquiry, const record::StreamPtr& relation, PartitionNo partition,
                         std::int64_t offset, LogIndex earliest) {
    Trace trace{relation, earliest};
    trace.event = TRY(inquiry.journal().locate(relation->id, partition, offset, earliest));
    const std::string rows =
        concat(" FROM ", events_table(*relation), " WHERE ", place_condition("", partition, {offset, offset + 1}));
    Step step{Fate::stored, Basis::recorded, concat(partition, ":", offset), "SELECT *" + rows};
    if (!trace.event) {
        step.add("the record of its arrival has expired, so it cannot be followed");
        return step;
    }
    trace.index = trace.event->index;
    trace.append_ms = trace.event->append_ms;
    trace.rows = rows;
    append_all(step.detail, " at ", record::format_rfc3339(trace.append_ms));
    if (relation->is_table()) TRY(add_table_row(inquiry, trace, step));
    step.trace = std::move(trace);
    return step;
}

Result<std::vector<Step>> explain_derived(Inquiry& inquiry, const apply::ViewDefinition& flow, const Trace& source) {
    if (source.relation->is_table()) return std::vector{partner_step(source)};
    const apply::Definitions& present = inquiry.visible();
    const record::StreamPtr output = present.stream(flow.name);
    const auto create = TRY(sql::parse_as<sql::CreateStream>(flow.statement));
    if (output == nullptr || !create.query)
        return Error{Errc::not_found, flow.name + " was dropped while the event was being explained"};
    if (auto unreached = unreached_step(flow, create.query->from_now, output->created_at_ms, source))
        return std::vector{std::move(*unreached)};
    const apply::FlowPlan plan =
        TRY(apply::plan_flow(create, [&present](std::string_view name) { return present.source(name); }));
    std::vector<Step> steps;
    for (std::size_t input = 0; input < plan.inputs.size(); ++input) {
        if (plan.inputs[input]->id != source.relation->id) continue;
        for (Step& step : TRY(DerivedSearch(inquiry, output, create, plan, input, source).run()))
            steps.push_back(std::move(step));
    }
    return steps;
}

}  // namespace weir::statement::explaining
