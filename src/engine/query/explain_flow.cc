// EXPLAIN VIEW of a derived stream or a table, and what it says of the joins of any flow.
#include "query/catalog_reader.h"
#include "record/time.h"
#include "sql/statement.h"
#include "sql/tokens.h"

#include <variant>

namespace weir::query {
namespace {

// `counts`: of events that wait, that were late, and that had no partner.
void explain_stream_join(const std::string& name, const sql::FlowQuery& query, const std::vector<store::Value>& counts,
                         std::vector<std::string>& lines) {
    const bool is_left = query.joins[0].kind == sql::Join::Kind::left;
    lines.push_back("joins stream " + query.joins[0].name + "; a pair is written when its second event arrives" +
                    (is_left ? ", and an event without a partner when it is forgotten" : ""));
    lines.push_back("state: " + std::to_string(counts[0].integer) + " events wait for partners; late " +
                    std::to_string(counts[1].integer) + " (in " + name + "_late)" +
                    (is_left ? ", unmatched " + std::to_string(counts[2].integer) : ""));
    lines.push_back(
        "an event is forgotten when every partition of the other stream has passed its last possible "
        "partner by DELAY plus LATENESS " +
        record::format_duration(query.lateness_ms.value_or(0)));
    lines.push_back("a quiet stream makes it wait: give that stream IDLE AFTER, or use FLUSH " +
                    sql::quoted_if_needed(name));
}

void explain_over(const std::string& name, const sql::FlowQuery& query, const std::vector<store::Value>& counts,
                  std::vector<std::string>& lines) {
    lines.push_back(
        "OVER: an event is written, in the order of event times, when every partition has passed it by "
        "DELAY plus LATENESS " +
        record::format_duration(query.lateness_ms.value_or(0)));
    lines.push_back("state: " + std::to_string(counts[0].integer) + " events wait; late " +
                    std::to_string(counts[1].integer) + " (in " + name + "_late)");
    lines.push_back("the last events of a quiet stream wait: give " + query.stream + " IDLE AFTER");
}

}  // namespace

Status CatalogReader::explain_joins(ObjectId id, const std::vector<sql::Join>& joins, std::vector<std::string>& lines) {
    bool looks_up = false;
    for (const sql::Join& join : joins) {
        if (join.kind == sql::Join::Kind::each) {
            lines.push_back("one row for each element of " + join.on.sql);
            continue;
        }
        looks_up = true;
        lines.push_back("joins " + join.name + (join.is_asof ? " (its last row up to the given value)" : "") +
                        "; an event without a partner " +
                        (join.kind == sql::Join::Kind::left ? "gets NULLs" : "is filtered"));
    }
    if (!looks_up) return {};
    return reader_.query_internal("SELECT unmatched FROM main._flows WHERE id = " + std::to_string(id.packed()),
                                  [&](const std::vector<store::Value>& row) {
                                      lines.push_back("unmatched: " + std::to_string(row[0].integer) +
                                                      "; later changes of a table do not alter results");
                                  });
}

Result<std::vector<std::string>> CatalogReader::explain_flow(const Table& table) {
    const Object& flow = table.object;
    const sql::Statement parsed = TRY(sql::parse(flow.statement));
    const auto* create = std::get_if<sql::CreateStream>(&parsed);
    if (create == nullptr) return Error{Errc::corrupt, "the definition of " + flow.name + " is not readable"};
    std::string head = flow.name + ": " + flow.state;
    if (flow.state == "building") head += " (" + std::to_string(static_cast<int>(flow.progress * 100)) + " %)";
    head += create->is_table ? ", a table" : ", a derived stream";
    if (create->query) {
        for (const sql::FlowQuery* select : create->query->selects())
            head += (select == &*create->query ? " over stream " : " and stream ") + select->stream;
    }
    std::vector<std::string> lines{head, flow.statement};
    if (create->query && !create->query->unions.empty())
        lines.push_back("UNION ALL: each SELECT has its own share of the " + std::to_string(create->schema.partitions) +
                        " partitions, in this order, so a quiet stream holds back the watermark of all");
    if (create->is_table) {
        std::string key;
        for (const int column : create->primary_key)
            key += (key.empty() ? "" : ", ") + create->schema.columns[static_cast<std::size_t>(column)].name;
        lines.push_back("one row for each (" + key + "): " +
                        (create->query ? "the change with the latest event time wins" : "the last row that was sent"));
    } else if (create->query) {
        lines.emplace_back(create->query->is_whole_event() ? "events keep their bytes"
                                                           : "events are JSON objects of the columns");
    }
    TRY(reader_.query_internal(
        "SELECT row_count, seen, filtered, coalesce(dead_lettered, 0) FROM main._views LEFT JOIN main._counters ON "
        "stream = view WHERE view = " +
            std::to_string(flow.id.packed()),
        [&](const std::vector<store::Value>& row) {
            lines.push_back((create->is_table ? "rows: " : "events written: ") + std::to_string(row[0].integer) +
                            "; seen " + std::to_string(row[1].integer) + ", filtered " +
                            std::to_string(row[2].integer));
            if (row[3].integer > 0)
                lines.push_back("dead letters: " + std::to_string(row[3].integer) + ", in " + flow.name +
                                "_dead_letters");
        }));
    if (create->query && create->query->lateness_ms) {
        TRY(reader_.query_internal(
            "SELECT open_groups, late, unmatched FROM main._views JOIN main._flows ON id = view WHERE id = " +
                std::to_string(flow.id.packed()),
            [&](const std::vector<store::Value>& row) {
                (create->query->joins.empty() ? explain_over : explain_stream_join)(flow.name, *create->query, row,
                                                                                    lines);
            }));
        return lines;
    }
    if (create->query) TRY(explain_joins(flow.id, create->query->joins, lines));
    return lines;
}

}  // namespace weir::query
