#include "query/tables.h"

#include "binder/tokens.h"

#include <algorithm>
#include <string>

namespace weir::query {
namespace {

// Every name and every `a.b` of the text: more than the tables that are meant, and never fewer.
std::vector<std::string> names_in(std::string_view text) {
    auto tokens = sql::tokenize(text);
    if (!tokens) return {};
    const std::vector<sql::Token>& all = tokens.value();
    std::vector<std::string> names;
    for (std::size_t i = 0; i < all.size(); ++i) {
        if (!all[i].is_name()) continue;
        names.push_back(sql::token_value(all[i]));
        if (i + 2 < all.size() && all[i + 1].is(".") && all[i + 2].is_name())
            names.push_back(names.back() + '.' + sql::token_value(all[i + 2]));
    }
    return names;
}

}  // namespace

OwnedValue text_or_null(std::string text) {
    return text.empty() ? OwnedValue() : OwnedValue{store::ValueType::text, 0, 0, std::move(text)};
}

OwnedValue number_or_null(std::optional<std::int64_t> number) {
    return number ? OwnedValue{store::ValueType::integer, *number, 0, {}} : OwnedValue();
}

TableColumns typed_columns(std::string_view list) {
    TableColumns columns;
    for (std::size_t at = 0; at < list.size();) {
        const std::size_t space = list.find(' ', at), end = std::min(list.find(", ", at), list.size());
        columns.emplace_back(list.substr(at, space - at), list.substr(space + 1, end - space - 1));
        at = end + 2;
    }
    return columns;
}

std::vector<TableRows> mentioned_tables(const std::vector<ServerTable>& tables, std::string_view sql,
                                        const sql::StreamScope& scope, bool is_admin) {
    std::vector<TableRows> mentioned;
    if (tables.empty()) return mentioned;
    const std::vector<std::string> names = names_in(sql);
    for (const ServerTable& table : tables) {
        const auto same = [&](const std::string& name) { return sql::same_word(name, table.name); };
        if (std::ranges::none_of(names, same)) continue;
        mentioned.push_back({table.name, table.columns, {}});
        if (table.needs_admin && !is_admin) continue;
        if (table.rows_within && (scope.is_limited() || scope.is_for_no_customer()))
            mentioned.back().rows = table.rows_within(scope);
        else if (!scope.is_limited())
            mentioned.back().rows = table.rows();
    }
    return mentioned;
}

bool mentions_table(std::string_view sql, std::string_view table) {
    return std::ranges::any_of(names_in(sql), [table](const std::string& name) { return sql::same_word(name, table); });
}

std::size_t size_of(const std::vector<TableRows>& tables) {
    std::size_t bytes = 0;
    for (const TableRows& table : tables) {
        bytes += table.name.size() + 64 * (table.columns.size() + 1);
        for (const auto& row : table.rows)
            for (const OwnedValue& value : row)
                bytes += value.text.size() + 16;
    }
    return bytes;
}

}  // namespace weir::query
