// /v1/queries: queries that users keep under a name.
#include "base/limits.h"
#include "http/detail/call.h"
#include "http/detail/json_object.h"
#include "http/detail/json_text.h"
#include "http/detail/read_wait.h"
#include "record/time.h"
#include "sql/statement.h"
#include "store/database.h"

#include <string>
#include <vector>

namespace weir::http {
namespace {

// Those that `where` leaves, as objects with commas between them. Saved queries are shared and can name any stream, so
// a limited key sees none.
Result<std::string> read_queries(const RouteContext& context, const Call& call, const std::string& where) {
    if (call.caller.streams.is_limited()) return std::string();
    TRY(check_ready(context));
    shard::Handle& shard = context.parts.catalog.home();
    [[maybe_unused]] const bool seen = wait_visible(context, shard, call.committed, own_writes_wait_ms);
    const auto reader = TRY(open_tables(context, shard));
    std::string out;
    TRY(reader->query_internal(
        "SELECT name, sql, description, created_at, updated_at FROM main._queries" + where + " ORDER BY name",
        [&](const std::vector<store::Value>& row) {
            out += out.empty() ? "{" : ",{";
            append_member(out, "name", row[0].text);
            append_member(out, "sql", row[1].text);
            append_member(out, "description", row[2].text);
            append_member(out, "created_at", record::format_rfc3339(row[3].integer));
            append_member(out, "updated_at", record::format_rfc3339(row[4].integer));
            out += '}';
        }));
    return out;
}

Result<log::SaveQuery> parse_saved_query(const Call& call) {
    const auto bad = [](std::string detail) { return Error{Errc::invalid_argument, std::move(detail)}; };
    const Json json = TRY(read_json_object(
        call.body, "the body must be a JSON object: {\"sql\": \"SELECT ...\", \"description\": \"...\"}"));
    log::SaveQuery query;
    query.name = call.parameter;
    for (const auto& [name, value] : json.items()) {
        if (name != "sql" && name != "description")
            return bad("unknown member " + name.substr(0, 100) + "; a saved query has sql and description");
        if (!value.is_string()) return bad(name + " must be a string");
        const auto& text = value.get_ref<const std::string&>();
        if (text.find('\0') != std::string::npos) return bad(name + " holds a NUL");
        (name == "sql" ? query.sql : query.description) = text;
    }
    if (!json.contains("sql")) return bad("a saved query needs sql");
    // Who runs it does so with a key of their own, which may do more than that of who saved it. One that is too long
    // is refused for that.
    if (query.sql.size() <= limits::saved_query_sql_bytes_max) {
        if (const Status reads = sql::check_reads(query.sql); !reads)
            return bad("a saved query may only read (SELECT, WITH, VALUES, EXPLAIN, SHOW): " + reads.error().detail);
    }
    return query;
}

}  // namespace

Answer handle_queries(const RouteContext& context, const Call& call, const Parameters& parameters, Reply&) {
    if (auto problem = check_known(parameters, {})) return answer_of(*problem);
    const auto queries = read_queries(context, call, "");
    if (!queries) return refused(queries.error());
    Answer answer;
    answer.body = "{\"queries\":[" + queries.value() + "]}\n";
    return answer;
}

Answer handle_query(const RouteContext& context, const Call& call, const Parameters&, Reply&) {
    const auto query = read_queries(context, call, " WHERE name = " + store::quote_text(call.parameter));
    if (!query) return refused(query.error());
    if (query.value().empty()) return refused({Errc::not_found, "there is no saved query named " + call.parameter});
    Answer answer;
    answer.body = query.value() + "\n";
    return answer;
}

Answer handle_save_query(const RouteContext& context, const Call& call, const Parameters&, Reply&) {
    const auto query = parse_saved_query(call);
    if (!query) return refused(query.error());
    if (const Status room = check_disk_space(context); !room) return refused(room.error());
    const auto saved = context.parts.catalog.save_query(query.value());
    if (!saved) return refused(saved.error());
    Answer answer;
    std::string& out = answer.body;
    out += '{';
    append_member(out, "name", query.value().name);
    append_member(out, "applied_index", index_text(context.parts.catalog.home().id(), saved.value().index));
    out += "}\n";
    return answer;
}

Answer handle_drop_query(const RouteContext& context, const Call& call, const Parameters&, Reply&) {
    const auto dropped = context.parts.catalog.drop_query(call.parameter);
    if (!dropped) return refused(dropped.error());
    Answer answer;
    std::string& out = answer.body;
    out += '{';
    append_member(out, "name", call.parameter);
    append_member(out, "applied_index", index_text(context.parts.catalog.home().id(), dropped.value().index));
    out += "}\n";
    return answer;
}

}  // namespace weir::http
