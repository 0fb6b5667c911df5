#include "statement/doubts.h"

#include "base/reason.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "statement/warnings/doubts.h"

#include <algorithm>

namespace weir::statement {
namespace {

// `effect` is the sentence that ends the error.
Status refuse_for(const Context& context, const auth::Caller& caller, SqlUse use, const Warnings& warnings,
                  std::string_view effect) {
    TRY(refuse_doubts(use, warnings, effect));
    if (!is_careful(context, caller)) return {};
    for (const Warning& warning : warnings)
        if (class_of(warning.code) == WarningClass::doubt)
            return refusal_of_doubt({WarningCode::other, warning.text}, concat(effect, ", because careful is on"));
    return {};
}

}  // namespace

Status check_doubts(const Context& context, const auth::Caller& caller, SqlUse use, const Warnings& warnings) {
    return use == SqlUse::query ? refuse_doubts(use, warnings)
                                : refuse_for(context, caller, use, warnings, nothing_changed);
}

Status check_token_query(const Context& context, const auth::Caller& caller, Warnings warnings) {
    // Any sender can add a member to a stream. If that refused the query, one event could prevent every token.
    std::erase_if(warnings, [](const Warning& one) { return one.code == WarningCode::hidden_member; });
    return refuse_for(context, caller, SqlUse::query, warnings, "The query was refused");
}

Status check_token_run(const Context& context, const auth::Caller& caller, Warnings warnings) {
    std::erase_if(warnings, [](const Warning& one) { return one.code != WarningCode::changed_meaning; });
    return check_token_query(context, caller, std::move(warnings));
}

Status check_change(const Context& context, const auth::Caller& caller, const Request& request, Warnings& warnings,
                    bool has_stored_rows) {
    const std::string_view effect =
        has_stored_rows ? "This may also affect the stored rows. The other rows were refused" : nothing_changed;
    return explain_refusal(request, refuse_for(context, caller, SqlUse::change, warnings, effect), warnings);
}

bool is_explained(const Request& request) {
    return sql::same_word(sql::first_word(request.text), "EXPLAIN");
}

Status explain_refusal(const Request& request, const Status& checked, Warnings& warnings) {
    if (checked || !is_explained(request)) return checked;
    const Error& error = checked.error();
    if (error.code != Errc::invalid_argument && error.reason != Reason::is_protected) return checked;
    const bool updates = sql::names_in(request.text)[1].is_word("UPDATE");
    add_once(warnings, {WarningCode::would_be_refused,
                        concat("this ", updates ? "UPDATE" : "DELETE", " would be refused: ", error.detail)});
    return {};
}

Result<std::string> explained_count(const Run& run, std::string_view verb, std::int64_t count,
                                    const std::string& name) {
    Request request = run.request;
    request.parameters.clear();
    request.on_read = nullptr;
    request.worst_health.reset();
    std::int64_t total = 0;
    EachRow rows([&total](const auto& row) { total = row[0].integer; });
    TRY(read_rows({run.context, run.caller, request, rows}, run.context.queries,
                  "SELECT count(*) FROM " + sql::quoted_name(name), rows));
    // Another client may have deleted rows between the two counts.
    return concat("this ", verb, ' ', people_count(count), " of ", people_count_of(std::max(total, count), "row"),
                  " of ", name);
}

}  // namespace weir::statement
