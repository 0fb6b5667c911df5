#include "sql/flow.h"

#include "record/time.h"
#include "sql/tokens.h"

#include <algorithm>

namespace weir::sql {

bool FlowQuery::is_whole_event() const {
    if (items.size() != 1 || !items[0].is_star) return false;
    return items[0].name.empty() ? joins.empty() : same_word(items[0].name, alias.empty() ? stream : alias);
}

std::vector<FlowQuery*> FlowQuery::selects() {
    std::vector<FlowQuery*> all{this};
    for (FlowQuery& select : unions)
        all.push_back(&select);
    return all;
}

std::vector<const FlowQuery*> FlowQuery::selects() const {
    const std::vector<FlowQuery*> all = const_cast<FlowQuery*>(this)->selects();
    return {all.begin(), all.end()};
}

std::string joins_text(const std::string& alias, const std::vector<Join>& joins) {
    std::string out = alias.empty() ? "" : " AS " + quoted_if_needed(alias);
    for (const Join& join : joins) {
        const std::string as = " AS " + quoted_if_needed(join.alias);
        if (join.kind == Join::Kind::each) {
            out += ", json_each(" + join.on.sql + ")" + as;
            continue;
        }
        out += join.is_asof ? " ASOF" : "";
        out += join.kind == Join::Kind::left ? " LEFT JOIN " : " JOIN ";
        out += quoted_if_needed(join.name) + (join.alias == join.name ? "" : as) + " ON " + join.on.sql;
    }
    return out;
}

std::string semantics_text(int semantics, const std::vector<Printed>& printed) {
    std::string out = " SEMANTICS " + std::to_string(semantics);
    for (const Printed& one : printed) {
        out +=
            (&one == printed.data() ? " PRINTED (" : ", ") + quote_string(one.written) + " " + quote_string(one.type);
        if (one.sql != one.written) out += " AS " + quote_string(one.sql);
    }
    return printed.empty() ? out : out + ")";
}

std::string query_text(const FlowQuery& query) {
    std::string out;
    for (const FlowQuery* select : query.selects()) {
        out += select == &query ? " AS SELECT " : " UNION ALL SELECT ";
        for (const FlowItem& item : select->items) {
            if (&item != select->items.data()) out += ", ";
            if (item.is_star)
                out += item.name.empty() ? "*" : quoted_if_needed(item.name) + ".*";
            else
                out += item.value.sql + (item.name.empty() ? "" : " AS " + quoted_if_needed(item.name));
        }
        out += " FROM " + quoted_if_needed(select->stream) + joins_text(select->alias, select->joins);
        if (!select->where.sql.empty()) out += " WHERE " + select->where.sql;
    }
    for (const Placed& key : query.primary_key)
        out += (&key == query.primary_key.data() ? " PRIMARY KEY (" : ", ") + quoted_if_needed(key.sql);
    if (!query.primary_key.empty()) out += ")";
    if (!query.delete_when.sql.empty()) out += " DELETE WHEN " + query.delete_when.sql;
    if (query.lateness_ms) out += " LATENESS " + record::format_duration(*query.lateness_ms);
    if (query.retain_ms) out += " RETAIN " + record::format_duration(*query.retain_ms);
    if (query.retain_bytes) out += " MAX " + format_size(*query.retain_bytes);
    return out + (query.from_now ? " FROM NOW" : "") + semantics_text(std::max(query.semantics, 3), query.printed);
}

}  // namespace weir::sql
