// Which columns of flows repeat those of one relation. A name alone does not say so: sum(total) AS total is no event's
// total, and the id of a join may be that of the other side.
#include "base/ascii.h"
#include "binder/reads.h"
#include "binder/tokens.h"
#include "sql/flow_reads.h"
#include "sql/row_plan.h"
#include "statement/deleting/delete_search.h"
#include "statement/deleting/reach.h"

#include <algorithm>
#include <deque>
#include <vector>

namespace weir::statement {
namespace {

using KnownOrigins = std::map<ObjectId, ColumnOrigins>;
using OriginList = std::vector<std::string>;  // by position

ColumnOrigins origins_in(const KnownOrigins& known, const record::StreamPtr& relation) {
    const auto found = relation == nullptr ? known.end() : known.find(relation->id);
    return found == known.end() ? ColumnOrigins() : found->second;
}

// Returns the passage of rows that a flow gets from the joined side. `pads`: it is an outer join.
Passage through_join(Passage before, bool pads) {
    return std::max(before, pads ? Passage::padded : Passage::joined);
}

// Two columns that a join makes equal.
void share_origin(std::string& a, std::string& b) {
    if (a.empty()) a = b;
    if (b.empty()) b = a;
}

// What FROM gives to a derived stream, a table, or a view that groups one stream.
class FromOrigins {
  public:
    FromOrigins(const apply::Definitions& all, const KnownOrigins& known, const std::string& stream,
                const std::string& alias, const std::vector<sql::Join>& joins)
        : shapes_(sql::flow_sources(stream, alias, joins, [&all](std::string_view name) { return all.source(name); })) {
        const auto add = [&](const record::StreamPtr& relation, const std::string& name) {
            sources_.push_back({name, relation, origins_in(known, relation)});
        };
        add(all.source(stream), alias.empty() ? stream : alias);
        passage_ = sources_[0].origins.passage;
        for (const sql::Join& join : joins) {
            add(join.kind == sql::Join::Kind::each ? nullptr : all.source(join.name), join.alias);
            const bool pads = join.kind == sql::Join::Kind::left;
            passage_ = std::min(passage_, through_join(sources_.back().origins.passage, pads));
            for (const sql::Placed& test : sql::conjuncts(join.on)) {
                const auto sides = sql::comparison(test);
                if (!sides || sides->op != "=") continue;
                std::string *const left = find(sides->left.sql), *const right = find(sides->right.sql);
                if (left != nullptr && right != nullptr) share_origin(*left, *right);
            }
        }
    }

    bool has_root_events() const { return sources_[0].origins.has_root_events; }
    Passage passage() const { return passage_; }

    std::string of(const std::string& expression) {
        const std::string* const origin = find(expression);
        return origin == nullptr ? "" : *origin;
    }

    OriginList of(const std::vector<sql::FlowItem>& items) {
        OriginList list;
        for (const sql::FlowItem& item : items) {
            if (!item.is_star) list.push_back(of(item.value.sql));
            for (const Source& source : sources_) {
                if (!item.is_star || source.relation == nullptr || !source.is_called(item.name)) continue;
                for (const record::Column& column : source.relation->schema.columns)
                    if (column.name != sql::deleted_column) list.push_back(source.origins.of(column.name));
            }
        }
        return list;
    }

  private:
    struct Source {
        std::string alias;
        record::StreamPtr relation;  // null: json_each
        ColumnOrigins origins;
        bool is_called(const std::string& name) const { return name.empty() || same_text(name, alias); }
    };

    // Returns the origin of the column or member that the expression is. Null: it computes something.
    std::string* find(std::string_view expression) {
        const std::optional<sql::ColumnRead> read = sql::copied_column(expression, shapes_);
        if (!read) return nullptr;
        const auto source = std::ranges::find(sources_, read->qualifier, &Source::alias);
        if (source == sources_.end() || source->relation == nullptr) return nullptr;
        if (read->member.empty()) return &source->origins.columns[lower_ascii(read->column)];
        // A query may name a member of the event as if it were a column.
        if (source->origins.of(read->column) != "payload") return nullptr;
        const std::string name = lower_ascii(read->member);
        return &source->origins.columns.try_emplace(name, name).first->second;
    }

    const std::vector<sql::NamedShape> shapes_;
    std::vector<Source> sources_;
    Passage passage_ = Passage::none;
};

// `in` has the origins of the step's input.
std::string term_origin(const sql::RowStep& step, const sql::RowTerm& term, const OriginList& in) {
    if (term.column >= 0) return in[static_cast<std::size_t>(term.column)];
    const sql::NamedShape input{"", sql::stream_shape("", step.schema)};
    const std::optional<sql::ColumnRead> read = sql::copied_column(term.sql, {&input, 1});
    const int column = read ? step.schema.column(read->column) : -1;
    return read && column >= 0 && in[static_cast<std::size_t>(column)] == "payload" ? lower_ascii(read->member) : "";
}

OriginList step_origins(const sql::RowStep& step, const std::vector<OriginList>& earlier, const KnownOrigins& known) {
    using Kind = sql::RowStep::Kind;
    OriginList in = step.inputs.empty() ? OriginList() : earlier[step.inputs[0]], out;
    in.resize(step.schema.columns.size());
    if (step.kind == Kind::source) {
        const ColumnOrigins origins = origins_in(known, step.source);
        for (const int c : step.columns)
            out.push_back(c < 0 ? "" : origins.of(step.source->schema.columns[static_cast<std::size_t>(c)].name));
    } else if (step.kind == Kind::map) {
        for (const sql::RowTerm& term : step.terms)
            out.push_back(term_origin(step, term, in));
    } else if (step.kind == Kind::group) {
        for (const std::size_t key : step.keys)
            out.push_back(in[key]);
    } else if (step.kind == Kind::unite) {
        for (const std::size_t input : step.inputs)
            for (std::size_t c = 0; c < in.size(); ++c)
                if (c >= earlier[input].size() || earlier[input][c] != in[c]) in[c].clear();
    } else if (step.kind == Kind::join) {
        OriginList right = earlier[step.inputs[1]];
        right.resize(step.right_schema.columns.size());
        for (std::size_t k = 0; k < step.keys.size(); ++k)
            share_origin(in[step.keys[k]], right[step.right_keys[k]]);
        in.insert(in.end(), right.begin(), right.end());
    }
    return step.kind == Kind::source || step.kind == Kind::map || step.kind == Kind::group ? out : in;
}

// A row view joins again when a row changes, so it has no outdated values. Only the NULLs of its outer joins can make
// the condition match a row that was not joined with a deleted one.
Passage step_passage(const sql::RowStep& step, const std::vector<Passage>& earlier, const KnownOrigins& known) {
    if (step.kind == sql::RowStep::Kind::source) return origins_in(known, step.source).passage;
    Passage passage = Passage::none;
    for (std::size_t side = 0; side < step.inputs.size(); ++side) {
        const bool pads =
            step.kind == sql::RowStep::Kind::join &&
            (step.join.kind == sql::RowJoin::Kind::pairs ? step.join.can_be_alone.at(1 - side) : side == 1);
        passage = std::min(passage, pads ? through_join(earlier[step.inputs[side]], true) : earlier[step.inputs[side]]);
    }
    return passage;
}

OriginList row_view_origins(const sql::RowPlan& plan, const KnownOrigins& known, ColumnOrigins& origins) {
    if (plan.steps.empty()) return {};
    std::vector<OriginList> steps;
    std::vector<Passage> passages;
    for (const sql::RowStep& step : plan.steps) {
        steps.push_back(step_origins(step, steps, known));
        passages.push_back(step_passage(step, passages, known));
    }
    origins.passage = passages.back();
    return steps.back();
}

OriginList aggregation_origins(const apply::ViewDefinition& flow, const apply::Definitions& all,
                               const KnownOrigins& known, ColumnOrigins& origins) {
    const auto stored = sql::stored_view(flow.statement);
    if (!stored) return {};
    const sql::CreateView& view = stored.value();
    FromOrigins from(all, known, view.stream, view.alias, view.joins);
    origins.passage = from.passage();
    OriginList list;
    for (const sql::ViewItem& item : view.items)
        list.push_back(item.key < 0 ? "" : from.of(view.keys[static_cast<std::size_t>(item.key)].sql));
    return list;
}

OriginList derived_origins(const apply::ViewDefinition& flow, const apply::Definitions& all, const KnownOrigins& known,
                           ColumnOrigins& origins) {
    const auto stored = sql::parse_as<sql::CreateStream>(flow.statement);
    if (!stored || !stored.value().query) return {};
    const sql::FlowQuery& query = *stored.value().query;
    origins.has_root_events = flow.kind == apply::FlowKind::stream;
    OriginList list;
    for (const sql::FlowQuery* select : query.selects()) {
        FromOrigins from(all, known, select->stream, select->alias, select->joins);
        origins.has_root_events = origins.has_root_events && from.has_root_events();
        origins.passage = std::min(origins.passage, from.passage());
        const OriginList own = from.of(select->items);
        if (select == &query) list = own;
        for (std::size_t c = 0; c < list.size(); ++c)
            if (c >= own.size() || own[c] != list[c]) list[c].clear();
    }
    return list;
}

}  // namespace

std::string ColumnOrigins::of(std::string_view column) const {
    const auto found = columns.find(lower_ascii(column));
    return found == columns.end() ? "" : found->second;
}

std::optional<std::string> condition_in_flow(const apply::Definitions& all, const sql::DeleteRows& deletion,
                                             const record::Stream& target, const record::Stream& flow,
                                             ColumnOrigins& origins) {
    // No relation can have this name, so a subquery of the condition that reads the target keeps its text.
    sql::Renaming renaming{"the target", {}};
    for (const record::Column& column : target.schema.columns) {
        const auto repeats_it = [&](const record::Column& own) { return same_text(origins.of(own.name), column.name); };
        const auto own = std::ranges::find_if(flow.schema.columns, repeats_it);
        if (own != flow.schema.columns.end() && !same_text(origins.of(column.name), column.name))
            renaming.columns.push_back({column.name, own->name});
    }
    const std::vector<sql::Renaming::Column> repeated = renaming.columns;
    // A column that the flow lacks must not be mistaken for the one that has its name there.
    for (const record::Column& column : target.schema.columns)
        if (sql::find_named(repeated, column.name, &sql::Renaming::Column::to) != nullptr &&
            sql::find_named(repeated, column.name, &sql::Renaming::Column::from) == nullptr)
            renaming.columns.push_back({column.name, concat(column.name, " of ", target.name)});
    std::deque<sql::TableShape> shapes{sql::source_shape(target)};
    shapes[0].name = renaming.table;
    const auto find = [&](std::string_view name) -> const sql::TableShape* {
        if (name == renaming.table) return &shapes[0];
        const record::StreamPtr source = all.source(name);
        return source == nullptr ? nullptr : &shapes.emplace_back(sql::source_shape(*source));
    };
    const std::string head = concat("SELECT 1 FROM ", sql::quoted_name(renaming.table), " AS ",
                                    sql::quoted_name(deletion.qualifier()), " WHERE ");
    const Result<std::string> renamed = sql::renamed_in_query(head + deletion.condition, find, renaming);
    if (!renamed || !renamed.value().starts_with(head) || renamed.value() == head + deletion.condition)
        return std::nullopt;
    for (const sql::Renaming::Column& column : repeated)
        origins.columns[lower_ascii(column.to)] = lower_ascii(column.to);
    return renamed.value().substr(head.size());
}

Lineage::Lineage(const apply::Definitions& all, const record::Stream& root) : all_(all) {
    ColumnOrigins& origins = known_[root.id];
    origins.has_root_events = !root.is_table();
    origins.passage = Passage::direct;
    for (const record::Column& column : root.schema.columns)
        origins.columns[lower_ascii(column.name)] = lower_ascii(column.name);
}

const ColumnOrigins& Lineage::add(const apply::ViewDefinition& flow) {
    ColumnOrigins& origins = known_[flow.id];
    OriginList list;
    switch (flow.type) {
        case apply::FlowType::aggregation:
            list = aggregation_origins(flow, all_, known_, origins);
            break;
        case apply::FlowType::row_view:
            list = row_view_origins(steps_of(all_, flow), known_, origins);
            break;
        case apply::FlowType::derived_stream:
        case apply::FlowType::waiting_stream:
        case apply::FlowType::change_stream:
        case apply::FlowType::derived_table:
            list = derived_origins(flow, all_, known_, origins);
            break;
        case apply::FlowType::refreshed_view:  // its query is not followed
        case apply::FlowType::declared_table:
            break;
    }
    const record::StreamPtr relation = all_.source(flow.name);
    for (std::size_t c = 0; relation != nullptr && c < std::min(list.size(), relation->schema.columns.size()); ++c)
        origins.columns[lower_ascii(relation->schema.columns[c].name)] = list[c];
    return origins;
}

}  // namespace weir::statement
