#include "statement/visible.h"

#include "apply/tables.h"
#include "base/ascii.h"
#include "sql/tokens.h"
#include "statement/detail/placement.h"
#include "statement/detail/run.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace weir::statement {
namespace {

struct ShownNames final : query::ResultSink {
    bool columns(const std::vector<query::QueryColumn>&) override { return true; }
    bool row(const std::vector<store::Value>& values) override {
        names.insert(lower_ascii(values[0].text));
        return true;
    }
    std::set<std::string> names;
};

bool has_from(const std::string& query) {
    sql::Token token = sql::next_token(query, 0);
    while (token.kind != sql::TokenKind::end && !token.is_word("from"))
        token = sql::next_token(query, token.end());
    return token.kind != sql::TokenKind::end;
}

}  // namespace

Result<VisibleTables> VisibleTables::of(const Context& context, const auth::Caller& caller) {
    const Request request{.text = "SHOW TABLES", .rows_max = INT32_MAX, .arrived_us = context.clock.monotonic_us()};
    sql::Show show;
    show.what = sql::Show::What::tables;
    ShownNames shown;
    TRY(perform({context, caller, request, shown}, show).summary);
    VisibleTables visible;
    visible.names_ = std::move(shown.names);
    return visible;
}

bool VisibleTables::has(std::string_view name) const {
    const std::string lower = lower_ascii(name);
    const std::string_view suffix =
        lower.ends_with(apply::changes_suffix) ? apply::changes_suffix : sql::companion_suffix(lower);
    return names_.contains(lower) || names_.contains(lower.substr(0, lower.size() - suffix.size()));
}

bool VisibleTables::has_all_of(const std::vector<std::string>& queries) const {
    bool has_any = false;
    for (const std::string& query : queries) {
        const std::vector<std::string> names = table_names(query);
        if (names.empty() && has_from(query)) return false;
        if (!std::ranges::all_of(names, [this](const std::string& name) { return has(name); })) return false;
        has_any = has_any || !names.empty();
    }
    return has_any;
}

}  // namespace weir::statement
