#include "statement/customers.h"

#include "base/text.h"
#include "definitions/customer_access.h"
#include "sql/customer_clause.h"
#include "statement/visible.h"

#include <algorithm>
#include <optional>
#include <variant>

namespace weir::statement {
namespace {

using apply::CustomerAccess;

constexpr std::size_t named_flows_max = 20;  // the most flows that one warning lists, or that get their own warning

// Warns if the relation's key lacks the customer `column`. A key with a UUID is unique anyway, and gets no warning.
void warn_of_shared_key(const record::Stream& stream, const std::string& column, Warnings& warnings) {
    const std::vector<int>& key = stream.is_table() ? stream.primary_key : stream.schema.dedup_key;
    const auto keeps_apart = [&](int part) {
        const record::Column& one = stream.schema.columns[static_cast<std::size_t>(part)];
        return one.name == column || sql::customer_type(one) == sql::CustomerType::uuid;
    };
    if (key.empty() || std::ranges::any_of(key, keeps_apart)) return;
    warnings.emplace_back(
        WarningCode::customers,
        concat("the ", stream.is_table() ? "PRIMARY" : "DEDUP", " KEY of ", stream.name, " lacks ", column,
               ", so its values must be unique across customers. Otherwise one customer's ",
               stream.is_table() ? "row replaces another's" : "event is dropped as a duplicate of another's"));
}

std::optional<CustomerAccess> access_of_name(const apply::Definitions& present, const std::string& name) {
    const record::StreamPtr relation = present.source(name);
    return relation == nullptr ? std::nullopt : CustomerAccess::find(*present.objects, relation->id);
}

}  // namespace

bool uses_allow_mixing(const apply::Definitions& present, const sql::Statement& statement) {
    if (const auto* create = std::get_if<sql::CreateStream>(&statement)) return create->customers.allows_mixing;
    if (const auto* create = std::get_if<sql::CreateView>(&statement)) return create->customers.allows_mixing;
    if (const auto* alter = std::get_if<sql::AlterStream>(&statement))
        return alter->customers && alter->customers->allows_mixing;
    const auto* alter = std::get_if<sql::AlterView>(&statement);
    if (alter == nullptr) return false;
    if (alter->customers) return alter->customers->allows_mixing;
    return !alter->added.empty() && access_of_name(present, alter->name).value_or(CustomerAccess()).allows_mixing;
}

Warnings customer_warnings(const apply::Definitions& before, const apply::Definitions& after,
                           const apply::Definitions& visible) {
    Warnings warnings;
    if (before.objects == after.objects) return warnings;
    for (const auto& stream : visible.streams) {
        const auto now =
            stream.value->is_derived ? std::nullopt : CustomerAccess::find(*after.objects, stream.value->id);
        if (!now || now->kind != CustomerAccess::Kind::per_customer) continue;
        const record::StreamPtr old = before.stream(stream.name);
        if (old == nullptr || old->schema.dedup_key != stream.value->schema.dedup_key ||
            CustomerAccess::find(*before.objects, old->id).value_or(CustomerAccess()).number != now->number)
            warn_of_shared_key(*stream.value, now->column, warnings);
    }
    std::vector<std::string> opened, closed;
    std::size_t reasons = 0;
    for (const auto& flow : visible.views) {
        if (const record::StreamPtr stream = after.stream(flow.name); stream != nullptr && !stream->is_derived)
            continue;
        std::optional<CustomerAccess> was = CustomerAccess::find(*before.objects, flow.value->id);
        const bool is_new = !was && before.source(flow.name) == nullptr;
        if (!was) was = access_of_name(before, flow.name);
        const CustomerAccess old = was.value_or(CustomerAccess()),
                             now = access_of_name(after, flow.name).value_or(CustomerAccess());
        if (now.is_open()) {
            if (!old.is_open() && !is_new) opened.push_back(flow.name);
        } else if (!now.why.empty() && now.why != old.why && ++reasons <= named_flows_max) {
            warnings.emplace_back(WarningCode::customers, concat(flow.name, " is closed to customers: ", now.why));
        } else if (old.is_open() || (!now.why.empty() && now.why != old.why)) {
            closed.push_back(flow.name);
        }
    }
    const auto list = [&warnings](const char* what, std::vector<std::string> names) {
        if (names.empty()) return;
        const bool is_cut = names.size() > named_flows_max;
        names.resize(std::min(names.size(), named_flows_max));
        warnings.emplace_back(
            WarningCode::customers,
            concat(what, join_with(names, ", "), is_cut ? " and others, which sys.customer_access lists" : ""));
    };
    list("customers can now read ", std::move(opened));
    list("customers cannot read ", std::move(closed));
    return warnings;
}

std::vector<std::string> per_customer_tables(const apply::Definitions& present, const std::string& query) {
    std::vector<std::string> names = tables_behind(query, *present.objects);
    std::erase_if(names, [&present](const std::string& name) {
        return access_of_name(present, name).value_or(CustomerAccess()).kind != CustomerAccess::Kind::per_customer;
    });
    return names;
}

}  // namespace weir::statement
