#include "statement/explain/recompute.h"

#include "base/text.h"
#include "binder/tokens.h"
#include "definitions/tables.h"
#include "record/time.h"
#include "sql/flow_reads.h"
#include "sql/joined_row.h"
#include "syntax/parser.h"

#include <algorithm>
#include <set>
#include <span>
#include <utility>

namespace weir::statement::explaining {
namespace {

constexpr std::size_t operands_max = 4;  // whose values are shown

std::vector<std::string> terms_of(const std::string& condition) {
    std::vector<std::string> terms;
    for (const sql::Placed& term : condition.empty() ? std::vector<sql::Placed>() : sql::conjuncts({condition}))
        terms.push_back(term.sql);
    return terms;
}

// Returns the first few columns and members that an expression reads, as they are spelled in it.
std::vector<std::string> operands_of(const std::string& expression) {
    const auto parsed = syntax::read_expression(expression, syntax::Grammar::weir);
    std::vector<std::string> operands;
    if (!parsed) return operands;
    const std::vector<sql::Token>& tokens = parsed.value().tokens;
    for (std::vector<const syntax::Expr*> left{parsed.value().root}; !left.empty() && operands.size() < operands_max;) {
        const syntax::Expr& part = *left.back();
        left.pop_back();
        if (part.kind != syntax::Kind::column && !part.is(syntax::Op::member) && !part.is(syntax::Op::member_value)) {
            left.insert(left.end(), part.args.rbegin(), part.args.rend());
            continue;
        }
        const sql::Token& first = tokens[part.span.first];
        std::string text = expression.substr(first.position, tokens[part.span.last - 1].end() - first.position);
        if (!first.is_one_of({"true", "false"}) && std::ranges::count(operands, text) == 0)
            operands.push_back(std::move(text));
    }
    return operands;
}

// Returns "status is 'PAID'" for each operand, and the query for that.
Result<Step> show_operands(Inquiry& inquiry, const std::string& expression, const std::string& rows) {
    const std::vector<std::string> operands = operands_of(expression);
    Step step{Fate::filtered, Basis::recomputed};
    step.query = concat("SELECT ", operands.empty() ? expression : join_with(operands, ", "), rows);
    const std::optional<Cells> row = TRY(inquiry.first_row(step.query));
    for (std::size_t c = 0; row && c < operands.size(); ++c)
        append_all(step.detail, c == 0 ? ": " : ", ", operands[c], " is ", row->at(c).shown());
    return step;
}

// A term of ON that gives a column of the table's key: `column op value`.
struct KeyTerm {
    std::string column, op, value;
};

class Recomputation {
  public:
    Recomputation(Inquiry& inquiry, const FlowSelect& select, const query::LoggedEvent& event)
        : inquiry_(inquiry),
          select_(select),
          event_(event),
          shapes_(select.shapes(inquiry.visible())),
          where_(" WHERE " + place_condition(select.alias, event.partition, {event.offset, event.offset + 1})),
          result_{" FROM " + sql::quoted_if_needed(select.stream)} {
        if (select.alias != select.stream) result_.from += sql::joins_text(select.alias, {});
        for (const std::string& term : select.terms)
            append_all(result_.where, " AND (", term, ")");
    }

    Result<Recomputed> run() {
        const Status done = run_steps();
        if (!done && is_fatal(done.error())) return done.error();
        if (!done) result_.doubt = "its definition fails as a query: " + done.error().detail;
        return std::move(result_);
    }

  private:
    // The terms that read only the event are tested first, because their result does not depend on a table's past.
    // For an event of the joined stream, WHERE is tested only after the join.
    Status run_steps() {
        TRY(check_paths());
        std::vector<std::string> own, joined;
        for (const std::string& term : select_.terms)
            (select_.joins.empty() ||
                     (!select_.is_partner && qualifiers_in(term, shapes_.size()) == std::set{select_.alias})
                 ? own
                 : joined)
                .push_back(term);
        result_.stop = TRY(first_false(result_.from, own));
        for (std::size_t j = 0; j < select_.joins.size() && !result_.stop; ++j)
            TRY(select_.joins[j].kind == sql::Join::Kind::each ? expand(select_.joins[j]) : join(j));
        if (!result_.stop) result_.stop = TRY(first_false(result_.from, joined));
        return {};
    }

    // Whether the column decides if the event passes, or which group it joins.
    bool decides(const record::Column& column) const {
        std::vector<std::string> expressions = select_.terms;
        expressions.insert(expressions.end(), select_.group_keys.begin(), select_.group_keys.end());
        for (const sql::Join& one : select_.joins)
            expressions.push_back(one.on.sql);
        return std::ranges::any_of(expressions, [&](const std::string& expression) {
            const Result<sql::Reads> reads = sql::expression_reads(expression, shapes_);
            return !reads || std::ranges::any_of(reads.value().columns, [&](const sql::ColumnRead& read) {
                return read.qualifier == select_.alias && read.column == column.name;
            });
        });
    }

    // Sets a doubt if a deciding column takes its value from a later path, which the flow may not have known. The flow
    // has always read a column's first path.
    Status check_paths() {
        for (const record::Column& column : TRY(reread_columns(inquiry_, select_, event_))) {
            if (!decides(column)) continue;
            std::vector<std::string> lacks;
            for (const record::ColumnPath& path : column.paths())
                lacks.push_back(concat("(CAST(_value AS TEXT) ->> ", sql::quote_string(path.text), ") IS NULL"));
            const std::string uses_later_path = concat(" AND ", lacks[0], " AND NOT (", join_with(lacks, " AND "), ")");
            const Result<bool> is_new = has_row(result_.from + where_ + uses_later_path);
            if (!is_new && is_fatal(is_new.error())) return is_new.error();
            if (!is_new || is_new.value() || inquiry_.visible().source(select_.stream)->schema.registered)
                result_.doubt = concat("the path from which ", column.name,
                                       " has its value may have been added after the flow read the event");
        }
        return {};
    }

    // Returns the aliases of the relations that an expression reads. Only the first `sources` relations are in scope.
    std::set<std::string> qualifiers_in(const std::string& expression, std::size_t sources) const {
        std::set<std::string> found;
        const Result<sql::Reads> reads = sql::expression_reads(expression, std::span(shapes_).first(sources));
        for (const sql::ColumnRead& read : reads ? reads.value().columns : std::vector<sql::ColumnRead>())
            found.insert(read.qualifier);
        return found;
    }

    Result<bool> has_row(const std::string& rows) { return TRY(inquiry_.first_row("SELECT 1" + rows)).has_value(); }

    Result<std::optional<Step>> first_false(const std::string& from, const std::vector<std::string>& terms) {
        return first_false_term(inquiry_, from + where_, terms);
    }

    Status expand(const sql::Join& each) {
        const std::string before = result_.from;
        result_.from += sql::joins_text("", {each});
        if (TRY(has_row(result_.from + where_))) return {};
        Step step = TRY(show_operands(inquiry_, each.on.sql, before + where_));
        step.detail = concat("json_each(", each.on.sql, ") has no elements", step.detail);
        result_.stop = std::move(step);
        return {};
    }

    // Adds one join to the result's FROM, and notes a missing partner as a stop or, in a LEFT JOIN, as padding.
    Status join(std::size_t number) {
        const sql::Join& written = select_.joins[number];
        sql::Join met = written;
        met.kind = sql::Join::Kind::inner;
        met.only_filters = false;
        Step missing{Fate::no_partner, Basis::recomputed};
        const bool is_pinned = TRY(pin_partner(number, met, missing));
        if (!missing.detail.empty() && written.kind == sql::Join::Kind::inner && !written.only_filters &&
            !written.discards_unmatched)
            TRY(check_later_partner(written));
        if (!select_.partner_times.empty()) met.on.sql = concat("(", met.on.sql, ")", select_.partner_times);
        const std::string paired = result_.from + sql::joins_text("", {met});
        if (missing.detail.empty() && !is_pinned && !TRY(has_row(paired + where_))) {
            missing.detail = concat("nothing in ", written.name, " matches ", written.on.sql);
            missing.query = concat("SELECT *", paired, where_);
        }
        if (missing.detail.empty() && is_pinned) {
            if (const std::optional<Step> unmet = TRY(first_false(paired, terms_of(written.on.sql)))) {
                missing.detail = concat("for its row in ", written.name, ", ", unmet->detail);
                missing.query = unmet->query;
            }
        }
        if (is_pinned) met.on.sql += missing.detail.empty() ? "" : " AND false";
        met.kind = written.kind;
        met.only_filters = written.only_filters;
        result_.from += sql::joins_text("", {met});
        const bool is_left = written.kind == sql::Join::Kind::left;
        if (!missing.detail.empty() && !is_left) {
            result_.stop = std::move(missing);
        } else if (is_left && !written.only_filters) {
            if (result_.padding.empty()) result_.padding = missing.detail;
        } else if (is_left && missing.detail.empty() && !TRY(has_row(result_.from + where_))) {
            result_.stop = {Fate::filtered, Basis::recomputed,
                            concat("ANTI JOIN drops it, because it has a partner in ", written.name),
                            concat("SELECT *", paired, where_)};
        }
        return {};
    }

    // WAIT or RESEND may have joined an event that had no partner at its arrival.
    Status check_later_partner(const sql::Join& join) {
        if (TRY(has_row(concat(" FROM sys.omissions WHERE view = ", sql::quote_string(select_.flow),
                               " AND reason = 'no_partner' AND partition = ", event_.partition,
                               " AND \"offset\" = ", event_.offset))))
            return {};
        if (TRY(has_row(result_.from + sql::joins_text("", {join}) + where_)))
            result_.doubt = concat(join.name, " has a partner for it now, which WAIT or RESEND may have joined");
        return {};
    }

    // Returns a term of ON for each column of the table's key, or none if ON does not give the whole key.
    std::vector<KeyTerm> key_terms(std::size_t number, const record::Stream& table) const {
        const sql::Join& written = select_.joins[number];
        std::vector<KeyTerm> terms;
        for (const int part : table.primary_key) {
            const std::string& column = table.schema.columns.at(static_cast<std::size_t>(part)).name;
            const char wanted = written.is_asof && part == table.primary_key.back() ? '<' : '=';
            const auto gives_key = [&](const std::string& side, const std::string& other) {
                const auto read = sql::copied_column(side, std::span(shapes_).first(number + 2));
                return read && read->qualifier == written.alias && read->column == column && read->member.empty() &&
                       !qualifiers_in(other, number + 2).contains(written.alias);
            };
            for (const sql::Placed& term : sql::conjuncts(written.on)) {
                std::optional<sql::Comparison> sides = sql::comparison(term);
                if (sides && gives_key(sides->right.sql, sides->left.sql)) {
                    std::swap(sides->left, sides->right);
                    if (sides->op != "=") sides->op[0] = sides->op[0] == '<' ? '>' : '<';
                }
                if (!sides || sides->op[0] != wanted || !gives_key(sides->left.sql, sides->right.sql)) continue;
                terms.push_back({column, sides->op, sides->right.sql});
                break;
            }
        }
        return terms.size() == table.primary_key.size() ? terms : std::vector<KeyTerm>();
    }

    // Narrows the join `met` to the row that the event's key had when the flow read the event. If there was no such
    // row, `missing` says why. Returns false, and leaves `met` alone, unless the event looks up exactly one key.
    Result<bool> pin_partner(std::size_t number, sql::Join& met, Step& missing) {
        const record::StreamPtr table = inquiry_.visible().source(met.name);
        if (table == nullptr || !table->is_table()) return false;
        const std::vector<KeyTerm> terms = key_terms(number, *table);
        std::vector<std::string> values;
        values.reserve(terms.size());
        for (const KeyTerm& term : terms)
            values.push_back(term.value);
        std::vector<Cells> keys;
        if (!terms.empty())
            keys = TRY(
                inquiry_.select(concat("SELECT DISTINCT ", join_with(values, ", "), result_.from, where_, " LIMIT 2")));
        query::WrittenOffsets later;
        if (!table->view)
            later =
                TRY(inquiry_.journal().written_from(table->id, LogIndex(event_.index.value + 1), select_.created_ms));
        if (keys.size() != 1 ||
            !std::ranges::all_of(keys[0], [](const Cell& cell) { return cell.literal().has_value(); })) {
            const auto has_changes = [](const auto& one) { return one.second.from < one.second.to; };
            if (table->view || later.may_have_expired || later.has_gaps ||
                std::ranges::any_of(later.ranges, has_changes))
                result_.doubt = concat(table->name, " may have changed since the flow read the event");
            return false;
        }
        const std::string own = sql::quoted_if_needed(met.alias);
        std::string key, words;
        for (std::size_t c = 0; c < terms.size(); ++c) {
            append_all(key, c == 0 ? "" : " AND ", own, ".", sql::quoted_if_needed(terms[c].column), " ", terms[c].op,
                       " ", keys[0][c].literal().value_or(""));
            append_all(words, c == 0 ? "" : " and ", terms[c].column, terms[c].op == "=" ? "" : " " + terms[c].op, " ",
                       keys[0][c].shown());
            if (keys[0][c].is_null())
                missing.detail = concat(terms[c].value, " is NULL, which matches no row of ", table->name);
        }
        const bool is_asof = std::exchange(met.is_asof, false);
        met.on.sql = key;
        if (!missing.detail.empty()) {
            missing.query = concat("SELECT ", join_with(values, ", "), result_.from, where_);
            return true;
        }
        if (table->view) result_.doubt = concat(table->name, " is a view, whose earlier rows are not recorded");
        if (later.may_have_expired) result_.doubt = concat("the changes of ", table->name, " since then have expired");
        if (result_.doubt.empty() && TRY(pin_earlier_row(*table, later, is_asof, words, met, missing))) return true;

        const std::string last = concat(own, ".", sql::quoted_if_needed(terms.back().column));
        const std::string rows = concat(" FROM ", sql::quoted_if_needed(table->name), " AS ", own, " WHERE ", key);
        const std::optional<Cells> row = TRY(inquiry_.first_row(concat("SELECT ", last, rows, " ORDER BY 1 DESC")));
        if (row && is_asof) append_all(met.on.sql, " AND ", row->at(0).equals(last).value_or("true"));
        if (row) return true;
        missing.detail = concat(table->name, " has no row with ", words);
        missing.query = "SELECT *" + rows;
        if (later.has_gaps) result_.doubt = concat("DELETE has erased rows of ", table->name);
        return true;
    }

    // As pin_partner(), but finds the earlier row in the table's changes. Returns false if the present row must be
    // used, because the key has not changed since or its earlier row is unknown.
    Result<bool> pin_earlier_row(const record::Stream& table, const query::WrittenOffsets& later, bool is_asof,
                                 const std::string& words, sql::Join& met, Step& missing) {
        const std::string changes =
            concat(" FROM ", events_table(table), " AS ", sql::quoted_if_needed(met.alias), " WHERE ", met.on.sql);
        std::set<query::LoggedEvent> after, before;  // from each partition, the nearest change
        const auto add_nearest = [&](PartitionNo partition, log::OffsetRange offsets, bool is_after) -> Status {
            if (offsets.from >= offsets.to) return {};
            const std::optional<Cells> row = TRY(
                inquiry_.first_row(concat("SELECT _offset", changes, " AND ", place_condition("", partition, offsets),
                                          " ORDER BY 1", is_after ? "" : " DESC")));
            if (!row) return {};
            const auto change = TRY(inquiry_.journal().locate(table.id, partition, row->at(0).value.integer));
            if (!change)
                return Error{Errc::not_found, "a change of " + table.name + " expired while it was being read"};
            (is_after ? after : before).insert(*change);
            return {};
        };
        for (const auto& [partition, offsets] : later.ranges)
            TRY(add_nearest(partition, offsets, true));
        if (after.empty()) return false;
        bool has_expired = false;
        const query::LogSnapshot stored = TRY(inquiry_.journal().snapshot(table.id));
        for (const auto& [partition, bound] : stored.bounds) {
            has_expired |= bound.start_offset > 0;
            TRY(add_nearest(partition, {bound.start_offset, later.ranges.at(partition).from}, false));
        }
        const std::int64_t changed_ms = after.begin()->append_ms;
        const std::string delay = people_duration_ms(static_cast<double>(changed_ms - event_.append_ms)) + " later";
        // In a derived table the latest event time wins, and not the last change.
        if (before.empty() ? has_expired || later.has_gaps : table.is_derived || is_asof) {
            result_.doubt = concat(table.name, " changed ", words, " ", delay, ", and what it had before is not known");
        } else if (changed_ms == select_.created_ms) {
            result_.doubt = concat(table.name, " changed ", words, " just as the flow was created");
        }
        if (!result_.doubt.empty()) return false;
        missing.query = "SELECT _append_time, *" + changes;
        if (!before.empty()) {
            const query::LoggedEvent& last = *before.rbegin();
            const std::string place = place_condition(met.alias, last.partition, {last.offset, last.offset + 1});
            if (TRY(has_row(concat(changes, " AND ", place, " AND _deleted IS NOT TRUE")))) {
                met.name = concat(table.name, apply::changes_suffix);
                met.on.sql = place;
                return true;
            }
        }
        missing.detail = concat(table.name, " got ", words, before.empty() ? "" : " again", " only ", delay);
        return true;
    }

    Inquiry& inquiry_;
    const FlowSelect& select_;
    const query::LoggedEvent& event_;
    const std::vector<sql::NamedShape> shapes_;
    const std::string where_;  // selects the event
    Recomputed result_;
};

}  // namespace

Result<std::optional<Step>> first_false_term(Inquiry& inquiry, std::string rows,
                                             const std::vector<std::string>& terms) {
    const auto has_row = [&inquiry](const std::string& some) -> Result<bool> {
        return TRY(inquiry.first_row("SELECT 1" + some)).has_value();
    };
    if (terms.empty() || TRY(has_row(concat(rows, " AND (", join_with(terms, ") AND ("), ")"))))
        return std::optional<Step>();
    for (const std::string& term : terms) {
        if (TRY(has_row(concat(rows, " AND (", term, ")")))) {
            append_all(rows, " AND (", term, ")");
            continue;
        }
        const std::optional<Cells> result = TRY(inquiry.first_row(concat("SELECT ", term, rows)));
        if (!result) break;
        Step step = TRY(show_operands(inquiry, term, rows));
        step.detail = concat(term, result->at(0).is_null() ? " is NULL" : " is false", step.detail);
        return std::optional(std::move(step));
    }
    return Error{Errc::conflict, "the event or its partner was changed while it was being explained"};
}

FlowSelect FlowSelect::of(const std::string& stream, const std::string& alias, std::vector<sql::Join> joins,
                          const std::string& where, std::int64_t created_ms) {
    return {stream, alias.empty() ? stream : alias, std::move(joins), terms_of(where), created_ms};
}

std::vector<sql::NamedShape> FlowSelect::shapes(const apply::Definitions& present) const {
    return sql::flow_sources(stream, alias, joins, [&present](std::string_view name) { return present.source(name); });
}

std::optional<Step> Recomputed::obstacle() const {
    if (doubt.empty()) return stop;
    Step step{.detail = doubt};
    if (stop) step = {.detail = concat(doubt, "; as of now, ", stop->detail), .query = stop->query};
    return step;
}

Result<std::vector<record::Column>> reread_columns(Inquiry& inquiry, const FlowSelect& select,
                                                   const query::LoggedEvent& event) {
    std::vector<record::Column> columns;
    const record::StreamPtr stream = inquiry.visible().source(select.stream);
    if (stream == nullptr) return columns;
    if (TRY(inquiry.last_changes(*stream)).defined_ms < std::max(event.append_ms, select.created_ms)) return columns;
    for (const record::Column& column : stream->schema.columns)
        if (!column.further_paths.empty()) columns.push_back(column);
    return columns;
}

Result<Recomputed> recompute(Inquiry& inquiry, const FlowSelect& select, const query::LoggedEvent& event) {
    return Recomputation(inquiry, select, event).run();
}

std::optional<Step> unreached_step(const apply::ViewDefinition& flow, bool is_from_now, std::int64_t created_ms,
                                   const Trace& source) {
    Step step{Fate::not_reached, Basis::recorded};
    step.query = "EXPLAIN VIEW " + sql::quoted_if_needed(flow.name);
    const apply::FlowState& state = flow.state;
    if (state.is_building()) {
        step.detail = "it is still being built";
    } else if (is_from_now && source.append_ms <= created_ms) {
        step.detail = "it began FROM NOW at " + record::format_rfc3339(created_ms);
        if (source.append_ms == created_ms) step = {.detail = step.detail + ", the moment of the event's arrival"};
    } else if (state.is_stopped() && source.append_ms > state.stopped_ms && state.stopped_ms != 0) {
        step.detail = "it had stopped before the event arrived: " + state.reason;
    } else if (state.is_stopped() && (source.append_ms >= state.stopped_ms || state.stopped_ms == created_ms)) {
        step = {.detail = "it has stopped, perhaps before it read the event: " + state.reason, .query = step.query};
    } else {
        return std::nullopt;
    }
    return step;
}

Step partner_step(const Trace& source) {
    return {Fate::not_explained, Basis::unknown,
            concat("it looks up rows of ", source.relation->name, " when its own events arrive; explain one of those")};
}

}  // namespace weir::statement::explaining
