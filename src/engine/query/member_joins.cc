// Joins on a JSON member. SQLite hands a table only comparisons of its columns, so `JOIN b ON a.id = b.payload ->> 'x'`
// would read b once for each row of a. The member becomes a hidden column of b, and ON gets the same equality on that
// column, by which b keeps its rows (store/detail/kept_rows.h). The column is NUMERIC, so it equals whatever the member
// equals, and more: the user's own condition stays, and decides.
#include "binder/draws.h"
#include "query/catalog_reader.h"
#include "store/expression.h"
#include "syntax/parser.h"

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <utility>

namespace weir::query {
namespace {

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
        columns_.push_back({concat("_member ", members_.size()), "NUMERIC", true});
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

// The tables with an ON. Those in a subquery that is a value are left out, because its text may name a column.
void find_joined_tables(const syntax::Query& query, std::vector<const syntax::Table*>& out) {
    for (const syntax::CommonTable& common : query.with)
        find_joined_tables(*common.query, out);
    for (const syntax::Select* select : query.selects) {
        for (const syntax::Table* table : tables_of(select->from)) {
            if (table->query != nullptr) find_joined_tables(*table->query, out);
            if (table->form == syntax::Table::Form::name && table->on != nullptr && !table->is_not_indexed)
                out.push_back(table);
        }
    }
}

bool can_be_evaluated_twice(const syntax::Expr& expr) {
    return !contains(expr, [](const syntax::Expr& part) {
        return part.query != nullptr || part.kind == syntax::Kind::parameter || part.kind == syntax::Kind::collate ||
               sql::is_chance_call(part);
    });
}

std::string without_qualifier(const syntax::Tree& tree, const syntax::Expr& expr, const std::string& alias) {
    std::string text;
    for (std::size_t i = expr.span.first; i < expr.span.last; ++i) {
        if (tree.tokens[i + 1].is(".") && syntax::same_word(token_value(tree.tokens[i]), alias))
            ++i;
        else
            append_all(text, tree.tokens[i].text, ' ');
    }
    return text;
}

// What to put before the condition of ON; empty: nothing.
std::string member_condition(const syntax::Tree& tree, const syntax::Table& table, MemberSource& source) {
    const std::string alias = table.alias.value_or(table.name);
    for (const syntax::Expr* condition : conjuncts(table.on)) {
        if (!condition->is(syntax::Op::equal) || !can_be_evaluated_twice(*condition)) continue;
        for (std::size_t s = 0; s < 2; ++s) {
            const syntax::Expr& side = *condition->args[s];
            if (!contains(side, [](const syntax::Expr& part) { return part.is(syntax::Op::member_value); })) continue;
            const std::string column = source.add_member(without_qualifier(tree, side, alias));
            if (column.empty()) continue;
            return concat(" ", syntax::quoted_name(alias), ".", syntax::quoted_name(column), " = (",
                          tree.text(condition->args[1 - s]->span), ") AND ");
        }
    }
    return {};
}

}  // namespace

Result<std::optional<std::string>> CatalogReader::look_up_members(const std::string& query) {
    if (query.find("->>") == std::string::npos) return std::optional<std::string>();
    const auto parsed = syntax::read_query(query, syntax::Grammar::sqlite);
    if (!parsed) return std::optional<std::string>();  // SQLite says why
    const syntax::Tree& tree = parsed.value().tree;
    std::vector<const syntax::Table*> tables;
    find_joined_tables(*parsed.value().root, tables);
    std::map<std::string, std::shared_ptr<MemberSource>> sources;
    std::string text;
    std::size_t copied = 0;
    for (const syntax::Table* table : tables) {
        const auto stream = stream_rows_.find(table->name);
        if (stream == stream_rows_.end()) continue;
        std::shared_ptr<MemberSource>& source = sources[stream->first];
        if (!source) source = std::make_shared<MemberSource>(stream->second);
        text.append(query, copied, tree.begin(table->on->span) - copied);
        copied = tree.begin(table->on->span);
        text += member_condition(tree, *table, *source);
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
