#include "statement/warnings/near_names.h"

#include "base/ascii.h"
#include "base/reason.h"
#include "base/text.h"
#include "binder/reads.h"
#include "binder/tokens.h"
#include "query/stored_tables.h"
#include "query/tables.h"
#include "syntax/advice.h"
#include "types/functions.h"

#include <algorithm>
#include <string>
#include <vector>

namespace weir::statement {
namespace {

using Names = std::vector<std::string>;

Names table_names_of(const Run& run, const catalog::CatalogSnapshot& visible) {
    Names names;
    for (const auto& stream : visible.streams)
        names.push_back(stream.value->name);
    for (const auto& view : visible.views)
        names.push_back(view.value->name);
    // Whether a limited key sees a plain view depends on what that reads.
    if (!run.caller.streams.is_limited())
        for (const auto& view :
             apply::objects_of(*visible.objects, *apply::find_catalog_kind(apply::plain_view_kind_name)))
            names.emplace_back(view.first);
    for (const query::StoredTable& table : query::stored_tables())
        names.push_back(table.name);
    for (const query::ServerTable& table : run.context.queries.server_tables())
        names.push_back(table.name);
    return names;
}

// The columns of the relations that the statement names, and its aliases.
Names column_names_of(const Run& run, const catalog::CatalogSnapshot& visible) {
    Names names;
    const std::vector<sql::Token> words = sql::names_in(run.request.text);
    for (std::size_t w = 0; w < words.size(); ++w) {
        const std::string word = sql::token_value(words[w]);
        if (const record::StreamPtr relation = visible.source(visible.declared_name(word))) {
            for (const auto& column : sql::source_shape(*relation).columns)
                names.push_back(column.first);
        } else if (w > 0 && words[w - 1].is_word("AS")) {
            names.push_back(word);
        } else if (w > 0 && words[w - 1].is_word("sys")) {
            const auto add_columns = [&](const auto& tables) {
                for (const auto& table : tables)
                    if (same_text(table.name, "sys." + word))
                        std::ranges::transform(table.columns, std::back_inserter(names),
                                               [](const auto& one) { return one.first; });
            };
            add_columns(query::stored_tables());
            add_columns(run.context.queries.server_tables());
        }
    }
    return names;
}

Names function_names() {
    Names names;
    for (types::Listed& function : types::list_functions())
        names.push_back(std::move(function.name));
    return names;
}

}  // namespace

Error with_near_name(const Run& run, Error error) {
    const bool is_column = error.reason == Reason::no_such_column;
    if (error.subject.empty() ||
        (!is_column && error.reason != Reason::no_such_table && error.reason != Reason::no_such_function))
        return error;
    const auto visible = catalog::within(run.context.catalog.snapshot(), run.caller.streams);
    const Names names = is_column                               ? column_names_of(run, *visible)
                        : error.reason == Reason::no_such_table ? table_names_of(run, *visible)
                                                                : function_names();
    const std::string name =
        lower_ascii(is_column ? error.subject.substr(error.subject.rfind('.') + 1) : error.subject);
    Names in_lower_case(names.size());
    std::ranges::transform(names, in_lower_case.begin(), [](const std::string& one) { return lower_ascii(one); });
    // A name that exists fails for another reason.
    std::string meant = std::ranges::count(in_lower_case, name) > 0 ? "" : nearest(name, in_lower_case);
    // nearest() also takes any short name for an abbreviation, such as DE for done.
    if (edit_distance(name, meant) * 3 > name.size() && (name.size() < 4 || !meant.starts_with(name))) meant.clear();
    const std::string of_quotes = is_column ? syntax::advice_on_quotes(run.request.text, error.subject) : "";
    if (is_column && name == "unknown")
        error.detail += "; for IS UNKNOWN, write IS NULL";
    else if (!meant.empty())
        append_all(error.detail, "; did you mean ", *sql::find_named(names, meant),
                   error.reason == Reason::no_such_function ? "()?" : "?");
    else if (!of_quotes.empty())
        append_all(error.detail, "; ", of_quotes);
    return error;
}

}  // namespace weir::statement
