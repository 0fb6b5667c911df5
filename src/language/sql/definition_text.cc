#include "sql/definition_text.h"

#include "base/ascii.h"
#include "base/semantics_rules.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "sql/alter_view.h"
#include "sql/parse/parsers.h"
#include "sql/refresh.h"

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::sql {
namespace {

// Rewrites a canonical text: it leaves out what the server has added, and breaks lines.
class DefinitionPrinter {
  public:
    enum class Part : std::uint8_t { column, head, columns, clauses, select };

    DefinitionPrinter(std::string_view text, Part first) : text_(text), part_(first) {
        for (Token token = next_token(text, 0); token.kind != TokenKind::end; token = next_token(text, token.end()))
            tokens_.push_back(token);
    }

    std::string print() {
        std::string out;
        for (std::size_t at = 0; at < tokens_.size();) {
            if (const std::size_t added = added_tokens(at); added > 0) {
                at += added;
                continue;
            }
            const Token& token = tokens_[at];
            const std::size_t gap = at == 0 ? 0 : tokens_[at - 1].end();
            const std::string_view line_break = break_before(at);
            append_all(out, line_break.empty() ? text_.substr(gap, token.position - gap) : line_break, token.text);
            pass(at);
            ++at;
        }
        return out;
    }

  private:
    // An index before the first token wraps around, so both ends give an `end` token.
    Token token_at(std::size_t at) const { return at < tokens_.size() ? tokens_[at] : Token(); }

    bool has_words(std::size_t at, std::initializer_list<std::string_view> words) const {
        return std::ranges::all_of(words, [&](std::string_view word) { return token_at(at++).is_word(word); });
    }

    // Returns how many tokens from here on are left out.
    std::size_t added_tokens(std::size_t at) const {
        const Token token = tokens_[at], before = token_at(at - 1), next = token_at(at + 1);
        if (token.is_word("VERSION") && token_at(at - 2).is_word("ZONE") && before.kind == TokenKind::string)
            return token_at(at + 2).is_word("TO") ? 4 : 2;
        if (token.is_word("EXACT") && (part_ == Part::column || part_ == Part::columns))
            return before.is(")") || before.is_one_of({"DECIMAL", "UUID"}) ? 1 : 0;
        if (depth_ > 0) return 0;
        if (part_ == Part::clauses) return has_words(at, {"ON", "ERROR", "DEAD", "LETTER"}) ? 4 : 0;
        if (part_ != Part::select) return 0;
        if (token.is_word("SEMANTICS") && next.kind == TokenKind::number) return tokens_.size() - at;
        if (has_words(at, {"EMIT", "CHANGES"}) && !token_at(at + 2).is_word("EVERY")) return 2;
        const bool is_whole_item = token_at(at - 2).is(",") || token_at(at - 2).is_word("SELECT");
        return token.is_word("AS") && is_whole_item && before.kind == TokenKind::word && before.text == next.text ? 2
                                                                                                                  : 0;
    }

    std::string_view break_before(std::size_t at) const {
        const Token token = tokens_[at], before = token_at(at - 1);
        if (part_ == Part::columns && depth_ == 1)
            return token.is(")") ? "\n" : before.is("(") || before.is(",") ? "\n  " : "";
        if (depth_ > 0 || part_ == Part::column) return "";
        if (token.is_word("SELECT")) return "\n  ";
        if (part_ != Part::select) return "";
        const bool begins_clause = (token.is_word("FROM") && !before.is_word("DISTINCT")) ||
                                   token.is_one_of({"WHERE", "HAVING", "UNION"}) || has_words(at, {"GROUP", "BY"}) ||
                                   has_words(at, {"PRIMARY", "KEY"});
        return begins_clause ? "\n  " : "";
    }

    void pass(std::size_t at) {
        const Token& token = tokens_[at];
        if (part_ == Part::head && token.is("(") && !has_words(at - 2, {"PER", "CUSTOMER"})) part_ = Part::columns;
        depth_ += token.is("(") ? 1 : token.is(")") ? -1 : 0;
        if (part_ == Part::columns && depth_ == 0) part_ = Part::clauses;
        if (part_ != Part::column && depth_ == 0 && token.is_one_of({"AS", "FROM"})) part_ = Part::select;
    }

    std::string_view text_;
    std::vector<Token> tokens_;
    Part part_;
    int depth_ = 0;
};

// The parser has made a CHECK of the NOT NULL of a table's column.
void restore_not_null(record::Column& column) {
    const std::string own = concat("_deleted IS TRUE OR ", quoted_if_needed(column.name), " IS NOT NULL");
    constexpr std::string_view also = " AND (";
    if (!column.check_sql.starts_with(own) || !column.default_sql.empty()) return;
    const std::string rest = column.check_sql.substr(own.size());
    if (!rest.empty() && !(rest.starts_with(also) && rest.ends_with(')'))) return;
    const std::string inner = rest.empty() ? "" : rest.substr(also.size(), rest.size() - also.size() - 1);
    int depth = 0;
    for (Token token = next_token(inner, 0); token.kind != TokenKind::end; token = next_token(inner, token.end())) {
        depth += token.is("(") ? 1 : token.is(")") ? -1 : 0;
        if (depth < 0) return;  // "(a) OR (b)"
    }
    column.not_null = true;
    column.check_sql = inner;
}

record::Column as_written(record::Column column, bool is_of_table) {
    if (!column.check_sql.empty() && !column.check_as_written.empty()) column.check_sql = column.check_as_written;
    column.check_semantics = record::Column().check_semantics;
    column.earlier_defaults.clear();
    column.earlier_paths.clear();
    column.limits_digits = false;
    column.number = 0;
    if (column.names_uuid) column.subtype = record::Subtype::uuid;
    if (column.loses_digits() && !column.names_digits) column.make_exact();  // a bare DECIMAL is printed bare
    if (is_of_table) restore_not_null(column);
    return column;
}

}  // namespace

record::Column column_as_written(record::Column column, bool is_of_table) {
    return as_written(std::move(column), is_of_table);
}

std::string written_text(CreateStream stream, bool lists_columns) {
    record::Schema& schema = stream.schema;
    for (record::Column& column : schema.columns)
        column = as_written(std::move(column), stream.is_table && !stream.query);
    schema.revision = schema.last_number = 0;
    if (stream.query && !lists_columns && !schema.columns.empty()) {
        for (const int key : stream.primary_key)
            stream.query->primary_key.push_back({schema.columns[static_cast<std::size_t>(key)].name, {}});
        stream.query->retain_ms = stream.retain_ms;
        if (!stream.query->event_time.sql.empty()) stream.query->delay_ms = schema.delay_ms;
        if (stream.retain_bytes >= 0) stream.query->retain_bytes = stream.retain_bytes;
        if (stream.retain_min_ms >= 0) stream.query->retain_min_ms = stream.retain_min_ms;
        schema.columns.clear();
    }
    return DefinitionPrinter(definition_with_clocks(std::move(stream)), DefinitionPrinter::Part::head).print();
}

std::string written_text(CreateView view) {
    if (view.is_refreshed()) return "CREATE MATERIALIZED VIEW " + refreshed_text(view, "\n  ");
    view = without_history(std::move(view));
    if (view.is_row_view) {
        // Its query keeps its own lines, and the clauses follow the parentheses that stand in its place.
        const std::string query = std::exchange(view.query.sql, {}), text = definition(std::move(view));
        const std::size_t place = text.find(" ()");
        const std::string clauses = DefinitionPrinter(text.substr(place + 3), DefinitionPrinter::Part::select).print();
        return concat(text.substr(0, place), "\n  ", query, clauses);
    }
    // The weeks of the first two versions begin on a Thursday, which has to be said today.
    if (view.semantics < since::monday_weeks && !view.window.offset_ms) view.window.offset_ms = 0;
    view.semantics = semantics_newest;
    return DefinitionPrinter(definition(std::move(view)), DefinitionPrinter::Part::head).print();
}

std::string written_column(record::Column column, bool is_of_table) {
    return DefinitionPrinter(column_text(as_written(std::move(column), is_of_table)), DefinitionPrinter::Part::column)
        .print();
}

std::string written_type(const record::Column& column) {
    record::Column bare = column;
    bare.name = "c";
    bare.path = default_path(bare.name);
    bare.further_paths.clear();
    bare.log_role = record::LogRole::none;
    bare.source = record::ColumnSource::value;
    bare.not_null = bare.default_keeps_null = false;
    bare.check_sql = bare.default_sql = "";
    return written_column(std::move(bare), false).substr(2);
}

std::vector<std::string> group_tokens(const CreateView& view) {
    std::vector<std::string> terms;
    for (const ViewKey& key : view.keys) {
        if (key.kind != ViewKey::Kind::expression) continue;
        std::string& term = terms.emplace_back();
        for (Token at = next_token(key.sql, 0); at.kind != TokenKind::end; at = next_token(key.sql, at.end()))
            append_all(term, at.is_name() ? lower_ascii(token_value(at)) : std::string(at.text), " ");
    }
    return terms;
}

}  // namespace weir::sql
