// Computes the new rows of an edit with one query. Its result has the old row, then the values of SET, and for a merge
// the number of the proposed row and the result of WHERE. With FROM or USING the query is a join, in which the first
// match of each key counts, and the result ends with what RETURNING reads of that match.
//
// Rows that the transaction holds take the place of the stored ones with their keys. The same query runs over them.
#include "statement/writing/table_edit.h"

#include "base/reason.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "query/row_source.h"
#include "record/json_look_up.h"
#include "record/json_syntax.h"
#include "record/now_default.h"
#include "sql/column_paths.h"
#include "sql/flow.h"
#include "statement/deleting/delete_guard.h"
#include "statement/packed_values.h"
#include "statement/warnings/doubts.h"
#include "statement/writing/composed_query.h"
#include "statement/writing/held_keys.h"
#include "statement/writing/returning.h"
#include "statement/writing/row_events.h"
#include "statement/writing/table_rows.h"
#include "syntax/parser.h"
#include "syntax/tokens.h"

#include <algorithm>
#include <map>
#include <numeric>
#include <optional>
#include <set>
#include <utility>

namespace weir::statement {
namespace {

using EditKind = TableEdit::Kind;
using OwnedRow = std::vector<query::OwnedValue>;

constexpr const char* line_column = "_statement_line";  // of a brought row; -1: the transaction holds it

bool is_same_value(const record::Column& column, const query::OwnedValue& a, const query::OwnedValue& b) {
    if (a.type != b.type || a.integer != b.integer || a.real != b.real) return false;
    return a.text == b.text ||
           (column.type == record::ColumnType::json && record::compact_json(a.text) == record::compact_json(b.text));
}

// Says whether `part` reads a piece of the value of `whole`: by a MATCH, or by a longer path.
bool reads_part_of_column(const record::Column& part, const record::Column& whole) {
    const bool is_match = part.source == record::ColumnSource::match;
    if (!part.needs_value() || whole.source != record::ColumnSource::value) return false;
    const std::vector<record::PathStep>& path = is_match ? part.match->member.steps : part.path;
    return path.size() >= whole.path.size() + (is_match ? 0 : 1) &&
           std::equal(whole.path.begin(), whole.path.end(), path.begin());
}

// Says whether it has the form id = t.id.
bool assigns_itself(const sql::Assignment& assignment) {
    const auto parsed = syntax::read_expression(assignment.value.text, syntax::Grammar::weir);
    return parsed && !parsed.value().root->path.empty() &&
           sql::same_word(parsed.value().root->path.back().text, assignment.column);
}

bool is_default_text(const record::Column& column, const store::Value& value) {
    return value.type == store::ValueType::text && !column.default_sql.empty() &&
           (column.default_sql == value.text || column.default_sql == syntax::quote_string(value.text));
}

class TableEditor {
  public:
    TableEditor(const Run& run, const TableEdit& edit, record::StreamPtr table, LogIndex read_at,
                const query::QueryLog::Running& listed)
        : run_(run),
          edit_(edit),
          table_(*table),
          width_(table_.schema.columns.size() - 1),
          alias_(sql::quoted_name(edit.change.qualifier())),
          listed_(listed),
          out_{std::move(table),
               {.stream = table_.name, .id = table_.id, .read_at = read_at, .version = table_.version}} {}

    Result<EditedRows> compute() {
        const std::vector<std::size_t> returned = TRY(returned_places(run_, table_));
        TRY(resolve_assignments());
        RowEvents events = TRY(make_events());
        TRY(bring_rows());
        if (!values_.empty()) events.find_days(run_.context, make_query(false).text(), written_, &brought_);
        TRY(check_no_aggregate());
        TRY(read(events, false));
        if (has_held_rows_) TRY(read(events, true));
        TRY(check_meaning());
        TRY(add_unmatched());
        if (record::has_now_defaults(table_.schema))  // for SET column = DEFAULT
            out_.rows.lines = TRY(record::with_now_defaults(table_.schema, record::BodyShape::ndjson, out_.rows.lines,
                                                            run_.context.clock.wall_ms(), HeldRows::bytes_max));
        const DecodedRows stored = TRY(decode_rows(run_.context, out_.table, out_.rows.lines));
        if (stored.rejection) return *stored.rejection;
        if (stored.rows.size() != intended_.size()) return Error{Errc::corrupt, "the new rows could not be read back"};
        for (const std::size_t row : returned_order()) {
            const bool deletes = edit_.kind == EditKind::deletion;
            if (row < old_keys_.size() && old_keys_[row] != packed_key(table_, borrowed_row(stored.rows[row])))
                return refuse_new_key();
            if (!intended_[row].empty()) TRY(validate(intended_[row], stored.rows[row]));
            for (const std::size_t place : returned)
                pack_value(out_.rows.returned,
                           query::borrow((deletes && place < width_ ? intended_ : stored.rows)[row][place]));
            if (row < match_inputs_.size()) out_.rows.returned += match_inputs_[row];
            if (out_.rows.returned.size() > HeldRows::bytes_max) return too_much_returned();
        }
        if (run_.returning != nullptr)
            out_.rows.returned = TRY(run_.returning->compute(run_, std::move(out_.rows.returned), match_columns_));
        if (edit_.change.selection) {
            out_.rows.lines = std::string();
            return std::move(out_);
        }
        for (const std::size_t c : newly_masked_)
            out_.warnings.emplace_back(
                WarningCode::changed_values,
                concat("column ", column(c).name, " had values from before its MASK. They are now ",
                       "masked in the rows that this statement has changed"));
        if (changes_keys()) TRY(replace_keys(stored.rows));
        out_.rows.count = std::ssize(intended_);
        return std::move(out_);
    }

  private:
    const record::Column& column(std::size_t place) const { return table_.schema.columns[place]; }
    bool is_key(std::size_t place) const { return std::ranges::count(table_.primary_key, static_cast<int>(place)) > 0; }
    // Only a table without other columns can get new keys. Alembic keeps its version in such a table.
    bool changes_keys() const { return edit_.kind == EditKind::update && table_.primary_key.size() == width_; }
    bool joins() const { return !edit_.change.from.text.empty(); }
    bool is_wanted() const { return !listed_.is_cancelled() && !run_.context.stopping && run_.sink.wanted(); }

    // Returns the places of the new rows. Those of a merge come in the order in which they were proposed.
    std::vector<std::size_t> returned_order() const {
        std::vector<std::size_t> order(intended_.size());
        std::iota(order.begin(), order.end(), 0);
        if (edit_.kind == EditKind::merge)
            std::ranges::sort(order, {}, [this](std::size_t row) { return proposed_as_.at(row); });
        return order;
    }

    // Returns the outermost column of which this one reads a part. A new event has only that column's value.
    std::optional<std::size_t> whole_of(std::size_t place) const {
        std::optional<std::size_t> whole;
        for (std::size_t c = 0; c < width_ && !is_key(place); ++c)
            if (reads_part_of_column(column(whole.value_or(place)), column(c))) whole = c;
        return whole;
    }

    // Decides where each column of a new row gets its value.
    Status resolve_assignments() {
        for (std::size_t c = 0; c < width_; ++c) {
            sources_.emplace_back(c);
            wholes_.push_back(whole_of(c));
        }
        std::set<std::size_t> assigned;
        for (const sql::Assignment& assignment : edit_.assignments) {
            const std::string& name = assignment.column;
            const int found = table_.schema.column(name);
            const auto place = static_cast<std::size_t>(found);
            if (found < 0 || place == width_)
                return with_reason(Reason::no_such_column,
                                   make_error(Errc::invalid_argument, table_.name, " has no column ", name), name);
            if (!assigned.insert(place).second) return make_error(Errc::invalid_argument, "SET names ", name, " twice");
            if (is_key(place) && edit_.kind == EditKind::merge && assignment.is_excluded) continue;
            if (is_key(place) && !changes_keys())
                append_all(assigned_keys_, assigned_keys_.empty() ? "" : " or ", name);
            // An upsert would otherwise work until its first conflict.
            if (is_key(place) && edit_.kind == EditKind::merge && !assigns_itself(assignment)) return refuse_new_key();
            if (const std::optional<std::size_t> whole = wholes_[place])
                return make_error(Errc::unsupported, "column ", name, " cannot be updated, because it reads a part of ",
                                  "column ", column(*whole).name, ": update that column instead");
            sources_[place].reset();
            if (assignment.value.text.empty()) continue;
            sources_[place] = width_ + values_.size();
            values_.push_back(&assignment.value);
        }
        return {};
    }

    // A column that is set to DEFAULT is left out of the event.
    Result<RowEvents> make_events() {
        const bool deletes = edit_.kind == EditKind::deletion;
        std::vector<std::string> names;
        for (std::size_t c = 0; c < width_; ++c) {
            if (!sources_[c] || wholes_[c] || (deletes && !is_key(c))) continue;
            if (edit_.kind == EditKind::merge && edit_.assignments.empty() && !is_key(c)) continue;
            if (sources_[c] == c && sql::is_masked(table_.schema.masks, column(c)))
                kept_masked_.push_back(names.size());
            names.push_back(column(c).name);
            written_.push_back(*sources_[c]);
        }
        if (deletes) names.emplace_back(sql::deleted_column);
        Result<RowEvents> events = RowEvents::make(table_, names, run_.request.time_zone);
        if (events) return events;
        return make_error(Errc::unsupported, "this statement cannot write whole rows of ", table_.name,
                          ", because a column reads the key, a header or the time of a record, an element of an array, "
                          "text by a MATCH, or the same member as another column. Send the row again instead");
    }

    void bring(OwnedRow row, std::int64_t line) {
        row.back() = query::number_or_null(line);
        brought_.rows.push_back(std::move(row));
    }

    Status bring_rows() {
        for (std::size_t c = 0; c < width_; ++c)
            brought_.columns.emplace_back(column(c).name, brought_type(column(c)));
        brought_.columns.emplace_back(line_column, "INTEGER");
        DecodedRows proposed = TRY(decode_rows(run_.context, out_.table, edit_.proposed));
        if (proposed.rejection) return *proposed.rejection;
        std::set<std::string> keys;
        std::string_view lines = edit_.proposed;
        for (OwnedRow& row : proposed.rows) {
            const std::string_view line = lines.substr(0, lines.find('\n') + 1);
            lines.remove_prefix(line.size());
            std::string key = packed_key(table_, borrowed_row(row));
            if (!keys.insert(key).second) continue;  // with DO NOTHING, the first row of a key wins
            bring(std::move(row), std::ssize(proposals_));
            proposals_.push_back({line, std::move(key)});
        }
        return bring_held_rows();
    }

    Status bring_held_rows() {
        const HeldRows* earlier = run_.request.earlier;
        if (earlier == nullptr || earlier->id != table_.id) return {};
        query::OwnedRows held = TRY(last_held_rows(run_.context, out_.table, *earlier, reachable_keys()));
        held_index_ = &earlier->index;
        for (OwnedRow& row : held) {
            if (row.back().integer != 0) continue;
            bring(std::move(row), -1);
            has_held_rows_ = true;
        }
        return {};
    }

    // Returns nothing if the edit may concern any row.
    std::optional<PackedKeys> reachable_keys() const {
        PackedKeys keys;
        for (const Proposal& proposal : proposals_)
            keys.push_back(proposal.key);
        if (edit_.kind == EditKind::merge) return keys;
        if (joins() || changes_keys()) return std::nullopt;
        ComposedQuery condition(edit_.change);
        condition.add(edit_.change.where);
        const std::optional<std::string> key = fixed_key(table_, condition.text(), run_.request.parameters);
        return key ? std::optional(PackedKeys{*key}) : std::nullopt;
    }

    bool is_held_key(const std::string& key) const {
        return held_index_ != nullptr && held_index_->last_lines.contains(key);
    }

    std::string target(bool reads_held) const {
        if (!reads_held) return sql::quoted_name(table_.name);
        return concat("(SELECT ", listed_columns(table_, "h"), " FROM ", brought_table, " AS h WHERE ", line_column,
                      " < 0)");
    }

    ComposedQuery make_query(bool reads_held) const {
        ComposedQuery query(edit_.change);
        query.add("SELECT ", listed_columns(table_, alias_));
        for (const sql::WrittenExpression* value : values_)
            query.add(", (", *value, ")");
        if (edit_.kind != EditKind::merge) {
            if (run_.returning != nullptr) run_.returning->add_match_inputs(query);
            query.add_matches(target(reads_held));
            return query;
        }
        query.add(", excluded.", line_column, ", CASE WHEN (", edit_.condition);
        if (edit_.condition.text.empty()) query.add(edit_.assignments.empty() ? "0 = 1" : "1 = 1");
        query.add(") THEN 1 ELSE 0 END FROM ", brought_table, " AS excluded CROSS JOIN ", target(reads_held), " AS ",
                  alias_, " WHERE excluded.", line_column, " >= 0 AND ", same_key(table_, alias_, "excluded"));
        return query;
    }

    // Finds the stored rows that can be within the LIMIT of a SELECT ... FOR UPDATE, although each held row may replace
    // one. The statement's items stand before the old row, because ORDER BY may refer to them.
    ComposedQuery first_rows_query(const sql::Selection& selection) const {
        ComposedQuery query(edit_.change);
        query.add(selection.head, ", ", listed_columns(table_, alias_));
        query.add_matches(target(false));
        query.add(" ", selection.order_by, " LIMIT iif((", selection.limit, ") < 0, -1, min(",
                  std::to_string(HeldRows::count_max + 1), ", (", selection.limit, ")");
        if (!selection.offset.text.empty()) query.add(" + max(0, ", selection.offset, ")");
        query.add(") + ", std::to_string(held_index_ != nullptr ? held_index_->last_lines.size() : 0), ")");
        return query;
    }

    Status read(const RowEvents& events, bool reads_held) {
        const std::optional<sql::Selection>& selection = edit_.change.selection;
        const bool is_limited = selection && !selection->limit.text.empty() && !selection->merges_rows && !reads_held;
        const ComposedQuery query = is_limited ? first_rows_query(*selection) : make_query(reads_held);
        RowTaker rows(
            [&](const std::vector<store::Value>& row) {
                const std::size_t count = is_limited ? width_ : row.size();
                return take(events, std::span(rows.described).last(count), ValueSpan(row).last(count), reads_held);
            },
            [this] { return is_wanted(); });
        const bool brings = reads_held || edit_.kind == EditKind::merge;
        query::QuerySummary summary = TRY(query.read(run_, out_.rows.read_at, brings ? &brought_ : nullptr, rows));
        add_all(out_.warnings, summary.warnings);
        if (reads_held) return {};
        for (std::size_t c = width_ + values_.size(); joins() && c < rows.described.size(); ++c)
            match_columns_.push_back(rows.described[c]);
        if (!values_.empty()) add_all(out_.warnings, events.doubts(rows.described, written_));
        return {};
    }

    // The INSERT has checked the names of a merge.
    Status check_meaning() {
        const bool merges = edit_.kind == EditKind::merge;
        if (!merges) add_all(out_.warnings, TRY(change_doubts(run_, has_several_matches_)));
        const Status guarded = merges ? Status() : check_names();
        TRY(check_change(run_.context, run_.caller, run_.request, out_.warnings));
        return explain_refusal(run_.request, guarded, out_.warnings);
    }

    // In (SELECT max(n) FROM other), n may be a column of this table. The aggregate then belongs to the outer query,
    // which would give one row for all. Only such a query has a row if its condition is false.
    Status check_no_aggregate() const {
        const auto has_query = [](const sql::WrittenExpression* value) {
            const auto parsed = syntax::read_expression(value->text, syntax::Grammar::weir);
            return !parsed || !parsed.value().tree.queries.empty();
        };
        const bool merges = edit_.kind == EditKind::merge;
        if (std::ranges::none_of(values_, has_query) &&
            !(merges && !edit_.condition.text.empty() && has_query(&edit_.condition)))
            return {};
        ComposedQuery query = make_query(false);
        query.add(merges || !edit_.change.where.text.empty() ? " AND 0 = 1" : " WHERE 0 = 1");
        const auto refuse = [this](const std::vector<store::Value>&) -> Status {
            return with_reason(
                Reason::misplaced_aggregate,
                make_error(Errc::invalid_argument, "an aggregate in a subquery reads only columns of ", table_.name,
                           ", so nothing was changed: name a column of the subquery's own table"));
        };
        RowTaker rows(refuse, [this] { return is_wanted(); });
        TRY(query.read(run_, out_.rows.read_at, merges ? &brought_ : nullptr, rows));
        return {};
    }

    Status check_names() const {
        Request request = run_.request;
        request.parameters.clear();
        request.worst_health.reset();
        const auto look = [&](const std::string& text, const EachRow::OnRow& on_row) -> Status {
            const auto pass_on = [&on_row](const std::vector<store::Value>& row) {
                on_row(row);
                return Status();
            };
            RowTaker rows(pass_on, [this] { return is_wanted(); });
            TRY(read_table({run_.context, run_.caller, request, rows}, out_.rows.read_at, text, nullptr, rows));
            return {};
        };
        return guard_deletion({.query = make_query(false).text(),
                               .condition = edit_.change.where.text,
                               .has_matches = !intended_.empty(),
                               .has_warnings = !out_.warnings.empty()},
                              *catalog::within(run_.context.catalog.snapshot(), run_.caller.streams), look);
    }

    Status take(const RowEvents& events, std::span<const query::QueryColumn> described, ValueSpan row, bool is_held) {
        const std::string key = packed_key(table_, row);
        if (!is_held && is_held_key(key)) return {};
        if (joins()) {
            if (!matched_keys_.insert(key).second) {
                has_several_matches_ = true;
                return {};
            }
            std::string& inputs = match_inputs_.emplace_back();
            for (const store::Value& value : row.subspan(width_ + values_.size()))
                pack_value(inputs, value);
            intended_bytes_ += inputs.size();
        }
        if (edit_.kind == EditKind::merge) {
            proposals_.at(static_cast<std::size_t>(row[row.size() - 2].integer)).is_matched = true;
            if (row.back().integer == 0) return {};
            proposed_as_.push_back(row[row.size() - 2].integer);
        }
        std::vector<query::QueryColumn> types;
        std::vector<store::Value> values;
        for (const std::size_t source : written_) {
            types.push_back(described[source]);
            values.push_back(row[source]);
        }
        if (edit_.kind == EditKind::deletion) {
            types.push_back({"", "BOOLEAN"});
            values.push_back(store::Value::of(std::int64_t{1}));
        }
        // A DEFAULT is not masked, but the same text in an event would be.
        std::vector<std::size_t> omitted;
        for (const std::size_t place : kept_masked_)
            if (is_default_text(*events.columns()[place], values[place])) omitted.push_back(place);
        TRY(events.check_empty_texts(values));
        events.append(out_.rows.lines, types, values, omitted);
        if (!assigned_keys_.empty()) old_keys_.push_back(key);
        OwnedRow& intended = intended_.emplace_back();
        for (const std::optional<std::size_t>& source : sources_)
            intended.push_back(source ? query::own(row[*source]) : query::OwnedValue());
        for (const query::OwnedValue& value : intended)
            intended_bytes_ += value.text.size();
        for (std::size_t c = 0; c < width_ && changes_keys(); ++c)
            old_rows_[key].push_back(query::own(row[c]));
        if (!is_held) add_seen(run_.context, out_.rows.seen, key, row.first(width_));
        return check_size();
    }

    Status add_unmatched() {
        for (const Proposal& proposal : proposals_) {
            if (proposal.is_matched) continue;
            out_.rows.lines += proposal.line;
            intended_.emplace_back();
            proposed_as_.push_back(&proposal - proposals_.data());
            if (!is_held_key(proposal.key)) add_seen(run_.context, out_.rows.seen, proposal.key, {});
        }
        return check_size();
    }

    // Checks that the new keys are free, and deletes the rows of the old ones.
    Status replace_keys(const query::OwnedRows& rows) {
        std::set<std::string> keys, held;
        for (const OwnedRow& row : brought_.rows)
            held.insert(packed_key(table_, borrowed_row(row)));
        std::string absent;
        bool are_free = true;
        for (const OwnedRow& row : rows) {
            const std::string key = packed_key(table_, borrowed_row(row));
            are_free = are_free && keys.insert(key).second;
            if (old_rows_.erase(key) > 0) continue;
            are_free = are_free && !held.contains(key);
            if (!is_held_key(key)) add_seen(run_.context, absent, key, {});
        }
        if (!are_free || (!absent.empty() && !TRY(has_seen_rows(run_, table_, absent, out_.rows.read_at))))
            return with_reason(Reason::repeated_key, make_error(Errc::invalid_argument, "two rows of ", table_.name,
                                                                " would have the same key, so nothing was changed"));
        out_.rows.seen += absent;
        std::vector<std::string> names;
        std::vector<query::QueryColumn> types;
        for (const record::Column& one : table_.schema.columns) {
            names.push_back(one.name);
            types.push_back({one.name, result_type(one)});
        }
        const RowEvents deletions = TRY(RowEvents::make(table_, names, {}));
        std::string lines;
        for (auto& [key, row] : old_rows_) {
            row.push_back(query::number_or_null(1));
            deletions.append(lines, types, borrowed_row(row));
        }
        const DecodedRows deleted = TRY(decode_rows(run_.context, out_.table, lines));
        for (const OwnedRow& row : deleted.rows)
            old_rows_.erase(packed_key(table_, borrowed_row(row)));
        if (!old_rows_.empty()) return deleted.rejection.value_or(reads_differently("a key column"));
        out_.rows.lines += lines;
        out_.has_old_keys = !lines.empty();
        return check_size();
    }

    Status check_size() const {
        if (std::ssize(intended_) <= HeldRows::count_max &&
            std::max(out_.rows.lines.size(), intended_bytes_) <= HeldRows::bytes_max)
            return {};
        return make_error(Errc::too_large, "one statement can change at most ", people_count(HeldRows::count_max),
                          " rows or ", people_bytes(HeldRows::bytes_max), " of ", table_.name,
                          "; nothing was changed: split it, for example by ranges of the key");
    }

    // The columns read a new row as they read any event, so a DEFAULT or a FORMAT could change what was meant.
    Status validate(const OwnedRow& intended, const OwnedRow& stored) {
        for (std::size_t c = 0; c < width_; ++c) {
            if (edit_.kind == EditKind::deletion && !is_key(c)) continue;
            if (const std::optional<std::size_t> whole = wholes_[c]) {
                const bool follows =
                    sources_[*whole] != whole || !is_same_value(column(*whole), intended[*whole], stored[*whole]);
                if (follows || is_same_value(column(c), intended[c], stored[c])) continue;
                return make_error(Errc::unsupported, "column ", column(c).name, " of ", table_.name,
                                  " would get another value from column ", column(*whole).name,
                                  ", so nothing was changed. To accept that, also set ", column(*whole).name,
                                  " to itself");
            }
            const bool is_null = intended[c].type == store::ValueType::null;
            if (!sources_[c] || (!is_null && sources_[c] != c) || is_same_value(column(c), intended[c], stored[c]))
                continue;
            if (is_null) return refuse_null(column(c));
            if (is_key(c) || !sql::is_masked(table_.schema.masks, column(c)))
                return reads_differently(concat("column ", column(c).name));
            newly_masked_.insert(c);  // the row is older than the MASK
        }
        return {};
    }

    Error refuse_new_key() const {
        return make_error(Errc::unsupported, "column ", assigned_keys_,
                          " cannot be updated, because it is part of the ", "PRIMARY KEY of ", table_.name,
                          ": insert a row with the new key, and delete the old one");
    }

    Error reads_differently(std::string_view what) const {
        return make_error(
            Errc::unsupported, what, " of ", table_.name,
            " would read its present value differently, so nothing was changed: send the whole row again");
    }

    Error refuse_null(const record::Column& refusing) const {
        const std::string name = sql::quoted_if_needed(refusing.name);
        if (refusing.not_null)
            return with_reason(Reason::null_violation, make_error(Errc::invalid_argument, "column ", name, " of ",
                                                                  table_.name, " is NOT NULL, so nothing was changed"));
        return make_error(
            Errc::unsupported, "the DEFAULT of column ", name,
            " would replace its NULL, so nothing was changed. Give it a value in SET, or use ALTER TABLE ",
            sql::quoted_if_needed(table_.name), " ALTER COLUMN ", name, " SET DEFAULT (", refusing.default_sql,
            ") IF ABSENT");
    }

    struct Proposal {
        std::string_view line;
        std::string key;
        bool is_matched = false;
    };

    const Run& run_;
    const TableEdit& edit_;
    const record::Stream& table_;  // `out_` owns it
    const std::size_t width_;      // without `_deleted`
    const std::string alias_;
    const query::QueryLog::Running& listed_;
    EditedRows out_;
    std::vector<const sql::WrittenExpression*> values_;  // of SET
    std::vector<std::optional<std::size_t>> sources_;    // of each column: its place in a result. None: DEFAULT
    std::vector<std::size_t> written_;                   // the places that a new event has
    std::vector<std::optional<std::size_t>> wholes_;     // of each column: see whole_of()
    std::vector<std::size_t> kept_masked_;  // places in `written_` of masked columns that SET does not name
    std::set<std::size_t> newly_masked_;    // columns in which the MASK has changed a value that SET does not name
    std::string assigned_keys_;             // names of the key columns in SET, which must keep their values
    std::vector<std::string> old_keys_;     // for each changed row, if there are such columns
    query::TableRows brought_{brought_table, {}, {}};
    const HeldRows::Index* held_index_ = nullptr;
    bool has_held_rows_ = false;  // that are not deleted
    std::vector<Proposal> proposals_;
    std::vector<std::int64_t> proposed_as_;  // for each new event of a merge: its place among those
    bool has_several_matches_ = false;       // of one row in a join
    std::set<std::string> matched_keys_;     // these three are for a join
    std::vector<std::string> match_inputs_;  // of RETURNING, for each changed row
    std::vector<query::QueryColumn> match_columns_;
    std::map<std::string, OwnedRow> old_rows_;  // by key, with changes_keys()
    query::OwnedRows intended_;  // for each new event: what its columns should read. Empty: it was proposed
    std::size_t intended_bytes_ = 0;
};

}  // namespace

Result<EditedRows> compute_edit(const Run& run, const TableEdit& edit, record::StreamPtr table, LogIndex read_at,
                                const query::QueryLog::Running& listed) {
    return TableEditor(run, edit, std::move(table), read_at, listed).compute();
}

}  // namespace weir::statement
