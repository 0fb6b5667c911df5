#include "definitions/customer_rows.h"

#include "base/reason.h"
#include "definitions/answering_sinks.h"

#include <algorithm>
#include <set>
#include <string>

namespace weir::apply {
namespace {

bool is_meant_per_customer(const CustomerAccess& access) {
    return access.kind == CustomerAccess::Kind::per_customer || access.defies_clause;
}

}  // namespace

Result<bool> has_customer_rows(const AccessLineage& lineage, ObjectId relation, Shown shown) {
    std::set<ObjectId> met{relation};
    for (std::vector<ObjectId> waiting{relation}; !waiting.empty();) {
        const ObjectId next = waiting.back();
        waiting.pop_back();
        const CustomerAccess access = TRY(lineage.access_of(next));
        if (is_meant_per_customer(access)) return true;
        if (access.kind == CustomerAccess::Kind::common && shown == Shown::rows) continue;
        for (const ObjectId input : TRY(lineage.inputs_of(next)))
            if (met.insert(input).second) waiting.push_back(input);
    }
    return false;
}

bool has_customer_rows(const Definitions& present, std::string_view relation, Shown shown) {
    const record::StreamPtr read = has_any_customer_rows(*present.objects) ? present.source(relation) : nullptr;
    if (read == nullptr) return false;
    const auto access_of = [&present](ObjectId id) -> Result<CustomerAccess> {
        return CustomerAccess::find(*present.objects, id).value_or(CustomerAccess());
    };
    const auto inputs_of = [&present](ObjectId id) -> Result<std::vector<ObjectId>> {
        std::vector<ObjectId> inputs;
        for (const AnsweringSink& sink : answering_sinks(*present.objects, id))
            inputs.push_back(sink.input);
        for (const auto& flow : present.views)
            if (flow.value->id == id)
                inputs.insert(inputs.end(), flow.value->sources.begin(), flow.value->sources.end());
        return inputs;
    };
    return has_customer_rows({access_of, inputs_of}, read->id, shown).value();
}

bool has_any_customer_rows(const ObjectMap& objects) {
    for (auto at = objects.lower_bound({customer_access_kind_name, {}});
         at != objects.end() && at->first.first == customer_access_kind_name; ++at)
        if (is_meant_per_customer(CustomerAccess::of(at->second->body))) return true;
    return false;
}

bool hides_quotes(const Definitions& present, const sql::StreamScope& scope, std::string_view relation) {
    return scope.is_for_no_customer() && has_customer_rows(present, relation, Shown::inputs);
}

Error needs_customer(std::string_view table) {
    return with_reason(
        Reason::needs_customer,
        make_error(Errc::forbidden, table,
                   " has customers' rows, and this key may not read all customers. A SELECT can name one, with "
                   "customer=ID in the URL of /v1/sql or with SET weir.customer = 'ID'. To read all of them, add the "
                   "key's name to the setting auth.all_customers, or use a key from `weir key add --all-customers`"),
        table);
}

Status check_customer_rows(const Definitions& present, const sql::StreamScope& scope, std::string_view relation) {
    if (!scope.is_for_no_customer() || !has_customer_rows(present, relation, Shown::rows)) return {};
    return needs_customer(present.declared_name(relation));
}

}  // namespace weir::apply
