#include "query/customer_filter.h"

#include "base/crc32c.h"
#include "base/number_text.h"
#include "definitions/customer_access.h"
#include "query/catalog_reader.h"
#include "query/row_source.h"
#include "query/view_db.h"
#include "record/exact_number.h"
#include "record/subtypes.h"
#include "sql/row_plan.h"

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

namespace weir::query {
namespace {

// Returns the texts that a DECIMAL column holds for these customers.
std::vector<std::string> held_customers(const std::vector<std::string>& customers) {
    std::vector<std::string> held;
    for (const std::string& customer : customers)
        if (const auto number = record::ExactNumber::parse(customer); number && number->digits() == customer)
            held.push_back(number->held());
    return held;
}

}  // namespace

CustomerFilter CustomerFilter::of(std::size_t column, sql::CustomerType type,
                                  const std::vector<std::string>& customers) {
    CustomerFilter filter{column};
    for (const std::string& customer : customers) {
        if (type == sql::CustomerType::uuid)  // as the column reads an event
            filter.values.push_back({store::ValueType::text, 0, 0, record::uuid_of_text(customer).value_or(customer)});
        else if (type == sql::CustomerType::text)
            filter.values.push_back({store::ValueType::text, 0, 0, customer});
        else if (const auto number = number_from<std::int64_t>(customer); number && concat(*number) == customer)
            filter.values.push_back(number_or_null(number));
    }
    const auto key = [](const OwnedValue& value) { return std::tie(value.integer, value.text); };
    std::ranges::sort(filter.values, {}, key);
    // Two spellings of one UUID would otherwise find its rows twice.
    const auto is_same = [&key](const OwnedValue& a, const OwnedValue& b) { return key(a) == key(b); };
    filter.values.erase(std::unique(filter.values.begin(), filter.values.end(), is_same), filter.values.end());
    return filter;
}

std::optional<CustomerFilter> CustomerFilter::of(std::size_t column, const record::Column& definition,
                                                 const std::vector<std::string>& customers) {
    const std::optional<sql::CustomerType> type = sql::customer_type(definition);
    if (!type) return std::nullopt;
    return definition.is_exact() ? of(column, sql::CustomerType::text, held_customers(customers))
                                 : of(column, *type, customers);
}

bool CustomerFilter::keeps(const store::Value& value) const {
    if (values.empty() || value.type != values[0].type) return false;
    if (value.type == store::ValueType::integer)
        return std::ranges::binary_search(values, value.integer, {}, &OwnedValue::integer);
    return std::ranges::binary_search(values, value.text, {},
                                      [](const OwnedValue& one) { return std::string_view(one.text); });
}

// Its `relation` is empty if no access is stored.
Result<apply::CustomerAccess> CatalogReader::customer_access(ObjectId id) {
    const apply::ObjectName name = apply::CustomerAccess::name_of(id);
    constexpr const char* select =
        "SELECT m0, m1, m2, m3, m4, m5, m6, m7 FROM main._catalog_objects WHERE kind = ?1 AND name = ?2";
    apply::ObjectBody body;
    for (OwnedRow& row :
         TRY(select_rows(reader_, select, {store::Value::of(name.first), store::Value::of(name.second)})))
        for (OwnedValue& member : row)
            body.push_back(std::move(member.text));
    return apply::CustomerAccess::of(body);
}

Result<bool> CatalogReader::hides_customer_rows(ObjectId id, apply::Shown shown) {
    constexpr const char* any = "SELECT 1 FROM main._catalog_objects WHERE kind = ?1 LIMIT 1";
    const std::string_view kind = apply::customer_access_kind_name;
    if (!scope_.is_for_no_customer() || TRY(select_rows(reader_, any, {store::Value::of(kind)})).empty()) return false;
    const auto inputs_of = [this](ObjectId reader) -> Result<std::vector<ObjectId>> {
        constexpr const char* select =
            "SELECT source FROM main._sources WHERE flow = ?1 UNION ALL "
            "SELECT stream FROM main._objects WHERE id = ?1 AND stream IS NOT NULL UNION ALL "
            "SELECT json_extract(m2, '$.relation_id') FROM main._catalog_objects "
            "WHERE kind = 'connector' AND json_extract(m2, '$.answers_id') = ?1";
        std::vector<ObjectId> inputs;
        for (const OwnedRow& row : TRY(select_rows(reader_, select, {id_value(reader)})))
            inputs.push_back(id_of(row[0].integer));
        return inputs;
    };
    return apply::has_customer_rows({[this](ObjectId one) { return customer_access(one); }, inputs_of}, id, shown);
}

Status CatalogReader::check_customer_rows(const Table& table, apply::Shown shown) {
    // System tables have no object. Nor have the tables of other shards, which have already applied this scope.
    if (table.object.id.is_null()) return {};
    if (table.kind == Kind::late || table.kind == Kind::dead_letters) shown = apply::Shown::inputs;
    return TRY(hides_customer_rows(table.object.id, shown)) ? apply::needs_customer(table.shape.name) : Status();
}

// The names of a stream's fields come from its events, and the reason why a flow has stopped can quote one.
Status CatalogReader::hide_quoted_values(const std::string& system_table, OwnedRows& rows) {
    constexpr std::size_t state_column = 2;  // of sys.views
    const bool lists_fields = system_table == "sys.fields";
    std::map<std::string, bool> is_hidden;  // by relation
    OwnedRows shown;
    for (OwnedRow& row : rows) {
        if (lists_fields || TRY(apply::FlowState::parse(row[state_column].text)).is_stopped()) {
            const auto [at, is_new] = is_hidden.try_emplace(row[0].text);
            if (const auto object = is_new ? TRY(object_where("name = ?1", borrow(row[0]))) : std::nullopt)
                at->second = TRY(hides_customer_rows(object->id, apply::Shown::inputs));
            if (at->second && lists_fields) continue;
            if (at->second) row[state_column].text = apply::FlowState::stopped(apply::hidden_quote).text();
        }
        shown.push_back(std::move(row));
    }
    rows = std::move(shown);
    return {};
}

Result<std::optional<CustomerFilter>> CatalogReader::filter_of_view(std::string_view name) {
    const Table* const table = table_named(name);
    TRY(Status(status_));
    if (table == nullptr) return make_error(Errc::forbidden, name, " is outside of this key's streams");
    return customer_filter(*table);
}

Result<std::optional<CustomerFilter>> CatalogReader::customer_filter(const Table& table) {
    const std::optional<CustomerFilter> all_rows;
    if (!scope_.has_customers()) return all_rows;
    const auto closed = [&table](std::string_view why) {
        return make_error(Errc::forbidden, table.shape.name, " is closed to customers", why.empty() ? "" : ": ", why);
    };
    // A server table that is not a system table comes from another shard, which has already applied this scope.
    if (table.kind == Kind::server && !table.shape.name.starts_with("sys.")) return all_rows;
    const bool is_relation = table.kind == Kind::stream || table.kind == Kind::view;
    if (!is_relation || table.shape.name != table.object.name) return closed("");  // it may be a table's changes
    const apply::CustomerAccess access = TRY(customer_access(table.object.id));
    if (access.relation.empty())
        return closed(concat(table.object.is_view || table.stream->is_derived ? "what it reads" : "it",
                             " needs the clause PER CUSTOMER (column). Use FOR ALL CUSTOMERS only for rows that every "
                             "customer may see"));
    if (!access.is_open()) return closed(access.why);
    if (access.checksum != crc32c(0, table.object.statement)) return closed("its definition has not been checked");
    if (access.kind == apply::CustomerAccess::Kind::common) return all_rows;
    for (std::size_t c = 0; c < table.shape.columns.size(); ++c) {
        if (table.shape.columns[c].first != access.column) continue;
        const record::Column column = table.object.is_view ? sql::column_of_type({}, table.shape.columns[c].second)
                                                           : table.stream->schema.columns[c];
        if (std::optional<CustomerFilter> filter = CustomerFilter::of(c, column, scope_.customers())) return filter;
    }
    return closed("it has no column that names the customer");
}

}  // namespace weir::query
