#include "statement/explain/inquiry.h"

#include "base/encodings.h"
#include "base/format_rules.h"
#include "base/number_text.h"
#include "base/semantics_rules.h"
#include "base/utf8.h"
#include "binder/companions.h"
#include "binder/rewrite.h"
#include "binder/tokens.h"
#include "definitions/stored_stream.h"
#include "definitions/tables.h"
#include "query/stream_table.h"
#include "record/time.h"
#include "sql/row_plan.h"
#include "statement/outdated_sql.h"

#include <algorithm>
#include <cmath>

namespace weir::statement::explaining {
namespace {

constexpr std::size_t literal_bytes_max = 1000, shown_bytes_max = 80;

}  // namespace

std::optional<std::string> Cell::literal() const {
    if (value.text.size() > literal_bytes_max || !std::isfinite(value.real)) return std::nullopt;
    std::string text;
    switch (value.type) {
        case store::ValueType::null:
            return "NULL";
        case store::ValueType::integer:
            if (type == "TIMESTAMP") return sql::quote_string(record::format_rfc3339(value.integer));
            if (type == "BOOLEAN") return value.integer != 0 ? "true" : "false";
            return std::to_string(value.integer);
        case store::ValueType::real:
            append_real(text, value.real);
            return text;
        case store::ValueType::blob:
            return concat("X'", to_hex(value.text), "'");
        case store::ValueType::text:
            break;
    }
    if (sql::is_decimal_type(type)) return value.text;
    text = query::is_text(value.text) ? sql::quote_string(value.text)
                                      : concat("CAST(X'", to_hex(value.text), "' AS TEXT)");
    return type == "JSON" ? concat("json(", text, ")") : text;
}

std::optional<std::string> Cell::equals(std::string_view expression) const {
    const std::optional<std::string> text = literal();
    if (!text) return std::nullopt;
    return concat(expression, is_null() ? " IS " : " = ", *text);
}

std::string Cell::shown() const {
    Cell cut = *this;
    cut.value.text = cut_utf8(value.text, shown_bytes_max);
    const char* const more = cut.value.text.size() < value.text.size() ? "..." : "";
    if (type == "JSON" && value.type == store::ValueType::text) return cut.value.text + more;
    return cut.literal().value_or("infinite") + more;
}

bool is_fatal(const Error& error) {
    return error.code == Errc::deadline || error.code == Errc::cancelled || error.code == Errc::overloaded ||
           error.code == Errc::shutting_down || error.code == Errc::recovering;
}

Inquiry::Inquiry(const Run& outer, const query::QueryLog::Running& listed, query::JournalLookUp journal)
    : run_(outer),
      listed_(listed),
      journal_(std::move(journal)),
      request_{.text = {},
               .min_index = {{outer.context.catalog.home().id(), outer.context.catalog.home().visible()}},
               .timeout_ms = outer.request.timeout_ms,
               .arrived_us = outer.request.arrived_us,
               .stays_here = true,
               .worst_health = std::nullopt},
      all_(outer.context.catalog.snapshot()),
      visible_(catalog::within(all_, outer.caller.streams)) {}

void Inquiry::use_rules_of(const apply::ViewDefinition* flow) {
    has_old_rules_ = false;
    if (flow == nullptr || all_->format < since::corrected_queries) return;
    if (flow->kind == apply::FlowKind::view) {
        const Result<sql::CreateView> view = sql::stored_view(flow->statement);
        has_old_rules_ = view && view.value().semantics < since::corrected_results;
    } else if (const auto stream = apply::stored_stream(flow->name, flow->statement); stream && stream.value().query) {
        has_old_rules_ = stream.value().query->semantics < since::corrected_results;
    }
}

Result<std::vector<Cells>> Inquiry::select(const std::string& text, const Request& request, Warnings* warnings) {
    std::vector<Cells> rows;
    const auto take = [&rows](const std::vector<store::Value>& values) {
        Cells& row = rows.emplace_back();
        for (const store::Value& value : values)
            row.push_back(
                {{value.type, value.integer, value.real, std::string(value.text.substr(0, literal_bytes_max + 1))},
                 {},
                 {}});
        return Status();
    };
    RowTaker taker(take, [this] { return !listed_.is_cancelled() && run_.sink.wanted(); });
    if (listed_.is_cancelled()) return Error{Errc::cancelled, "the statement was cancelled"};
    query::QuerySummary summary = TRY(read_rows({context(), caller(), request, taker}, context().queries,
                                                query_as_it_runs(text, has_old_rules_), taker));
    if (warnings != nullptr) *warnings = std::move(summary.warnings);
    for (Cells& row : rows) {
        for (std::size_t c = 0; c < row.size(); ++c) {
            row[c].column = taker.described[c].name;
            row[c].type = taker.described[c].type;
        }
    }
    return rows;
}

Result<std::optional<Cells>> Inquiry::first_row(const std::string& text) {
    std::vector<Cells> rows = TRY(select(text + " LIMIT 1"));
    return rows.empty() ? std::optional<Cells>() : std::optional(std::move(rows[0]));
}

Result<std::int64_t> Inquiry::count(const std::string& rows) {
    return TRY(select("SELECT count(*)" + rows)).at(0).at(0).value.integer;
}

Result<LastChanges> Inquiry::last_changes(const record::Stream& relation) {
    if (!last_changes_) {
        Request request = request_;
        request.rows_max = INT32_MAX;
        // Both tables are needed. sys.changes goes back further, and sys.deletions also lists the DELETEs whose text a
        // limited key may not read.
        const std::vector<Cells> rows =
            TRY(select("SELECT object, time, substr(statement, 1, 100) FROM sys.changes UNION ALL "
                       "SELECT relation, time, 'DELETE' FROM sys.deletions ORDER BY 2",
                       request));
        last_changes_.emplace();
        for (const Cells& row : rows) {
            LastChanges& last = (*last_changes_)[row[0].value.text];
            const std::string_view verb = sql::first_word(row[2].value.text);
            const bool deletes = sql::same_word(verb, "DELETE");
            (deletes ? last.deleted_ms : last.defined_ms) = row[1].value.integer;
            if (!deletes && !sql::same_word(verb, "ALTER")) last.replaced_ms = row[1].value.integer;
        }
    }
    const apply::ViewPtr view = relation.view ? all_->flow(relation.name) : nullptr;
    const std::int64_t created_ms = view ? view->created_at_ms : relation.created_at_ms;
    LastChanges last = (*last_changes_)[relation.name];
    for (std::int64_t* time_ms : {&last.defined_ms, &last.replaced_ms, &last.deleted_ms})
        if (*time_ms <= created_ms) *time_ms = INT64_MIN;
    return last;
}

Result<std::string> Inquiry::doubt_of_late_rows(const record::Stream& flow, const query::LoggedEvent& event) {
    TRY(last_changes(flow));
    const std::string late = concat(flow.name, sql::late_suffix);
    if ((*last_changes_)[late].deleted_ms < event.append_ms) return std::string();
    return concat("it may have been late, because DELETE has removed rows of ", late, " since it arrived");
}

Result<std::int64_t> Inquiry::lowest_watermark(const std::string& flow, const std::string& stream) {
    const std::optional<Cells> row =
        TRY(first_row(concat("SELECT watermark FROM sys.watermarks WHERE view = ", sql::quote_string(flow),
                             " AND stream = ", sql::quote_string(stream), " ORDER BY watermark NULLS FIRST")));
    return !row || row->at(0).is_null() ? INT64_MIN : row->at(0).value.integer;
}

std::string events_table(const record::Stream& relation) {
    return sql::quoted_if_needed(concat(relation.name, relation.is_table() ? apply::changes_suffix : ""));
}

std::string place_condition(std::string_view qualifier, PartitionNo partition, log::OffsetRange offsets) {
    const std::string own = qualifier.empty() ? "" : sql::quoted_if_needed(qualifier) + ".";
    return concat(own, "_partition = ", partition, " AND ", own, "_offset ",
                  offsets.to == offsets.from + 1 ? concat("= ", offsets.from)
                                                 : concat("BETWEEN ", offsets.from, " AND ", offsets.to - 1));
}

}  // namespace weir::statement::explaining
