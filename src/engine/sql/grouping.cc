#include "sql/grouping.h"

#include "record/time.h"
#include "sql/detail/cursor.h"
#include "sql/detail/edits.h"
#include "sql/detail/scopes.h"
#include "sql/tokens.h"

#include <algorithm>
#include <array>
#include <unordered_map>
#include <utility>

namespace weir::sql {
namespace {

// What makes more of a query than one SELECT over one table, or reads rows as such.
constexpr std::array<std::string_view, 17> beyond_groups = {
    "with",    "union",  "intersect", "except", "values", "over",  "window",  "join",  "natural",
    "indexed", "exists", "rowid",     "oid",    "raise",  "match", "_rowid_", "regexp"};
// Behind which '(' opens no arguments of a function.
constexpr std::array<std::string_view, 19> before_parenthesis = {
    "and",  "or",   "not",  "in", "where",  "by", "having", "when",  "then",  "else",
    "case", "like", "glob", "is", "select", "as", "on",     "limit", "filter"};
// Functions of one row that answer the same for the same values. Others may be aggregates, or random().
constexpr std::array<std::string_view, 57> row_functions = {"weir_timestamp",
                                                            "weir_try_timestamp",
                                                            "weir_interval",
                                                            "weir_date",
                                                            "weir_number",
                                                            "weir_integer",
                                                            "weir_decimal",
                                                            "weir_add_months",
                                                            "date_part",
                                                            "concat",
                                                            "greatest",
                                                            "least",
                                                            "abs",
                                                            "ceil",
                                                            "ceiling",
                                                            "floor",
                                                            "round",
                                                            "sign",
                                                            "trunc",
                                                            "coalesce",
                                                            "ifnull",
                                                            "nullif",
                                                            "iif",
                                                            "lower",
                                                            "upper",
                                                            "length",
                                                            "substr",
                                                            "substring",
                                                            "trim",
                                                            "ltrim",
                                                            "rtrim",
                                                            "replace",
                                                            "instr",
                                                            "hex",
                                                            "quote",
                                                            "typeof",
                                                            "unicode",
                                                            "char",
                                                            "printf",
                                                            "format",
                                                            "date",
                                                            "time",
                                                            "datetime",
                                                            "strftime",
                                                            "julianday",
                                                            "unixepoch",
                                                            "json_array_length",
                                                            "json_extract",
                                                            "json_type",
                                                            "json_valid",
                                                            "cast",
                                                            "epoch_ms",
                                                            "rfc3339",
                                                            "bucket",
                                                            "weir_time",
                                                            "now",
                                                            "ago"};
constexpr std::array<std::string_view, 5> later_clauses = {"where", "group", "having", "order", "limit"};

constexpr std::size_t grouped_columns_max = 200;  // each comparison with a constant takes one

class Grouping {
  public:
    Grouping(const std::string& sql, const Cursor& cursor, const Scopes& scopes, const TableShape& shape)
        : sql_(sql), cursor_(cursor), scopes_(scopes), shape_(shape) {
        while (token(count_).kind != TokenKind::end)
            ++count_;
        taken_.resize(count_ + 1);
        for (std::size_t i = 0; i < shape.columns.size(); ++i)
            columns_.emplace(lower_ascii(shape.columns[i].first), i);
    }

    std::optional<GroupedQuery> find() {
        const Scopes::TableName& table = scopes_.table_names().front();
        std::size_t behind = table.span.last;
        if (!token(table.span.first - 1).is_word("from")) return std::nullopt;
        const bool has_alias = behind < count_ && !token(behind).is_one_of(later_clauses);
        if (has_alias) behind += token(behind).is_word("as") ? 2 : 1;
        if (behind < count_ && !token(behind).is_one_of(later_clauses)) return std::nullopt;

        for (std::size_t i = 0; i < count_; ++i) {
            if (token(i).is_one_of(beyond_groups) || token(i).kind == TokenKind::bad) return std::nullopt;
            if (token(i + 1).is("(") && token(i).is_name() && !call(i)) return std::nullopt;
            // `*` that is no factor names columns. That of count(*) was taken.
            if (token(i).is("*") && !taken_[i] && is_star(i)) return std::nullopt;
        }
        if (!adds_up_ && !groups()) return std::nullopt;
        conditions();
        for (std::size_t i = table.span.first; i < behind; ++i)
            taken_[i] = true;
        values();
        if (out_.columns.empty() || out_.columns.size() > grouped_columns_max) return std::nullopt;

        out_.table = shape_.name;
        out_.name = shape_.name + " grouped";
        std::string source = quoted_name(out_.name);
        if (!has_alias) source += " AS " + quoted_name(shape_.name);
        replace(table.span, source);
        keep_names(sql_, cursor_, scopes_, edits_);
        out_.sql = apply_edits(sql_, 0, sql_.size(), edits_, nullptr);
        return std::move(out_);
    }

  private:
    using Kind = GroupedColumn::Kind;

    const Token& token(std::size_t i) const { return cursor_.token(i); }

    void replace(TokenSpan span, std::string text) {
        edits_.push_back({Edit::Order::opens, token(span.first).position, token(span.last - 1).end(), std::move(text)});
    }
    void take(TokenSpan span) {
        for (std::size_t i = span.first; i < span.last; ++i)
            taken_[i] = true;
    }

    // The table's column that a reference means; null: none of it.
    const std::pair<std::string, std::string>* column(TokenSpan reference) const {
        if (reference.empty()) return nullptr;
        const auto found = columns_.find(lower_ascii(token_value(token(reference.last - 1))));
        return found == columns_.end() ? nullptr : &shape_.columns[found->second];
    }

    // The quoted name of such a column of the groups.
    std::string grouped(Kind kind, const std::string& of = {}, std::int64_t size_ms = 0, std::string comparison = {}) {
        const auto same = std::ranges::find_if(out_.columns, [&](const GroupedColumn& known) {
            return known.kind == kind && known.column == of && known.size_ms == size_ms && kind != Kind::condition;
        });
        if (same != out_.columns.end()) return quoted_name(same->name);
        const std::string name = kind == Kind::value ? of : "weir " + std::to_string(out_.columns.size());
        out_.columns.push_back({kind, name, of, size_ms, std::move(comparison)});
        return quoted_name(name);
    }

    bool is_star(std::size_t i) const {
        const Token& before = token(i - 1);
        return before.is(",") || before.is(".") || before.is("(") || before.is_word("select");
    }
    bool groups() const {
        for (std::size_t i = 0; i < count_; ++i) {
            if (token(i).is("("))
                i = scopes_.closing(i);
            else if (token(i).is_word("group"))
                return true;
        }
        return false;
    }

    // A name with '(' behind it. False: nothing can be said of the query.
    bool call(std::size_t at) {
        const Token& name = token(at);
        if (name.kind != TokenKind::word || taken_[at]) return taken_[at];
        const std::size_t close = scopes_.closing(at + 1);
        const TokenSpan inner{at + 2, close};
        const bool is_distinct = token(inner.first).is_word("distinct");
        for (const std::string_view aggregate : {"count", "sum", "total", "avg", "min", "max"}) {
            if (!name.is_word(aggregate)) continue;
            if (aggregate[0] == 'm' && has_comma(inner)) return true;  // of one row
            adds_up_ = true;
            if (is_distinct) return true;  // a value counts once however many rows have it
            return add_up(aggregate, {at, close + 1}, inner);
        }
        if (name.is_word("bucket")) bucket({at, close + 1}, inner);
        return name.is_one_of(before_parenthesis) || name.is_one_of(row_functions);
    }

    bool has_comma(TokenSpan span) const {
        for (std::size_t i = span.first; i < span.last; ++i) {
            if (token(i).is("("))
                i = scopes_.closing(i);
            else if (token(i).is(","))
                return true;
        }
        return false;
    }

    bool add_up(std::string_view aggregate, TokenSpan span, TokenSpan inner) {
        const bool is_filtered = token(span.last).is_word("filter") && token(span.last + 1).is("(");
        const std::size_t last = is_filtered ? scopes_.closing(span.last + 1) : span.last - 1;
        const auto counted = [&](const std::string& name) {
            replace(span, "coalesce(sum(" + name + ")");
            edits_.push_back({Edit::Order::closes, token(last).end(), token(last).end(), ", 0)"});
        };
        if (aggregate == "count" && (inner.empty() || (token(inner.first).is("*") && inner.last == inner.first + 1))) {
            counted(grouped(Kind::rows));
            take(span);
            return true;
        }
        const TokenSpan reference = scopes_.reference_at(inner.first);
        const auto* of = reference.last == inner.last ? column(reference) : nullptr;
        if (of == nullptr) return false;
        const auto& [name, type] = *of;
        const bool is_number = type == "INTEGER" || type == "REAL" || type == "BOOLEAN" || type == "TIMESTAMP";
        if (aggregate == "count") {
            counted(grouped(Kind::count, name));
        } else if (!is_number) {
            return false;
        } else if (aggregate == "sum") {
            replace(span, "weir_sum(" + grouped(Kind::sum, name) + ")");
        } else if (aggregate == "total") {
            replace(span, "weir_total(" + grouped(Kind::sum, name) + ")");
        } else if (aggregate == "avg") {
            const std::string sum = grouped(Kind::sum, name), count = grouped(Kind::count, name);
            replace(span, "weir_avg(" + sum + ", " + count + ")");
        } else {
            const Kind kind = aggregate == "min" ? Kind::least : Kind::greatest;
            replace(span, std::string(aggregate) + "(" + grouped(kind, name) + ")");
        }
        take(span);
        return true;
    }

    // bucket(ts, '1h'): else each time would be a group.
    void bucket(TokenSpan span, TokenSpan inner) {
        const TokenSpan time = scopes_.reference_at(inner.first);
        const auto* of = column(time);
        if (of == nullptr || of->second != "TIMESTAMP" || time.last + 2 != inner.last || !token(time.last).is(",") ||
            token(time.last + 1).kind != TokenKind::string)
            return;
        const auto size_ms = record::parse_duration_ms(token_value(token(time.last + 1)));
        if (!size_ms || *size_ms < 1) return;
        replace(span, grouped(Kind::bucket, of->first, *size_ms));
        take(span);
    }

    // What WHERE joins by AND, as far as it compares a column with a constant: whoever reads the rows sees to it, so
    // that the column makes no groups.
    void conditions() {
        std::size_t from = 0;
        while (from < count_ && !token(from).is_word("where"))
            from = scopes_.closing(from) > from ? scopes_.closing(from) : from + 1;
        if (from == count_) return;
        std::size_t to = ++from;
        while (to < count_ && !token(to).is_one_of(later_clauses))
            to = std::max(scopes_.closing(to), to) + 1;
        std::vector<TokenSpan> found = {{from, to}};
        for (std::size_t i = 0; i < found.size(); ++i) {
            TokenSpan span = found[i];
            while (span.last > span.first + 1 && token(span.first).is("(") &&
                   scopes_.closing(span.first) + 1 == span.last)
                span = {span.first + 1, span.last - 1};
            const std::vector<TokenSpan> parts = conjuncts(span);
            if (parts.size() == 1)
                condition(parts.front());
            else
                found.insert(found.end(), parts.begin(), parts.end());
        }
    }

    // What stands between the ANDs of a span; nothing where it is no conjunction.
    std::vector<TokenSpan> conjuncts(TokenSpan span) const {
        std::vector<TokenSpan> parts;
        std::size_t begin = span.first;
        bool is_between = false;
        for (std::size_t i = span.first; i < span.last; ++i) {
            if (token(i).is("(")) i = scopes_.closing(i);
            if (token(i).is_word("or") || token(i).is_word("case")) return {};
            if (token(i).is_word("between")) is_between = true;
            if (!token(i).is_word("and") || std::exchange(is_between, false)) continue;
            parts.push_back({begin, i});
            begin = i + 1;
        }
        parts.push_back({begin, span.last});
        return parts;
    }

    void condition(TokenSpan span) {
        const TokenSpan reference = span.empty() ? span : scopes_.reference_at(span.first);
        const auto* of = column(reference);
        if (of == nullptr || reference.last >= span.last) return;
        const Token& how = token(reference.last);
        if (how.is_word("between")) {
            std::size_t and_at = reference.last + 1;
            while (and_at < span.last && !token(and_at).is_word("and"))
                and_at = std::max(scopes_.closing(and_at), and_at) + 1;
            if (and_at >= span.last || !is_constant({reference.last + 1, and_at}, of->second) ||
                !is_constant({and_at + 1, span.last}, of->second))
                return;
            replace({reference.first, reference.last + 1}, grouped(Kind::condition, of->first, 0, ">=") + " =");
            replace({and_at, and_at + 1}, "AND " + grouped(Kind::condition, of->first, 0, "<=") + " =");
        } else {
            const bool compares =
                how.is("=") || how.is("==") || how.is("<") || how.is("<=") || how.is(">") || how.is(">=");
            if (!compares || !is_constant({reference.last + 1, span.last}, of->second)) return;
            const std::string comparison = how.is("==") ? "=" : std::string(how.text);
            replace({reference.first, reference.last + 1}, grouped(Kind::condition, of->first, 0, comparison) + " =");
        }
        take(span);
    }

    // Whether SQLite knows it before the first row, and compares a column of the type with it as it stands: text with a
    // column of numbers it would convert first.
    bool is_constant(TokenSpan span, const std::string& type) const {
        if (span.empty()) return false;
        if (type == "TEXT") return span.last == span.first + 1 && token(span.first).kind == TokenKind::string;
        if (type != "INTEGER" && type != "REAL" && type != "TIMESTAMP") return false;
        for (std::size_t i = span.first;;) {
            while (i < span.last && (token(i).is("-") || token(i).is("+")))
                ++i;
            if (i >= span.last) return false;
            if (token(i).kind == TokenKind::number) {
                ++i;
            } else {
                const bool is_time = token(i).is_word("now") || token(i).is_word("ago") ||
                                     token(i).is_word("weir_time") || token(i).is_word("weir_timestamp") ||
                                     token(i).is_word("weir_interval");
                if (type != "TIMESTAMP" || !is_time || !token(i + 1).is("(")) return false;
                const std::size_t close = scopes_.closing(i + 1);
                if (close > i + 3) return false;
                const TokenKind argument = token(i + 2).kind;
                if (close == i + 3 && argument != TokenKind::string && argument != TokenKind::number &&
                    argument != TokenKind::parameter)
                    return false;
                i = close + 1;
            }
            if (i == span.last) return true;
            if (!token(i).is("-") && !token(i).is("+")) return false;
        }
    }

    // Every other column that the query names.
    void values() {
        for (std::size_t i = 0; i < count_; ++i) {
            if (taken_[i] || (i > 0 && token(i - 1).is_word("as"))) continue;
            const TokenSpan reference = scopes_.reference_at(i);
            if (reference.empty()) continue;
            if (const auto* of = column(reference)) (void)grouped(Kind::value, of->first);
            i = reference.last - 1;
        }
    }

    const std::string& sql_;
    const Cursor& cursor_;
    const Scopes& scopes_;
    const TableShape& shape_;
    std::size_t count_ = 0;  // tokens without the end
    std::unordered_map<std::string, std::size_t> columns_;
    std::vector<bool> taken_;  // per token: an edit sees to it
    std::vector<Edit> edits_;
    bool adds_up_ = false;
    GroupedQuery out_;
};

}  // namespace

std::optional<GroupedQuery> group_below(const std::string& sql,
                                        const std::function<const TableShape*(std::string_view name)>& find) {
    auto tokens = tokenize(sql);
    if (!tokens || !tokens.value().front().is_word("select") || tokens.value()[1].is_word("distinct"))
        return std::nullopt;
    if (std::ranges::count_if(tokens.value(), [](const Token& token) { return token.is_word("select"); }) != 1)
        return std::nullopt;
    const Cursor cursor(std::move(tokens).value());
    const auto scopes = Scopes::of_query(cursor, find);
    if (!scopes || scopes.value().table_names().size() != 1) return std::nullopt;
    const TableShape* shape = find(scopes.value().tables().front());
    return shape == nullptr ? std::nullopt : Grouping(sql, cursor, scopes.value(), *shape).find();
}

}  // namespace weir::sql
