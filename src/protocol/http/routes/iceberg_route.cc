// A read-only Iceberg REST catalog under /iceberg (Apache Iceberg's rest-catalog-open-api.yaml). It stores nothing: a
// namespace is a connection to S3 or a folder, and a table is a sink with FORMAT ICEBERG. Both come from `sys` tables,
// so every node knows the sinks of all shards.
#include "auth/activity.h"
#include "base/json_text.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "definitions/customer_rows.h"
#include "http/detail/call.h"
#include "sql/statement.h"
#include "statement/customers.h"
#include "statement/execute.h"

#include <algorithm>
#include <cstdint>
#include <span>
#include <string>
#include <utility>
#include <variant>
#include <vector>

namespace weir::http {
namespace {

// Without `endpoints`, clients assume that they can also write.
constexpr std::string_view iceberg_config =
    R"({"defaults":{},"overrides":{},"endpoints":["GET /v1/{prefix}/namespaces",)"
    R"("GET /v1/{prefix}/namespaces/{namespace}","HEAD /v1/{prefix}/namespaces/{namespace}",)"
    R"("GET /v1/{prefix}/namespaces/{namespace}/tables","GET /v1/{prefix}/namespaces/{namespace}/tables/{table}",)"
    R"("HEAD /v1/{prefix}/namespaces/{namespace}/tables/{table}"]})";

// The result of a query for a text and an integer.
class TextsWithNumbers final : public query::ResultSink {
  public:
    bool columns(const std::vector<query::QueryColumn>&) override { return true; }
    bool row(const std::vector<store::Value>& values) override {
        rows.emplace_back(values.at(0).text, values.at(1).integer);
        return true;
    }
    std::vector<std::pair<std::string, std::int64_t>> rows;
};

struct IcebergSink {
    sql::ChangeConnector said;
    std::int64_t written = 0;
};

class IcebergCall {
  public:
    IcebergCall(const RouteContext& context, const Call& call) : context_(context), call_(call) {}

    Result<Answer> run(const Parameters& parameters) {
        std::string_view rest = std::string_view(call_.path).substr(std::string_view("/iceberg").size());
        std::vector<std::string> path;
        while (rest.size() > 1) {
            const std::string_view segment = rest.substr(1, rest.find('/', 1) - 1);
            if (!percent_decode(segment, path.emplace_back())) return no_route();
            rest.remove_prefix(1 + segment.size());
        }
        if (path.size() < 2 || path[0] != "v1") return no_route();
        if (call_.method == "POST" && path.size() == 6 && path[5] == "metrics") return Answer{.status = 204};
        if (call_.method != "GET" && call_.method != "HEAD")
            return Error{Errc::forbidden,
                         "this catalog is read-only; to add a table, use CREATE SINK with FORMAT ICEBERG"};
        if (path.size() == 2 && path[1] == "config") return Answer{.body = std::string(iceberg_config)};
        if (path[1] != "namespaces" || path.size() > 5) return no_route();
        if (path.size() == 2) return namespaces(std::string(parameter(parameters, "parent").value_or("")));
        const std::string& space = path[2];
        if (std::ranges::count(TRY(connections()), space) == 0) {
            // Clients ask for `lake.history.files` to find out whether it is a table, before they try its metadata
            // table.
            if (path.size() < 5) return no_namespace(space);
            return path[3] == "views" ? no_view() : no_table(space, path[4]);
        }
        if (path.size() == 3) return Answer{.body = "{\"namespace\":" + levels(space) + ",\"properties\":{}}"};
        // Some versions of Trino ask for views although `endpoints` has none.
        if (path[3] == "views") return path.size() == 4 ? Answer{.body = R"({"identifiers":[]})"} : no_view();
        if (path[3] != "tables") return no_route();
        return path.size() == 4 ? tables(space) : table(space, path[4]);
    }

  private:
    static std::string levels(const std::string& space) { return json_strings(std::span(&space, 1)); }
    static std::string shown(const std::string& name) { return printable(name.substr(0, 300)); }
    static Answer missing(std::string_view type, std::string why) {
        return iceberg_refusal(problem_of({Errc::not_found, std::move(why)}), type);
    }
    static Answer no_view() { return missing("NoSuchViewException", "this catalog has no views"); }
    static Answer no_namespace(const std::string& space) {
        return missing("NoSuchNamespaceException",
                       "there is no namespace " + shown(space) + "; a namespace is a connection to S3 or a folder");
    }
    static Answer no_table(const std::string& space, const std::string& name) {
        return missing("NoSuchTableException", concat("there is no table ", shown(space), '.', shown(name),
                                                      "; a table is named after its sink, which needs FORMAT ICEBERG"));
    }
    Error no_route() const {
        return {Errc::not_found, "there is nothing at " + shown(call_.path) + "; the catalog's URI ends in /iceberg"};
    }

    Result<TextsWithNumbers> select(std::string text) const {
        const statement::Request request{.text = std::move(text),
                                         .arrived_us = call_.arrived_us,
                                         .committed = call_.committed,
                                         .pool = &context_.own_queries()};
        TextsWithNumbers result;
        TRY(statement::execute(context_.statements, call_.caller, request, result).summary);
        return result;
    }

    Result<std::vector<std::string>> connections() const {
        const TextsWithNumbers found =
            TRY(select("SELECT name, 0 FROM sys.connections WHERE kind IN ('s3', 'folder') ORDER BY name"));
        std::vector<std::string> names;
        names.reserve(found.rows.size());
        for (const auto& row : found.rows)
            names.push_back(row.first);
        return names;
    }

    Result<std::vector<IcebergSink>> sinks_into(const std::string& connection, bool of_any_format = false) const {
        const TextsWithNumbers found = TRY(select("SELECT statement, written FROM sys.sinks ORDER BY name"));
        std::vector<IcebergSink> sinks;
        for (const auto& [text, written] : found.rows) {
            const sql::Statement parsed = TRY(sql::parse(text));
            const auto* said = std::get_if<sql::ChangeConnector>(&parsed);
            if (said != nullptr && said->connection == connection && (of_any_format || said->format == "iceberg"))
                sinks.push_back({*said, written});
        }
        return sinks;
    }

    Result<Answer> namespaces(const std::string& parent) const {
        std::vector<std::string> names = TRY(connections());
        if (!parent.empty()) {
            if (std::ranges::count(names, parent) == 0) return no_namespace(parent);
            names.clear();
        }
        std::string out = R"({"namespaces":[)";
        for (const std::string& name : names) {
            append_comma(out);
            out += levels(name);
        }
        return Answer{.body = out + "]}"};
    }

    Result<Answer> tables(const std::string& space) const {
        const std::vector<IcebergSink> sinks = TRY(sinks_into(space));
        std::string out = R"({"identifiers":[)";
        for (const IcebergSink& sink : sinks)
            append_object(out, {{"namespace", RawJson{levels(space)}}, {"name", sink.said.name}});
        return Answer{.body = out + "]}"};
    }

    // A table's settings can have a key for the whole bucket, so all sinks of the connection count.
    Status check_customers(const std::string& connection) const {
        if (!call_.caller.streams.is_for_no_customer()) return {};
        std::vector<std::string> queries;
        for (const IcebergSink& sink : TRY(sinks_into(connection, true)))
            queries.push_back("SELECT 1 FROM " + sql::quoted_name(sink.said.relation));
        const std::vector<std::string> tables = TRY(statement::tables_with_customer_rows(context_.statements, queries));
        if (tables.empty()) return {};
        context_.statements.auth.note(auth::Failure::role, call_.caller, tables[0], "it names no customer");
        return prefixed(Status(apply::needs_customer(tables[0])), "namespace ", shown(connection), " has a copy of ",
                        tables[0], ". ");
    }

    Result<Answer> table(const std::string& space, const std::string& name) const {
        const std::vector<IcebergSink> sinks = TRY(sinks_into(space));
        const auto sink =
            std::ranges::find_if(sinks, [&name](const IcebergSink& one) { return one.said.name == name; });
        if (sink == sinks.end() || !context_.options.load_table) return no_table(space, name);
        TRY(check_customers(space));
        Result<std::string> loaded = context_.options.load_table(sink->said, sink->written, call_.query_deadline_us);
        if (!loaded && loaded.error().code == Errc::not_found)
            return missing("NoSuchTableException", loaded.error().detail);
        if (!loaded) return loaded.error();
        if (call_.method == "GET")
            context_.statements.auth.activity().note_read(call_.caller, "read", sink->said.relation);
        return Answer{.body = std::move(loaded).value()};
    }

    const RouteContext& context_;
    const Call& call_;
};

std::string_view iceberg_exception(int status) {
    if (status == 401) return "NotAuthorizedException";
    if (status == 403) return "ForbiddenException";
    if (status == 404) return "NotFoundException";
    if (status == 503) return "ServiceUnavailableException";
    return status < 500 ? "BadRequestException" : "ServiceFailureException";
}

}  // namespace

Answer iceberg_refusal(Problem problem, std::string_view type) {
    if (problem.status == 408 || problem.status == 504) problem.status = 503;  // a read can always be tried again
    Answer answer = answer_of(problem);
    answer.content_type = "application/json";
    if (type.empty()) type = iceberg_exception(problem.status);
    const std::string error = json_object({{"code", problem.status}, {"type", type}, {"message", problem.detail}});
    answer.body = "{\"error\":" + error + "}\n";
    return answer;
}

Result<Answer> handle_iceberg(const RouteContext& context, const Call& call, const Parameters& parameters, Reply&) {
    Result<Answer> answer = IcebergCall(context, call).run(parameters);
    if (!answer) return iceberg_refusal(problem_of(answer.error()));
    if (call.method == "HEAD" && answer.value().status == 200) return Answer{.status = 204};
    return answer;
}

}  // namespace weir::http
