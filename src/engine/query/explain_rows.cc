// EXPLAIN VIEW of a row view: its steps, among them those of its subqueries.
#include "query/catalog_reader.h"
#include "record/time.h"
#include "sql/row_plan.h"

namespace weir::query {
namespace {

// Of a step's input. One that was only copied has its name further back.
std::string name_of_input(const sql::RowPlan& plan, const sql::RowStep& step, std::size_t column) {
    const std::string& id = step.schema.columns[column].name;
    if (id[0] != '#') return id.substr(0, id.rfind('#'));
    const sql::RowStep& before = plan.steps[step.inputs.at(0)];
    const int copied = before.kind == sql::RowStep::Kind::map ? before.terms[column].column : -1;
    return copied < 0 ? "an expression" : name_of_input(plan, before, static_cast<std::size_t>(copied));
}

std::string step_text(const sql::RowPlan& plan, const sql::RowStep& step) {
    using Kind = sql::RowStep::Kind;
    const auto from = [&step](std::size_t input) { return "step " + std::to_string(step.inputs.at(input) + 1); };
    std::string keys;
    for (const std::size_t c : step.keys)
        keys += (keys.empty() ? "" : ", ") + name_of_input(plan, step, c);
    switch (step.kind) {
        case Kind::source:
            if (step.source->is_table())
                return std::string("follows the rows of ") + (step.source->view ? "view " : "table ") +
                       step.source->name;
            return "reads the events of " + step.source->name +
                   (step.window.size > 0
                        ? ", in windows of " + record::format_duration(step.window.size) + " that never close"
                        : "");
        case Kind::map:
            return (step.where_sql.empty() ? "computes columns from " : "filters ") + from(0);
        case Kind::group:
            return "groups " + from(0) + (keys.empty() ? " into one row" : " by " + keys) +
                   (step.only_grows ? "" : "; rows that go are subtracted");
        case Kind::top:
            return "the first " + std::to_string(step.count) + " of " + from(0) +
                   (keys.empty() ? "" : " for each " + keys) +
                   (step.only_grows ? "; it forgets the others" : "; it keeps the others, which may move up");
        case Kind::join:
            break;
    }
    return "joins " + from(0) + " with " + from(1) + (keys.empty() ? "" : " on " + keys) + ", and follows both";
}

}  // namespace

Status CatalogReader::explain_rows(ObjectId id, const sql::CreateView& view, std::vector<std::string>& lines) {
    const auto sources = TRY(sources_of(view));
    const sql::RowPlan plan =
        TRY(sql::plan_rows(view, sources, [](const record::Schema&, const std::string&) { return Status(); }));
    for (std::size_t s = 0; s < plan.steps.size(); ++s)
        lines.push_back("step " + std::to_string(s + 1) + ": " + step_text(plan, plan.steps[s]));
    std::string key;
    for (const sql::ViewKey& part : view.keys)
        key += (key.empty() ? "" : ", ") + part.name;
    lines.push_back(key.empty() ? "at most one row" : "one row for each (" + key + ")");
    return reader_.query_internal(
        "SELECT row_count, open_groups FROM main._views WHERE view = " + std::to_string(id.packed()),
        [&lines](const std::vector<store::Value>& row) {
            lines.push_back("rows: " + std::to_string(row[0].integer) + "; its steps keep " +
                            std::to_string(row[1].integer) + " rows and values");
        });
}

}  // namespace weir::query
