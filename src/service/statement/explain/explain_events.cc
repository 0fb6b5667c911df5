// EXPLAIN EVENTS: finds the newest events that match, and lists what each reader has made of them. It stores nothing.
#include "auth/activity.h"
#include "base/text.h"
#include "binder/companions.h"
#include "binder/tokens.h"
#include "cluster/shard_calls.h"
#include "definitions/customer_rows.h"
#include "record/time.h"
#include "statement/deleting/delete_search.h"
#include "statement/explain/inquiry.h"
#include "statement/reading/placement.h"

#include <algorithm>
#include <functional>
#include <set>
#include <tuple>
#include <utility>

namespace weir::statement {
namespace explaining {
namespace {

constexpr std::size_t steps_max = 500;  // of one event
constexpr std::int64_t newest_offsets = 1000, widening = 32;

struct Line {
    std::int64_t depth = 0;
    std::string relation, kind;
    Step step;
};

class Explanation {
  public:
    Explanation(const Run& run, const sql::ExplainEvents& asked, const query::QueryLog::Running& listed,
                Inquiry& inquiry)
        : run_(run),
          asked_(asked),
          listed_(listed),
          inquiry_(inquiry),
          request_(inquiry.request()),
          flows_(inquiry.all().flows_in_order()) {
        request_.parameters = run.request.parameters;
        request_.query_zone = run.request.query_zone;
        request_.stays_here = false;  // the condition may read other shards
    }

    Result<query::TableRows> run(Warnings& warnings) {
        const bool names_letters = TRY(find_stream());
        if (!names_letters) TRY(find_events());
        TRY(find_dead_letters(names_letters));
        std::ranges::reverse(found_);
        std::ranges::stable_sort(found_, std::greater<>(), &std::pair<std::int64_t, Step>::first);
        if (std::ssize(found_) > asked_.limit) {
            found_.resize(static_cast<std::size_t>(asked_.limit));
            found_.back().second.add("older events also match");
        }
        if (found_.empty()) {
            std::optional<Step> row = names_letters ? std::optional<Step>() : TRY(row_without_changes());
            if (!row) row = TRY(not_found());
            found_.emplace_back(0, std::move(*row));
        }
        for (auto& [time_ms, step] : found_) {
            ++number_;
            if (step.fate != Fate::dead_letter) step.add(dedup_rule());
            TRY(walk({0, stream_->name, stream_->is_table() ? "table" : "stream", std::move(step)}, time_ms));
        }
        warnings = std::move(warnings_);
        return std::move(table_);
    }

  private:
    // Returns whether the statement names the stream's dead letters.
    Result<bool> find_stream() {
        const apply::Definitions& visible = inquiry_.visible();
        std::string name = visible.declared_name(asked_.stream);
        const bool names_letters =
            visible.source(name) == nullptr && sql::companion_suffix(name) == sql::dead_letters_suffix;
        if (names_letters) name = visible.declared_name(name.substr(0, name.size() - sql::dead_letters_suffix.size()));
        stream_ = visible.stream(name);
        if (stream_ != nullptr) return names_letters;
        if (visible.flow(name) == nullptr)
            return make_error(Errc::not_found, "there is no stream or table named ", asked_.stream);
        return make_error(Errc::invalid_argument, name,
                          " is a view, and has no events: name the stream or table that it reads");
    }

    // Runs `before`, the statement's condition and `after` as one query.
    Result<std::vector<Cells>> select_matches(const std::string& before, const std::string& after) {
        auto rows = inquiry_.select(concat(before, "(", asked_.condition, ")", after), request_, &warnings_);
        if (rows) return rows;
        Error error = std::move(rows).error();
        const std::int64_t within = error.position - std::ssize(before) - 1;
        error.position =
            within >= 0 && within <= std::ssize(asked_.condition) ? asked_.condition_position + within : -1;
        return error;
    }

    // Finds one match more than the limit, to learn whether there are more. If so, it needs the newest ones. To avoid
    // sorting the whole stream, it searches a growing range at the end of each partition.
    Status find_events() {
        const std::string from =
            concat(" FROM ", events_table(*stream_), " AS ", sql::quoted_name(stream_->name), " WHERE ");
        const std::string limit = concat(" LIMIT ", asked_.limit + 1);
        std::vector<Cells> rows = TRY(select_matches("SELECT _partition, _offset" + from, limit));
        if (std::ssize(rows) > asked_.limit) {
            rows.clear();
            const query::LogSnapshot stored = TRY(inquiry_.journal().snapshot(stream_->id));
            for (const auto& [partition, bound] : stored.bounds) {
                std::vector<Cells> newest;
                for (std::int64_t first = bound.end_offset, back = newest_offsets;
                     first > bound.start_offset && std::ssize(newest) <= asked_.limit; back *= widening) {
                    first = bound.end_offset - back;
                    newest = TRY(select_matches(concat("SELECT _partition, _offset, _append_time", from,
                                                       "_partition = ", partition, " AND _offset >= ", first, " AND "),
                                                " ORDER BY 2 DESC" + limit));
                }
                rows.insert(rows.end(), newest.begin(), newest.end());
            }
            std::ranges::sort(rows, {},
                              [](const Cells& row) { return std::pair(row[2].value.integer, row[1].value.integer); });
            rows.erase(rows.begin(), rows.end() - std::min<std::ptrdiff_t>(std::ssize(rows), asked_.limit + 1));
        }
        for (const Cells& row : rows) {
            Step step = TRY(
                stored_step(inquiry_, stream_, static_cast<PartitionNo>(row[0].value.integer), row[1].value.integer));
            const std::int64_t time_ms = step.trace ? step.trace->append_ms : 0;
            found_.emplace_back(time_ms, std::move(step));
        }
        return {};
    }

    // Returns the ids of the dead letters whose JSON meets the condition, newest first.
    Result<std::vector<std::string>> matching_letters(const std::string& table) {
        sql::DeleteRows deletion;
        deletion.name = stream_->name;
        deletion.condition = asked_.condition;
        const Run searching{run_.context, run_.caller, request_, run_.sink};
        DeleteSearch search(searching, deletion, listed_);
        Doomed letters{table, {}};
        const Status searched = search.names_places() ? Status() : search.find_dead_letters(*stream_, letters);
        if (!searched && is_fatal(searched.error())) return searched.error();
        has_untested_letters_ = !searched || !letters.note.empty();
        std::vector<std::string> ids;
        for (auto one = letters.offsets.rbegin(); one != letters.offsets.rend() && std::ssize(ids) <= asked_.limit;
             ++one)
            ids.push_back(std::to_string(one->second));
        return ids;
    }

    Status find_dead_letters(bool names_letters) {
        const std::string table = concat(stream_->name, sql::dead_letters_suffix);
        const std::string from = concat(" FROM ", sql::quoted_if_needed(table), " WHERE ");
        std::vector<std::string> ids;
        if (names_letters) {
            for (const Cells& row :
                 TRY(select_matches("SELECT id" + from, concat(" ORDER BY 1 DESC LIMIT ", asked_.limit + 1))))
                ids.push_back(row[0].shown());
        } else {
            ids = TRY(matching_letters(table));
        }
        std::ranges::reverse(ids);
        for (const std::string& id : ids) {
            const std::optional<Cells> row = TRY(inquiry_.first_row(
                concat("SELECT received_at, reason, message, (SELECT resent_at FROM sys.resent WHERE stream = ",
                       sql::quote_string(stream_->name), " AND id = ", id, ")", from, "id = ", id)));
            if (!row) continue;
            const std::int64_t time_ms = row->at(0).value.integer;
            Step step{Fate::dead_letter, Basis::recorded,
                      concat("rejected at ", record::format_rfc3339(time_ms), " as ", row->at(1).value.text, ": ",
                             row->at(2).value.text),
                      concat("SELECT *", from, "id = ", id)};
            if (!row->at(3).is_null()) step.add("it was resent at " + record::format_rfc3339(row->at(3).value.integer));
            found_.emplace_back(time_ms, std::move(step));
        }
        return {};
    }

    // RETAIN removes a table's changes and keeps its rows, so a row can match although no change does.
    Result<std::optional<Step>> row_without_changes() {
        if (!stream_->is_table()) return std::optional<Step>();
        const std::string from = concat(" FROM ", sql::quoted_if_needed(stream_->name), " WHERE ");
        const auto rows = select_matches("SELECT 1" + from, " LIMIT 1");  // fails for columns that only changes have
        if (!rows && is_fatal(rows.error())) return rows.error();
        if (!rows || rows.value().empty()) return std::optional<Step>();
        return std::optional(Step{Fate::row_found, Basis::recorded,
                                  "a row matches, but no stored change does, so it cannot be followed; RETAIN "
                                  "removes a table's changes and keeps its rows",
                                  concat("SELECT *", from, asked_.condition)});
    }

    Result<Step> not_found() {
        Step step{Fate::not_found, Basis::unknown,
                  "no stored event or dead letter matches; it may never have arrived, or have been refused or deleted"};
        std::optional<std::int64_t> oldest_ms;
        bool has_expired = false;
        const query::LogSnapshot stored = TRY(inquiry_.journal().snapshot(stream_->id));
        for (const auto& [partition, bound] : stored.bounds) {
            has_expired |= bound.start_offset > 0;
            const auto first = TRY(inquiry_.first_row(
                concat("SELECT _append_time FROM ", events_table(*stream_), " WHERE _partition = ", partition)));
            if (first && !first->at(0).is_null())
                oldest_ms = std::min(oldest_ms.value_or(INT64_MAX), first->at(0).value.integer);
        }
        step.add(oldest_ms ? "the oldest stored event arrived at " + record::format_rfc3339(*oldest_ms)
                           : "the stream is empty");
        if (has_expired) step.add("older events have expired or were deleted");
        if (stream_->schema.on_error == record::OnError::reject) step.add("ON ERROR REJECT keeps no dead letters");
        for (const record::Mask& mask : stream_->schema.masks) {
            step.add(mask.kind == record::Mask::Kind::hash
                         ? concat("MASK stores ", mask.path_text, " as a hash, so compare it with mask_hash('...')")
                         : concat("MASK changes ", mask.path_text, " before it is stored"));
        }
        if (has_untested_letters_) {
            step.add("some dead letters cannot be tested with this condition");
            step.query = "SELECT * FROM " + sql::quoted_if_needed(concat(stream_->name, sql::dead_letters_suffix));
        }
        for (const Warning& warning : warnings_)
            step.add(warning.text);
        return step;
    }

    // The user may be looking for a duplicate, which leaves no trace. So the answer names the rule that drops them.
    std::string dedup_rule() const {
        std::vector<std::string> names;
        for (const int column : stream_->schema.dedup_key)
            names.push_back(stream_->schema.columns[static_cast<std::size_t>(column)].name);
        if (names.empty()) return {};
        return concat("DEDUP KEY (", join_with(names, ", "), ") WITHIN ",
                      record::format_duration(stream_->schema.dedup_within_ms),
                      stream_->schema.dedup_if_identical ? " IF IDENTICAL" : "", " drops repeats without a trace");
    }

    // Adds the rows of one event to the answer, depth first, so that each relation comes before its readers.
    Status walk(Line root, std::int64_t arrived_ms) {
        std::vector<Line> left{std::move(root)};
        for (std::size_t count = 1; !left.empty(); ++count) {
            Line line = std::move(left.back());
            left.pop_back();
            if (count > steps_max) {
                line = {1,
                        {},
                        {},
                        {Fate::not_explained, Basis::unknown,
                         concat("only ", steps_max, " steps are listed; explain the event in a later stream")}};
                left.clear();
            }
            if (line.step.trace) {
                std::vector<Line> readers = TRY(readers_of(*line.step.trace, line.depth + 1));
                left.insert(left.end(), std::make_move_iterator(readers.rbegin()),
                            std::make_move_iterator(readers.rend()));
            }
            if (line.depth == 0 && line.step.trace && TRY(inquiry_.last_changes(*stream_)).defined_ms >= arrived_ms)
                line.step.add(
                    "its definition has changed since, and recomputed steps read the event by the present one");
            table_.rows.push_back({query::number_or_null(number_), query::number_or_null(line.depth),
                                   query::text_or_null(line.relation), query::text_or_null(line.kind),
                                   query::text_or_null(enum_name(line.step.fate)),
                                   query::text_or_null(enum_name(line.step.basis)),
                                   query::text_or_null(line.step.detail), query::text_or_null(line.step.query)});
        }
        return {};
    }

    Result<std::vector<Line>> readers_of(const Trace& source, std::int64_t depth) {
        std::vector<Line> lines;
        std::int64_t hidden = 0;
        for (const apply::ViewPtr& flow : flows_) {
            if (std::ranges::count(flow->sources, source.relation->id) == 0) continue;
            if (inquiry_.visible().flow(flow->name) == nullptr ||
                apply::hides_quotes(inquiry_.all(), run_.caller.streams, flow->name)) {
                ++hidden;
                continue;
            }
            for (Step& step : TRY(explain_flow(*flow, source)))
                lines.push_back({depth, flow->name, apply::flow_kind_name(flow->kind), std::move(step)});
        }
        const auto [sinks, is_new] = sinks_.try_emplace(source.relation->name);
        if (is_new && run_.context.sinks_of) sinks->second = run_.context.sinks_of(source.relation->name);
        for (const SinkState& sink : sinks->second)
            lines.push_back({depth, sink.name, "sink", explain_sink(inquiry_, sink, source)});
        if (!commits_) commits_ = read_group_commits(inquiry_);
        if (!*commits_ && is_fatal(commits_->error())) return commits_->error();
        if (!*commits_ && source.event)
            lines.push_back({depth, {}, "consumer group", {.detail = commits_->error().detail}});
        for (auto& [group, step] :
             *commits_ ? explain_groups(commits_->value(), source) : std::map<std::string, Step>())
            lines.push_back({depth, group, "consumer group", std::move(step)});
        if (hidden > 0)
            lines.push_back(
                {depth,
                 {},
                 {},
                 {Fate::hidden, Basis::unknown, "this key's scope hides " + people_count_of(hidden, "reader")}});
        return lines;
    }

    // `unknown` is the trace to use if the event's place in the flow cannot be found.
    Result<std::vector<Step>> steps_in(const apply::ViewDefinition& flow, const Trace& source, const Trace& unknown) {
        switch (flow.type) {
            case apply::FlowType::refreshed_view:
                return std::vector{TRY(explain_refreshed(inquiry_, flow, source))};
            case apply::FlowType::change_stream:
                return std::vector{Step{Fate::not_explained,
                                        Basis::unknown,
                                        concat("it has a record for each change of a row of ", source.relation->name),
                                        {},
                                        unknown}};
            case apply::FlowType::aggregation:
            case apply::FlowType::row_view:
                if (source.rows.empty()) break;
                return std::vector{TRY(explain_view(inquiry_, flow, source))};
            case apply::FlowType::derived_stream:
            case apply::FlowType::waiting_stream:
            case apply::FlowType::declared_table:
            case apply::FlowType::derived_table:
                if (source.rows.empty() && !source.relation->is_table()) break;
                return explain_derived(inquiry_, flow, source);
        }
        return std::vector{Step{Fate::not_explained,
                                Basis::unknown,
                                concat("its place in ", source.relation->name, " is not known"),
                                {},
                                unknown}};
    }

    Result<std::vector<Step>> explain_flow(const apply::ViewDefinition& flow, const Trace& source) {
        const record::StreamPtr relation = inquiry_.visible().source(flow.name);
        const Trace unknown{relation, source.index, source.append_ms};
        inquiry_.use_rules_of(&flow);
        Result<std::vector<Step>> explained = steps_in(flow, source, unknown);
        inquiry_.use_rules_of(nullptr);
        if (!explained && is_fatal(explained.error())) return explained;
        if (!explained)
            explained = std::vector{
                Step{.detail = "a query for this step failed: " + explained.error().detail, .trace = unknown}};
        const bool is_newer = TRY(inquiry_.last_changes(*relation)).defined_ms >= source.append_ms;
        const catalog::HealthReport::Ptr health = run_.context.catalog.health();
        catalog::Fault fault;  // the worst, except an omission: the step itself says if this event was left out
        for (const catalog::Fault& one : health->faults_of(flow.name))
            if (fault.health == catalog::Health::current && one.fails != catalog::Fails::omission) fault = one;
        for (Step& step : explained.value()) {
            if (is_newer && step.basis == Basis::recomputed)
                step.add("its definition has changed since the event arrived");
            if (fault.health != catalog::Health::current && !flow.state.is_stopped())
                step.add(fault.message_for(run_.caller.streams));
        }
        return explained;
    }

    const Run& run_;
    const sql::ExplainEvents& asked_;
    const query::QueryLog::Running& listed_;
    Inquiry& inquiry_;
    Request request_;  // for queries with the statement's condition
    const std::vector<apply::ViewPtr> flows_;
    record::StreamPtr stream_;
    Warnings warnings_;
    std::vector<std::pair<std::int64_t, Step>> found_;  // each with its time of arrival
    bool has_untested_letters_ = false;
    std::map<std::string, std::vector<SinkState>> sinks_;  // by relation
    std::optional<Result<std::vector<GroupCommit>>> commits_;
    std::int64_t number_ = 0;  // of the event that is being explained
    query::TableRows table_{explanation_table,
                            query::typed_columns("event INTEGER, depth INTEGER, relation TEXT, kind TEXT, outcome "
                                                 "TEXT, basis TEXT, detail TEXT, query TEXT"),
                            {}};
};

}  // namespace
}  // namespace explaining

Result<query::TableRows> explain_here(const Run& run, const sql::ExplainEvents& explain, Warnings& warnings) {
    const Context& context = run.context;
    if (context.disk == nullptr) return Error{Errc::unsupported, "EXPLAIN EVENTS needs a server that stores events"};
    query::QueryLog::Running listed(context.queries.log(), context.clock, asker_of(run.caller), run.request.text,
                                    run.request.arrived_us);
    const auto explained = [&]() -> Result<query::TableRows> {
        TRY(wait_for_writes(context, run.request, (run.request.deadline_us() - context.clock.monotonic_us()) / 1000));
        explaining::Inquiry inquiry(run, listed,
                                    TRY(query::JournalLookUp::open(*context.disk, context.catalog.home().data_dir())));
        return explaining::Explanation(run, explain, listed, inquiry).run(warnings);
    };
    Result<query::TableRows> table = explained();
    TRY(listed.end(table ? Status() : Status(table.error())));
    return table;
}

Outcome perform(const Run& run, const sql::ExplainEvents& explain) {
    std::optional<ShardId> other;
    if (cluster::is_sharded(run.context.shards)) {
        const ShardId shard = TRY(place_query(run, "SELECT 1 FROM " + sql::quoted_name(explain.stream))).shard;
        if (shard != run.context.shards->own()) other = shard;
    }
    Warnings warnings;
    const query::TableRows table =
        TRY(other ? explain_in_shard(run, *other, warnings) : explain_here(run, explain, warnings));
    std::set<std::string> read;
    for (const std::vector<query::OwnedValue>& row : table.rows)
        if ((row[3].text == "stream" || row[3].text == "table" || row[3].text == "view") &&
            read.insert(row[2].text).second)
            run.context.auth.activity().note_read(run.caller, "query", row[2].text);
    Request request = run.request;
    request.parameters.clear();
    request.stays_here = true;
    auto summary = read_rows({run.context, run.caller, request, run.sink, true, &table}, run.context.queries,
                             concat("SELECT * FROM ", explanation_table), run.sink);
    if (summary) add_all(summary.value().warnings, warnings);
    return {std::move(summary)};
}

}  // namespace weir::statement
