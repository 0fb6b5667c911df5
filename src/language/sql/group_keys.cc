#include "sql/group_keys.h"

#include "syntax/parser.h"

#include <optional>
#include <utility>

namespace weir::sql {
namespace {

// Returns the input's column that a step's column repeats, or -1. Sets `member` if the step reads one from it.
int input_column_of(const RowStep& step, std::size_t column, std::string& member) {
    if (step.kind == RowStep::Kind::each) return column < step.schema.columns.size() ? static_cast<int>(column) : -1;
    const RowTerm& term = step.terms[column];
    if (term.column >= 0 || !member.empty()) return term.column;
    const auto read = syntax::read_expression(term.sql, syntax::Grammar::sqlite);
    if (!read) return -1;
    const syntax::Expr& value = read.value().root->bare();
    if (!value.is(syntax::Op::member_value) || value.args[0]->path.size() != 1 ||
        value.args[1]->kind != syntax::Kind::string || value.args[1]->text.find_first_of("\"[") != std::string::npos)
        return -1;
    member = value.args[1]->text.substr(value.args[1]->text.starts_with("$.") ? 2 : 0);
    return step.schema.column(value.args[0]->path[0].text);
}

}  // namespace

std::vector<EventGrouping> event_groupings(const RowPlan& plan) {
    std::vector<EventGrouping> all;
    for (const RowStep& group : plan.steps) {
        if (group.kind != RowStep::Kind::group || !group.only_grows) continue;
        EventGrouping& grouping = all.emplace_back();
        grouping.step = static_cast<std::size_t>(&group - plan.steps.data());
        const RowStep* source = &group;
        while (source->source == nullptr)
            source = &plan.steps[source->inputs[0]];
        grouping.stream = source->source;
        for (std::size_t part = 0; part < group.keys.size(); ++part) {
            int column = static_cast<int>(group.keys[part]);
            std::string member;
            for (const RowStep* at = &plan.steps[group.inputs[0]]; column >= 0 && at != source;
                 at = &plan.steps[at->inputs[0]])
                column = input_column_of(*at, static_cast<std::size_t>(column), member);
            column = column >= 0 && column < std::ssize(source->columns)
                         ? source->columns[static_cast<std::size_t>(column)]
                         : -1;
            if (column >= 0) grouping.parts.push_back({part, static_cast<std::size_t>(column), std::move(member)});
        }
    }
    return all;
}

}  // namespace weir::sql
