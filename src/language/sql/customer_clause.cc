#include "sql/customer_clause.h"

#include "base/text.h"
#include "binder/tokens.h"
#include "sql/column_paths.h"
#include "sql/parse/parsers.h"
#include "sql/stream_statements.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace weir::sql {
namespace {

// The words that follow a clause that opens its relation, with a leading space.
std::string customer_options_text(const CustomerClause& clause) {
    std::vector<std::string> ignored(clause.ignored.size());
    std::ranges::transform(clause.ignored, ignored.begin(), [](const auto& name) { return quoted_if_needed(name); });
    return concat(clause.allows_mixing ? " ALLOW MIXING" : "",
                  clause.has_unique_key ? " KEY UNIQUE ACROSS CUSTOMERS" : "",
                  ignored.empty() ? "" : concat(" IGNORING (", join_with(ignored, ", "), ')'));
}

// Returns the numbers of the customer's column and of the key's columns, if two customers' events can have the same
// key. Otherwise the list is empty. A key with a UUID is unique anyway, and identical events have one customer.
std::vector<std::uint32_t> key_that_customers_share(const CreateStream& stream) {
    const record::Schema& schema = stream.schema;
    const bool is_per_customer = stream.customers.kind == CustomerClause::Kind::per_customer;
    const int own = is_per_customer && !stream.query ? schema.column(stream.customers.column) : -1;
    const std::vector<int>& key = stream.is_table ? stream.primary_key : schema.dedup_key;
    if (own < 0 || key.empty() || schema.dedup_if_identical) return {};
    std::vector<std::uint32_t> numbers{schema.columns[static_cast<std::size_t>(own)].number};
    for (const int part : key) {
        const record::Column& column = schema.columns[static_cast<std::size_t>(part)];
        if (part == own || customer_type(column) == CustomerType::uuid) return {};
        numbers.push_back(column.number);
    }
    return numbers;
}

// Whether compaction could remove one customer's event for another's. The record key comes from BY, else from the DEDUP
// KEY, else from the sender.
bool compacts_across_customers(const CreateStream& stream) {
    const record::Schema& schema = stream.schema;
    if (stream.customers.kind != CustomerClause::Kind::per_customer || stream.query || stream.is_table ||
        !schema.needs_keys())
        return false;
    const int own = schema.column(stream.customers.column);
    std::vector<int> key = schema.partition_by >= 0 ? std::vector{schema.partition_by} : schema.dedup_key;
    for (std::size_t c = 0; key.empty() && c < schema.columns.size(); ++c)
        if (schema.columns[c].source == record::ColumnSource::key) key.push_back(static_cast<int>(c));
    return own >= 0 && std::ranges::none_of(key, [&](int part) {
               return part == own ||
                      customer_type(schema.columns[static_cast<std::size_t>(part)]) == CustomerType::uuid;
           });
}

}  // namespace

std::optional<CustomerType> customer_type(const record::Column& column) {
    if (column.is_untyped) return std::nullopt;
    if (column.subtype == record::Subtype::uuid) return CustomerType::uuid;
    // MySQL's BIGINT UNSIGNED becomes a DECIMAL with scale 0. Such a value equals an INTEGER exactly when both print
    // the same.
    if (column.is_exact() && column.scale == 0) return CustomerType::integer;
    if (column.subtype != record::Subtype::none) return std::nullopt;
    if (column.type == record::ColumnType::text) return CustomerType::text;
    return column.type == record::ColumnType::integer ? std::optional(CustomerType::integer) : std::nullopt;
}

std::string customer_text(const CustomerClause& clause) {
    switch (clause.kind) {
        case CustomerClause::Kind::unsaid:
            break;
        case CustomerClause::Kind::none:
            return " PER CUSTOMER NONE";
        case CustomerClause::Kind::per_customer:
            return concat(" PER CUSTOMER (", quoted_if_needed(clause.column), ')', customer_options_text(clause));
        case CustomerClause::Kind::common:
            return concat(" FOR ALL CUSTOMERS", customer_options_text(clause));
        case CustomerClause::Kind::suspended:
            return concat(" PER CUSTOMER (", quoted_if_needed(clause.column), ") SUSPENDED");
    }
    return {};
}

std::string set_customers_text(const CustomerClause& clause) {
    return clause.is_said() ? "SET" + customer_text(clause) : "SET PER CUSTOMER DEFAULT";
}

bool may_have_customer_clause(std::string_view definition) {
    return definition.find(" CUSTOMER") != std::string_view::npos;
}

bool is_same_clause(const CustomerClause& a, const CustomerClause& b) {
    return a.kind == b.kind && a.allows_mixing == b.allows_mixing && same_word(a.column, b.column);
}

std::string customer_loss(const CustomerClause& from, const CustomerClause& to) {
    if (!from.is_said() || is_same_clause(from, to)) return {};
    return concat("its clause", customer_text(from), to.is_said() ? " would become" : " would be removed",
                  customer_text(to), ", which changes what customers can read");
}

Status follow_customer_column(CreateStream& stream, const record::Schema& before, const AlterStream& alter) {
    CustomerClause& clause = stream.customers;
    const bool stays = !alter.customers || is_same_clause(*alter.customers, clause);
    const int old = stays && !alter.changes.empty() ? before.column(clause.column) : -1;
    if (alter.customers) clause = *alter.customers;
    if (clause.kind == CustomerClause::Kind::none && !stream.query) clause = {};
    if (clause.kind != CustomerClause::Kind::per_customer || old < 0) return {};
    const record::Column& from = before.columns[static_cast<std::size_t>(old)];
    if (const int now = stream.schema.numbered(from.number); now >= 0) {
        const record::Column& to = stream.schema.columns[static_cast<std::size_t>(now)];
        // After a RENAME, the name that SET gives may belong to another column.
        if (const int named = stream.schema.column(clause.column); alter.customers && named >= 0 && named != now)
            return {};
        clause.column = to.name;
        // RENAME adds the path of the new name.
        const bool keeps_paths = from.name != to.name || !gains_paths(from, to);
        if (reads_alike(from, to) && keeps_paths && from.default_sql == to.default_sql) return {};
    }
    if (alter.migration) {
        clause.kind = CustomerClause::Kind::suspended;
        return {};
    }
    return make_error(Errc::conflict, "column ", from.name, " says which customer a row of ", stream.name,
                      " belongs to, so it can only be renamed: this change could give stored rows to somebody else. "
                      "If that is intended, first use SET PER CUSTOMER NONE. A flow over it that has kept rows "
                      "across a replacement then stays closed until it is built again");
}

Status check_key_of_customers(const CreateStream* present, const CreateStream& next) {
    if (next.customers.has_unique_key) return {};
    CustomerClause consent = next.customers;
    consent.has_unique_key = true;
    if (compacts_across_customers(next) && (present == nullptr || !compacts_across_customers(*present)))
        return make_error(Errc::invalid_argument, next.name, " is compacted by a key that may lack ", consent.column,
                          ", so one customer's event could remove another's. If no two customers can have the same "
                          "key, write",
                          customer_text(consent));
    const std::vector<std::uint32_t> shared = key_that_customers_share(next);
    if (shared.empty() || (present != nullptr && key_that_customers_share(*present) == shared)) return {};
    return make_error(
        Errc::invalid_argument, "the ", next.is_table ? "PRIMARY" : "DEDUP", " KEY of ", next.name, " lacks ",
        consent.column, ", so one customer's ",
        next.is_table ? "row could replace another's" : "event could be dropped as a duplicate of another's", ". Add ",
        consent.column, " to the key. If no two customers can have the same key, write", customer_text(consent));
}

Result<std::optional<CustomerClause>> parse_customer_clause(Cursor& cursor) {
    using Kind = CustomerClause::Kind;
    CustomerClause clause;
    if (cursor.accept({"FOR", "ALL"})) {
        TRY(cursor.expect({"CUSTOMERS"}));
        clause.kind = Kind::common;
    } else if (!cursor.accept({"PER"})) {
        return std::optional<CustomerClause>();
    } else {
        TRY(cursor.expect({"CUSTOMER"}));
        if (cursor.accept({"DEFAULT"})) return std::optional(clause);
        if (cursor.accept({"NONE"})) return std::optional(CustomerClause{Kind::none});
        TRY(cursor.expect_op("(", "PER CUSTOMER"));
        clause.column = TRY(cursor.name("the column that names the customer"));
        TRY(cursor.expect_op(")", "the one column of PER CUSTOMER"));
        clause.kind = cursor.accept({"SUSPENDED"}) ? Kind::suspended : Kind::per_customer;
    }
    clause.allows_mixing = clause.opens() && cursor.accept({"ALLOW", "MIXING"});
    if (clause.kind == Kind::per_customer && cursor.accept({"KEY"})) {
        TRY(cursor.expect({"UNIQUE", "ACROSS", "CUSTOMERS"}));
        clause.has_unique_key = true;
    }
    if (clause.opens() && cursor.accept({"IGNORING"}))
        for (NameAt& column : TRY(cursor.names("IGNORING", "a column", "the columns of IGNORING")))
            clause.ignored.push_back(std::move(column.name));
    return std::optional(std::move(clause));
}

Status parse_clauses_of_name(Cursor& cursor, bool& is_protected, CustomerClause& customers) {
    is_protected = cursor.accept({"PROTECTED"});
    customers = TRY(parse_customer_clause(cursor)).value_or(CustomerClause());
    is_protected = is_protected || cursor.accept({"PROTECTED"});
    return {};
}

}  // namespace weir::sql
