// Joins on a JSON member. SQLite hands a table only comparisons of its columns, so `JOIN b ON a.id = b.payload ->> 'x'`
// would read b once for each row of a. The member becomes a hidden column of b, and ON gets the same equality on that
// column, by which b keeps its rows (store/detail/kept_rows.h). The column is NUMERIC, so it equals whatever the member
// equals, and more: the user's own condition stays, and decides.
#include "query/catalog_reader.h"
#include "sql/tokens.h"
#include "store/expression.h"

#include <algorithm>
#include <array>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <utility>

namespace weir::query {
namespace {

using sql::Token;
using sql::TokenKind;
using TokenRun = std::span<const Token>;

constexpr std::size_t joined_members_max = 16;  // of one stream in one query

// A stream with the members that a query joins it on, as columns behind its own.
class MemberSource final : public store::TableSource {
  public:
    explicit MemberSource(std::shared_ptr<store::TableSource> stream)
        : stream_(std::move(stream)), columns_(stream_->columns()), own_columns_(columns_.size()) {
        for (std::size_t c = 0; c < own_columns_; ++c) {
            if (columns_[c].sql_type != "JSON" && columns_[c].sql_type != "TEXT") continue;
            record::Column& text = texts_.columns.emplace_back();
            text.name = columns_[c].name;
            text.type = columns_[c].sql_type == "JSON" ? record::ColumnType::json : record::ColumnType::text;
            text_columns_.push_back(c);
        }
    }

    // Answers the new column's name. Empty: the expression reads more than the stream's texts.
    std::string add_member(const std::string& expression) {
        auto compiled = store::Expression::compile(texts_, {expression});
        if (!compiled || members_.size() == joined_members_max) return {};
        members_.push_back(std::move(compiled).value());
        columns_.push_back({"_member " + std::to_string(members_.size()), "NUMERIC", true});
        return columns_.back().name;
    }
    bool has_members() const { return !members_.empty(); }

    const std::vector<store::SourceColumn>& columns() const override { return columns_; }
    bool can_prune(int column, store::Comparison op) const override {
        return static_cast<std::size_t>(column) < own_columns_ && stream_->can_prune(column, op);
    }
    std::vector<int> key() const override { return stream_->key(); }
    std::int64_t estimated_rows() const override { return stream_->estimated_rows(); }
    std::string describe(const std::vector<bool>& used, const std::vector<store::Constraint>& by) const override {
        return stream_->describe(own_of(used), by);
    }
    Result<std::unique_ptr<store::Scan>> open_scan(const std::vector<bool>& used,
                                                   const std::vector<store::Constraint>& by) override {
        return std::unique_ptr<store::Scan>(std::make_unique<Rows>(*this, TRY(stream_->open_scan(own_of(used), by))));
    }

  private:
    class Rows final : public store::Scan {
      public:
        Rows(MemberSource& source, std::unique_ptr<store::Scan> rows)
            : source_(source), rows_(std::move(rows)), values_(source.members_.size()) {}
        Result<bool> next() override { return rows_->next(); }
        std::int64_t row_id() override { return rows_->row_id(); }
        store::Value column(int index) override {
            if (static_cast<std::size_t>(index) < source_.own_columns_) return rows_->column(index);
            const std::size_t member = static_cast<std::size_t>(index) - source_.own_columns_;
            store::Expression& expression = *source_.members_[member];
            batch_.reset(source_.texts_);
            for (std::size_t c = 0; c < batch_.columns.size(); ++c) {
                const store::Value text = expression.columns_used()[c]
                                              ? rows_->column(static_cast<int>(source_.text_columns_[c]))
                                              : store::Value::null();
                batch_.columns[c].present.push_back(text.type == store::ValueType::null ? 0 : 1);
                batch_.columns[c].slice.push_back(
                    {static_cast<std::uint32_t>(batch_.bytes.size()), static_cast<std::uint32_t>(text.text.size())});
                batch_.bytes.append(text.text);
            }
            batch_.event_time_ms.push_back(0);
            batch_.rows = 1;
            return expression.evaluate(batch_, {}, values_[member]) ? values_[member].values[0] : store::Value::null();
        }

      private:
        MemberSource& source_;
        std::unique_ptr<store::Scan> rows_;
        record::ColumnBatch batch_;
        std::vector<store::Evaluated> values_;  // one for each member
    };

    // The stream's columns that a scan needs.
    std::vector<bool> own_of(std::vector<bool> used) const {
        for (std::size_t m = 0; m < members_.size(); ++m) {
            for (std::size_t c = 0; used[own_columns_ + m] && c < text_columns_.size(); ++c)
                if (members_[m]->columns_used()[c]) used[text_columns_[c]] = true;
        }
        used.resize(own_columns_);
        return used;
    }

    std::shared_ptr<store::TableSource> stream_;
    std::vector<store::SourceColumn> columns_;
    std::size_t own_columns_;
    record::Schema texts_;                   // what members may read
    std::vector<std::size_t> text_columns_;  // the stream's column for each of them
    std::vector<std::unique_ptr<store::Expression>> members_;
};

bool is_any_word(const Token& token, std::initializer_list<std::string_view> words) {
    return std::ranges::any_of(words, [&token](std::string_view word) { return token.is_word(word); });
}

// The conditions that AND joins in the ON at the start of `rest`. Empty where OR or CASE might make them mean less.
std::vector<TokenRun> conditions_of_on(TokenRun rest) {
    std::vector<TokenRun> conditions;
    std::size_t first = 1, depth = 0, betweens = 0;
    for (std::size_t i = first;; ++i) {
        const Token& token = rest[i];
        if (token.is("(") || (token.is(")") && depth > 0)) {
            depth = token.is("(") ? depth + 1 : depth - 1;
            continue;
        }
        if (depth > 0 && token.kind != TokenKind::end) continue;
        if (is_any_word(token, {"OR", "CASE"})) return {};
        if (token.is_word("BETWEEN")) ++betweens;
        const bool is_end =
            token.kind == TokenKind::end || token.is(")") || token.is(",") ||
            is_any_word(token, {"JOIN", "LEFT", "RIGHT", "FULL", "INNER", "CROSS", "NATURAL", "WHERE", "GROUP",
                                "HAVING", "WINDOW", "ORDER", "LIMIT", "UNION", "INTERSECT", "EXCEPT"});
        if (is_end && rest[i - 1].is(".")) return {};  // a column of that name
        if (!is_end && !token.is_word("AND")) continue;
        if (!is_end && betweens > 0) {
            --betweens;
            continue;
        }
        conditions.push_back(rest.subspan(first, i - first));
        if (is_end) return conditions;
        first = i + 1;
    }
}

// Where the condition is one equality of two values that may be evaluated twice: the place of its `=`.
std::optional<std::size_t> equals_sign_of(TokenRun condition) {
    std::optional<std::size_t> sign;
    std::size_t depth = 0;
    for (std::size_t i = 0; i < condition.size(); ++i) {
        const Token& token = condition[i];
        if (token.kind == TokenKind::parameter || is_any_word(token, {"SELECT", "COLLATE", "random", "randomblob"}))
            return std::nullopt;
        depth = token.is("(") ? depth + 1 : token.is(")") ? depth - 1 : depth;
        if (depth > 0) continue;
        const bool is_sign = token.is("=") || token.is("==");
        if ((is_sign && sign) || token.is("!=") || token.is("<>") ||
            is_any_word(token, {"NOT", "IS", "IN", "LIKE", "GLOB", "REGEXP", "MATCH", "BETWEEN", "ISNULL", "NOTNULL"}))
            return std::nullopt;
        if (is_sign) sign = i;
    }
    return sign;
}

bool is_qualifier(TokenRun run, std::size_t i, const std::string& alias) {
    return i + 1 < run.size() && run[i + 1].is(".") && run[i].is_name() &&
           sql::same_word(sql::token_value(run[i]), alias);
}

std::string text_of_run(TokenRun run, const std::string& left_out = {}) {
    std::string text;
    for (std::size_t i = 0; i < run.size(); ++i) {
        if (is_qualifier(run, i, left_out)) {
            ++i;
        } else {
            text.append(run[i].text).append(" ");
        }
    }
    return text;
}

// What to put behind ON; empty: nothing.
std::string member_condition(TokenRun on, const std::string& alias, MemberSource& source) {
    for (const TokenRun condition : conditions_of_on(on)) {
        const std::optional<std::size_t> sign = equals_sign_of(condition);
        if (!sign) continue;
        const std::array<TokenRun, 2> sides{condition.first(*sign), condition.subspan(*sign + 1)};
        for (std::size_t s = 0; s < sides.size(); ++s) {
            if (std::ranges::none_of(sides[s], [](const Token& token) { return token.is("->>"); })) continue;
            const std::string column = source.add_member(text_of_run(sides[s], alias));
            if (column.empty()) continue;
            return " " + sql::quoted_name(alias) + "." + sql::quoted_name(column) + " = (" + text_of_run(sides[1 - s]) +
                   ") AND ";
        }
    }
    return {};
}

}  // namespace

Result<std::optional<std::string>> CatalogReader::look_up_members(const std::string& query) {
    if (query.find("->>") == std::string::npos) return std::optional<std::string>();
    const std::vector<Token> tokens = TRY(sql::tokenize(query));
    std::map<std::string, std::shared_ptr<MemberSource>> sources;
    std::string text;
    std::size_t copied = 0;
    std::size_t in_values = 0;  // open parentheses within a subquery that is a value: its text may name a column
    for (std::size_t i = 1; i + 3 < tokens.size(); ++i) {
        const bool opens_table = is_any_word(tokens[i - 1], {"FROM", "JOIN", "AS", "MATERIALIZED"});
        if (tokens[i].is("(") && (in_values > 0 || !opens_table)) ++in_values;
        if (tokens[i].is(")") && in_values > 0) --in_values;
        if (in_values > 0 || !tokens[i].is_word("JOIN") || !tokens[i + 1].is_name()) continue;
        const auto stream = stream_rows_.find(sql::token_value(tokens[i + 1]));
        const std::size_t on = tokens[i + 2].is_word("ON") ? i + 2 : tokens[i + 2].is_word("AS") ? i + 4 : i + 3;
        if (stream == stream_rows_.end() || on >= tokens.size() || !tokens[on].is_word("ON")) continue;
        std::shared_ptr<MemberSource>& source = sources[stream->first];
        if (!source) source = std::make_shared<MemberSource>(stream->second);
        text.append(query, copied, tokens[on].end() - copied);
        copied = tokens[on].end();
        text += member_condition(TokenRun(tokens).subspan(on), sql::token_value(tokens[on - 1]), *source);
    }
    std::erase_if(sources, [](const auto& named) { return !named.second->has_members(); });
    if (sources.empty()) return std::optional<std::string>();
    for (const auto& [name, source] : sources) {
        reader_.withdraw(name);
        TRY(add_source(name, name, source));
    }
    return std::optional(text.append(query, copied));
}

}  // namespace weir::query
