#include "sql/result_key.h"

#include "base/ascii.h"
#include "base/number_text.h"
#include "binder/tokens.h"
#include "syntax/parser.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <map>

namespace weir::sql {
namespace {

using KeyNames = std::vector<std::string>;

bool has_key_name(const KeyNames& names, std::string_view wanted) {
    return std::ranges::any_of(names, [wanted](const std::string& name) { return same_word(name, wanted); });
}

// Days and formatted times are TEXT in a result, so the result's types would not show them.
bool is_written_as_time(const syntax::Expr& term) {
    constexpr std::array<std::string_view, 7> functions{"bucket",   "date", "date_trunc", "datetime",
                                                        "strftime", "time", "to_char"};
    if (term.kind == syntax::Kind::call) return std::ranges::count(functions, std::string_view(term.text)) > 0;
    if (term.kind == syntax::Kind::cast) return term.type->word == "date";
    return term.kind == syntax::Kind::column &&
           (same_word(term.path.back().text, "window_start") || same_word(term.path.back().text, "window_end"));
}

class ResultKeyFinder {
  public:
    ResultKeyFinder(const syntax::Tree& tree, const std::function<record::StreamPtr(const std::string&)>& find)
        : tree_(tree), find_(find) {}

    // Recurses into subqueries, whose depth the parser limits.
    ResultKey of_query(const syntax::Query& query) {
        for (const syntax::CommonTable& common : query.with)
            common_[lower_ascii(common.name)] = common.columns.empty() ? of_query(*common.query).columns : KeyNames();
        const syntax::Select& select = *query.selects.front();
        ResultKey key;
        for (const syntax::Expr* term : select.group_by)
            add_term(select, term->bare(), key);
        if (!select.group_by.empty()) return key;
        const KeyNames inner = of_from(select);
        for (const syntax::Item& item : select.items) {
            if (item.value == nullptr) {
                key.columns.insert(key.columns.end(), inner.begin(), inner.end());
                continue;
            }
            const syntax::Expr& value = item.value->bare();
            const bool is_column = value.kind == syntax::Kind::column;
            if (select.is_distinct ||
                (is_column && (select.groups_by_all || has_key_name(inner, value.path.back().text))))
                add_item(item, key);
        }
        return key;
    }

  private:
    KeyNames of_from(const syntax::Select& select) {
        KeyNames names;
        for (const syntax::Table* table : syntax::tables_of(select.from)) {
            KeyNames own;
            const auto common = common_.find(lower_ascii(table->name));
            if (table->query != nullptr) {
                own = of_query(*table->query).columns;
            } else if (common != common_.end()) {
                own = common->second;
            } else if (const record::StreamPtr stored = find_(table->name)) {
                for (const int column : stored->primary_key)
                    if (column >= 0) own.push_back(stored->schema.columns.at(static_cast<std::size_t>(column)).name);
            }
            names.insert(names.end(), own.begin(), own.end());
        }
        return names;
    }

    void add_term(const syntax::Select& select, const syntax::Expr& term, ResultKey& key) const {
        const auto is_term = [&](const syntax::Item& item) {
            if (item.value == nullptr) return false;
            const syntax::Expr& value = item.value->bare();
            if (value.kind == syntax::Kind::column && term.kind == syntax::Kind::column)
                return same_word(value.path.back().text, term.path.back().text);
            return same_word(tree_.text(value.span), tree_.text(term.span));
        };
        const syntax::Item* item = select.aliased(term);
        if (term.kind == syntax::Kind::number) {
            const auto position = leading_number<std::size_t>(term.text);
            if (position >= 1 && position <= select.items.size()) item = &select.items[position - 1];
        } else if (const auto same = std::ranges::find_if(select.items, is_term); same != select.items.end()) {
            item = &*same;
        }
        if (item != nullptr && item->value != nullptr) return add_item(*item, key);
        if (is_written_as_time(term)) return;
        const bool has_star =
            std::ranges::any_of(select.items, [](const syntax::Item& one) { return one.value == nullptr; });
        if (has_star && term.kind == syntax::Kind::column)
            key.columns.push_back(term.path.back().text);
        else
            key.unselected.emplace_back(tree_.text(term.span));
    }

    void add_item(const syntax::Item& item, ResultKey& key) const {
        const syntax::Expr& value = item.value->bare();
        if (is_written_as_time(value)) return;
        const bool is_column = value.kind == syntax::Kind::column;
        key.columns.push_back(
            item.alias.value_or(is_column ? value.path.back().text : std::string(tree_.text(item.span))));
    }

    const syntax::Tree& tree_;
    const std::function<record::StreamPtr(const std::string&)>& find_;
    std::map<std::string, KeyNames> common_;  // the keys of what WITH has defined so far
};

}  // namespace

ResultKey result_key(std::string_view query, const std::function<record::StreamPtr(const std::string&)>& find) {
    const auto parsed = syntax::read_query(query, syntax::Grammar::weir);
    return parsed ? ResultKeyFinder(parsed.value().tree, find).of_query(*parsed.value().root) : ResultKey();
}

}  // namespace weir::sql
