#include "adapters/clickhouse/retries.h"

#include "adapters/clickhouse/expressions.h"
#include "base/text.h"

#include <algorithm>
#include <cstddef>
#include <map>
#include <set>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

namespace weir::adapters {
namespace {

using TablePlace = std::pair<std::string, std::string>;  // its database and name

std::string quoted_place(const TablePlace& place) {
    return concat(clickhouse_name(place.first), '.', clickhouse_name(place.second));
}

// A row of system.tables.
struct TableFacts {
    std::string uuid, engine, definition, partition_key, statement;
    std::vector<TablePlace> next = {};  // the tables and views that get its rows

    bool is_view() const { return engine == "MaterializedView"; }
};

// Why a value may differ in a retry.
struct Instability {
    std::string function;
    std::string origin;   // such as "the default of `at` in `shop`.`events`"; "" if the key itself has the call
    std::string null_in;  // it matters only if the sink sends NULL in this field; "" if it always does

    bool operator<(const Instability& other) const {
        return std::tie(null_in, function, origin) < std::tie(other.null_in, other.function, other.origin);
    }
};
using ColumnInstabilities = std::map<std::string, std::set<Instability>>;

// What the names mean in the expressions of one table or view.
struct NameScope {
    ColumnInstabilities given;  // by whoever inserts
    std::multimap<std::string, std::string> computed = {};
    std::string lead = {}, tail = {};  // an origin has them around the name of a computed column

    // Ignores the functions of `expression` itself, unless `has_own_calls`.
    std::set<Instability> instabilities_of(const std::string& expression, bool has_own_calls = false) const {
        std::set<Instability> found;
        std::set<std::string> seen;
        for (std::vector<std::pair<std::string, std::string>> open{{expression, ""}}; !open.empty();) {
            const ClickHouseNames names = clickhouse_names_in(open.back().first);
            const std::string origin = std::move(open.back().second);
            open.pop_back();
            const auto call = std::ranges::find_if_not(names.functions, is_deterministic_in_clickhouse);
            if (call != names.functions.end() && (has_own_calls || !origin.empty())) found.insert({*call, origin, ""});
            for (const std::string& name : names.columns) {
                if (!seen.insert(name).second) continue;
                if (const auto at = given.find(name); at != given.end())
                    found.insert(at->second.begin(), at->second.end());
                for (auto [at, end] = computed.equal_range(name); at != end; ++at)
                    open.emplace_back(at->second, concat(lead, clickhouse_name(name), tail));
            }
        }
        return found;
    }
};

// The table into which a materialized view or a Distributed table writes.
std::vector<TablePlace> destinations_of(const TablePlace& place, const TableFacts& facts) {
    if (facts.engine == "Distributed") {
        const std::vector<std::string> texts = clickhouse_names_in(facts.definition).texts;  // cluster, database, table
        if (texts.size() < 3) return {};
        return {TablePlace(texts[1].empty() ? place.first : texts[1], texts[2])};
    }
    if (!facts.is_view()) return {};
    // CREATE MATERIALIZED VIEW database.view TO database.table
    const std::vector<std::string> words = clickhouse_names_in(facts.statement).columns;
    if (words.size() > 7 && words[5] == "TO" && words[6] != "INNER") return {TablePlace(words[6], words[7])};
    const bool has_uuid = facts.uuid.find_first_not_of("0-") != std::string::npos;
    return {TablePlace(place.first, has_uuid ? ".inner_id." + facts.uuid : ".inner." + place.second)};
}

class RetryCheck {
  public:
    RetryCheck(ClickHouseClient& client, TablePlace target, ClickHouseTable& table)
        : client_(client), target_(std::move(target)), table_(table) {}

    Status run() {
        for (std::set<TablePlace> wanted{target_}, asked; wanted != asked;) {
            TRY(read_tables(asked = wanted));
            for (const TablePlace& place : asked)
                if (const auto at = tables_.find(place); at != tables_.end())
                    wanted.insert(at->second.next.begin(), at->second.next.end());
        }
        if (!tables_.contains(target_)) return make_error(Errc::io, "the table ", table_.name, " was dropped");
        std::set<std::pair<TablePlace, TablePlace>> followed;
        std::vector<std::pair<TablePlace, ColumnInstabilities>> open;
        open.emplace_back(target_, TRY(sent_columns()));
        while (!open.empty()) {
            const TablePlace place = std::move(open.back().first);
            const ColumnInstabilities columns = TRY(check_table(place, std::move(open.back().second)));
            open.pop_back();
            const TableFacts& facts = tables_.at(place);
            for (const TablePlace& next : facts.next) {
                if (!followed.emplace(place, next).second) continue;
                if (tables_.contains(next))
                    open.emplace_back(next, columns);
                else if (facts.is_view())  // the tables of a Distributed one may be on other servers
                    table_.warnings.push_back(concat("the sink cannot check whether a retry is safe for ",
                                                     quoted_place(next), ", which the view ", quoted_place(place),
                                                     " fills. Grant SHOW on that table to the sink's user"));
            }
        }
        return {};
    }

  private:
    struct DefinedColumn {
        std::string name, default_kind, default_expression;
    };

    Status read_tables(const std::set<TablePlace>& places) {
        std::vector<std::string> databases, names;
        for (const auto& [database, name] : places) {
            databases.push_back(clickhouse_text(database));
            names.push_back(clickhouse_text(name));
        }
        table_.dependents_query = concat(
            "SELECT database, name, toString(uuid), engine, engine_full, partition_key, create_table_query, "
            "arrayStringConcat(arraySort(arrayMap((d, t) -> concat(d, '\\0', t, '\\0'), dependencies_database, "
            "dependencies_table))) FROM system.tables WHERE database IN (",
            join_with(databases, ", "), ") AND name IN (", join_with(names, ", "), ") ORDER BY database, name");
        const std::vector<std::string>& cells = table_.dependents = TRY(client_.texts(table_.dependents_query));
        tables_.clear();
        for (std::size_t at = 0; at + 7 < cells.size(); at += 8) {
            const TablePlace place(cells[at], cells[at + 1]);
            TableFacts facts{cells[at + 2], cells[at + 3], cells[at + 4], cells[at + 5], cells[at + 6]};
            facts.next = destinations_of(place, facts);
            for (std::string_view views = cells[at + 7]; !views.empty();) {
                std::string database = take_until_zero(views);
                facts.next.emplace_back(std::move(database), take_until_zero(views));
            }
            tables_.emplace(place, std::move(facts));
        }
        return {};
    }

    static std::string take_until_zero(std::string_view& text) {
        std::string taken(text.substr(0, text.find('\0')));
        text.remove_prefix(std::min(taken.size() + 1, text.size()));
        return taken;
    }

    Result<std::vector<DefinedColumn>> columns_of(const TablePlace& place) {
        const std::vector<std::string> cells = TRY(client_.texts(
            concat("SELECT name, toString(default_kind), default_expression FROM system.columns WHERE database = ",
                   clickhouse_text(place.first), " AND table = ", clickhouse_text(place.second))));
        std::vector<DefinedColumn> columns;
        for (std::size_t at = 0; at + 2 < cells.size(); at += 3)
            columns.push_back({cells[at], cells[at + 1], cells[at + 2]});
        return columns;
    }

    static NameScope scope_of_table(const TablePlace& place, const std::vector<DefinedColumn>& columns,
                                    ColumnInstabilities given) {
        NameScope scope{std::move(given), {}, "the default of ", " in " + quoted_place(place)};
        for (const DefinedColumn& column : columns)
            if (column.default_kind == "MATERIALIZED" || !scope.given.contains(column.name))
                scope.computed.emplace(column.name, column.default_expression);
        return scope;
    }

    // ClickHouse replaces a NULL by the default of a column that is not Nullable.
    Result<ColumnInstabilities> sent_columns() {
        ColumnInstabilities sent, as_sent;
        for (const ClickHouseField& field : table_.fields)
            if (field.source != ClickHouseField::Source::column || field.type.is_nullable ||
                field.type.is_converted() || field.type.is_collection())
                as_sent.try_emplace(field.name);
        const NameScope scope = scope_of_table(target_, TRY(columns_of(target_)), std::move(as_sent));
        for (const ClickHouseField& field : table_.fields) {
            std::set<Instability>& own = sent[field.name];
            for (const Instability& one : scope.instabilities_of(clickhouse_name(field.name)))
                own.insert({one.function, one.origin, field.name});
        }
        return sent;
    }

    // Returns the columns that it passes on.
    Result<ColumnInstabilities> check_table(const TablePlace& place, ColumnInstabilities given) {
        const TableFacts& facts = tables_.at(place);
        const std::vector<DefinedColumn> columns = TRY(columns_of(place));
        const NameScope scope = facts.is_view() ? NameScope{std::move(given), clickhouse_aliases_in(facts.statement),
                                                            "", " in the view " + quoted_place(place)}
                                                : scope_of_table(place, columns, std::move(given));
        if (facts.engine == "Distributed")
            TRY(refuse(place, true, scope.instabilities_of(facts.definition.substr(facts.engine.size()), true)));
        // ClickHouse itself refuses a partition key that calls such a function.
        if (deduplicates_in_clickhouse(facts.engine, facts.definition))
            TRY(refuse(place, false, scope.instabilities_of(facts.partition_key)));
        ColumnInstabilities passed;
        for (const DefinedColumn& column : columns)
            passed[column.name] = scope.instabilities_of(clickhouse_name(column.name));
        return passed;
    }

    Status refuse(const TablePlace& place, bool is_sharding, const std::set<Instability>& found) {
        for (const Instability& one : found) {
            const std::string why =
                concat(is_sharding ? "the sharding key of " : "the partition key of ", quoted_place(place),
                       place == target_ ? "" : ", which gets the rows of " + table_.name + ',', " calls ", one.function,
                       "()", one.origin.empty() ? "" : " through " + one.origin, ", so a retry could ",
                       is_sharding ? "send rows to other shards, which would drop them as duplicates"
                                   : "store rows again in another partition");
            if (one.null_in.empty())
                return make_error(
                    Errc::unsupported, why, ". ",
                    one.origin.empty()
                        ? "Create the Distributed table again with a hash of columns that the sink fills as its key, "
                          "such as cityHash64(id)"
                        : "Compute that column from the event's values instead, or give the table another key",
                    ". Then use RESUME SINK");
            std::ranges::find(table_.fields, one.null_in, &ClickHouseField::name)->null_refusal =
                concat(one.null_in, " cannot be NULL, because ", why, ". Give that column a constant default");
        }
        return {};
    }

    ClickHouseClient& client_;
    const TablePlace target_;
    ClickHouseTable& table_;
    std::map<TablePlace, TableFacts> tables_;
};

}  // namespace

// The server's default for the window is not read, because system.merge_tree_settings needs a grant of its own.
bool deduplicates_in_clickhouse(const std::string& engine, const std::string& definition) {
    const auto sets = [&definition](const char* setting) { return definition.find(setting) != std::string::npos; };
    const bool has_window = engine.starts_with("Replicated") || engine.starts_with("Shared") ||
                            sets("non_replicated_deduplication_window = ");
    return engine.ends_with("MergeTree") && has_window && !sets("replicated_deduplication_window = 0");
}

Status check_clickhouse_retries(ClickHouseClient& client, const std::string& database, const std::string& name,
                                ClickHouseTable& table) {
    return RetryCheck(client, {database, name}, table).run();
}

}  // namespace weir::adapters
