#include "planner/protection.h"

#include "planner/refresh.h"
#include "sql/alter_columns.h"
#include "sql/protection.h"
#include "sql/statement.h"

#include <algorithm>
#include <set>

namespace weir::apply {
namespace {

record::StreamPtr protected_self_or_reader(const Definitions& present, const record::StreamPtr& relation) {
    return relation == nullptr || relation->is_protected ? relation : protected_reader(present, relation->id);
}

// Whether the flow's protection extends to the old rows and events of what it reads.
bool guards_its_inputs(FlowType type) {
    switch (type) {
        case FlowType::refreshed_view:
            return true;  // its next run loses whatever its inputs have lost
        case FlowType::aggregation:
        case FlowType::row_view:
        case FlowType::derived_stream:
        case FlowType::waiting_stream:
        case FlowType::change_stream:
        case FlowType::declared_table:
        case FlowType::derived_table:
            break;
    }
    return false;
}

record::StreamPtr protected_querier(const Definitions& present, ObjectId input) {
    for (const auto& named : present.views) {
        const ViewDefinition& view = *named.value;
        if (!guards_its_inputs(view.type) || std::ranges::count(view.sources, input) == 0) continue;
        if (record::StreamPtr guard = protected_self_or_reader(present, view.as_table)) return guard;
    }
    return nullptr;
}

Status check_no_guard(const record::StreamPtr& guard, std::string_view name, std::string_view removal) {
    if (guard == nullptr) return {};
    if (guard->name == name) return sql::protected_error(*guard, removal);
    return sql::protected_error(*guard, concat("it reads ", name, ", where ", removal));
}

}  // namespace

record::StreamPtr protected_reader(const Definitions& present, ObjectId source) {
    std::set<ObjectId> reached{source};
    for (const ViewPtr& flow : present.flows_in_order()) {
        const bool reads = std::ranges::any_of(flow->sources, [&reached](ObjectId id) { return reached.contains(id); });
        if (!reads || flow->id == source) continue;
        if (record::StreamPtr reader = present.source(flow->name); reader != nullptr && reader->is_protected)
            return reader;
        reached.insert(flow->id);
    }
    return nullptr;
}

record::StreamPtr guard_of(const Definitions& present, const record::StreamPtr& relation) {
    return relation == nullptr || relation->is_protected ? relation : protected_querier(present, relation->id);
}

std::vector<GuardedInput> guarded_inputs(const Definitions& present) {
    std::vector<GuardedInput> inputs;
    for (const auto& named : present.views) {
        const ViewDefinition& view = *named.value;
        const record::StreamPtr guard =
            guards_its_inputs(view.type) ? protected_self_or_reader(present, view.as_table) : nullptr;
        if (guard == nullptr) continue;
        const Result<sql::CreateView> stored = sql::stored_view(view.statement);
        if (!stored) continue;  // then it is never refreshed
        const sql::BoundSql query = binding_of_refreshed(stored.value());
        for (const sql::BoundSql::Table& table : query.tables)
            inputs.push_back({table.name, guard});
    }
    return inputs;
}

Status check_may_lose(const Definitions& present, std::string_view name, std::string_view removal) {
    if (removal.empty()) return {};
    return check_no_guard(protected_self_or_reader(present, present.source(name)), name, removal);
}

Status check_unguarded(const Definitions& present, std::string_view name, std::string_view removal) {
    if (removal.empty()) return {};
    return check_no_guard(guard_of(present, present.source(name)), name, removal);
}

Status check_may_redefine(const Definitions& present, const record::Stream& from, const sql::CreateStream& to) {
    TRY(check_unguarded(present, from.name, sql::removal_text(from, to)));
    // A new path or type leaves the events as they are, but a refresh would store other values.
    const std::vector<sql::ColumnFate> fates = sql::column_fates(from.schema, to.schema, present.format);
    for (std::size_t c = 0; c < fates.size(); ++c)
        if (fates[c].is_changed && !fates[c].is_widened)
            return check_no_guard(protected_querier(present, from.id), from.name,
                                  concat("the values of column ", from.schema.columns[c].name, " would be replaced"));
    return {};
}

Status check_may_drop(const Definitions& present, ObjectId id, bool cascades) {
    constexpr std::string_view removal = "DROP would remove it with all its data";
    for (const auto& stream : present.streams)
        if (stream.value->id == id) TRY(sql::check_unprotected(*stream.value, removal));
    for (const auto& view : present.views)
        if (view.value->id == id && view.value->as_table) TRY(sql::check_unprotected(*view.value->as_table, removal));
    const record::StreamPtr reader = cascades ? protected_reader(present, id) : nullptr;
    return reader == nullptr ? Status() : sql::protected_error(*reader, "CASCADE would drop it");
}

}  // namespace weir::apply
