// The objects in which apply keeps what customers can read. sys.customer_access reads their members by position.
#include "definitions/customer_access.h"

#include "base/limits.h"
#include "base/number_text.h"
#include "definitions/kinds/kinds.h"

namespace weir::apply {
namespace {

constexpr std::size_t access_members = 8;
constexpr int access_mixes_bit = 1, access_older_rows_bit = 2, access_defies_bit = 4;

}  // namespace

// The limits are too high to be reached, because apply must be able to store every decision.
CatalogKinds customer_access_kinds() {
    return {{.name = customer_access_kind_name,
             .noun = "access of customers",
             .nouns = "accesses of customers",
             .members = {{.name = "access", .bytes_max = 20},
                         {.name = "column", .bytes_max = limits::kib},
                         {.name = "why", .bytes_max = 4 * limits::kib},
                         {.name = "flags", .bytes_max = 20},
                         {.name = "number", .bytes_max = 20},
                         {.name = "relation", .bytes_max = limits::kib},
                         {.name = "checksum", .bytes_max = 20},
                         {.name = "basis", .bytes_max = 20}},
             .count_max = INT32_MAX,
             .bytes_max = limits::gib,
             .is_bookkeeping = true}};
}

ObjectBody CustomerAccess::body() const {
    return {kind == Kind::per_customer ? "per customer"
            : kind == Kind::common     ? "common"
                                       : "closed",
            column,
            why,
            concat((allows_mixing ? access_mixes_bit : 0) | (has_older_rows ? access_older_rows_bit : 0) |
                   (defies_clause ? access_defies_bit : 0)),
            concat(number),
            relation,
            concat(checksum),
            concat(basis)};
}

CustomerAccess CustomerAccess::of(const ObjectBody& body) {
    if (body.size() != access_members) return {};
    const int flags = leading_number<int>(body[3]);
    return {.kind = body[0] == "per customer" ? Kind::per_customer
                    : body[0] == "common"     ? Kind::common
                                              : Kind::closed,
            .why = body[2],
            .column = body[1],
            .number = leading_number<std::uint32_t>(body[4]),
            .allows_mixing = (flags & access_mixes_bit) != 0,
            .has_older_rows = (flags & access_older_rows_bit) != 0,
            .defies_clause = (flags & access_defies_bit) != 0,
            .relation = body[5],
            .checksum = leading_number<std::uint32_t>(body[6]),
            .basis = leading_number<std::uint32_t>(body[7])};
}

std::optional<CustomerAccess> CustomerAccess::find(const ObjectMap& objects, ObjectId id) {
    const auto found = objects.find(name_of(id));
    return found == objects.end() ? std::nullopt : std::optional(of(found->second->body));
}

ObjectName CustomerAccess::name_of(ObjectId id) {
    return {customer_access_kind_name, concat(static_cast<std::int64_t>(id.packed()))};  // as _objects has it
}

}  // namespace weir::apply
