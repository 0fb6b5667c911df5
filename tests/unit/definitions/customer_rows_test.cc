#include "definitions/customer_rows.h"

#include <catch2/catch_test_macros.hpp>

#include <cstdint>
#include <map>
#include <vector>

namespace weir::apply {

TEST_CASE("the rows of customers reach all that is computed from them, up to a common relation") {
    using Kind = CustomerAccess::Kind;
    enum : std::uint8_t { own = 1, suspended, plain, mixed, below, total, of_total, of_plain, circle };
    std::map<std::uint64_t, CustomerAccess> accesses{
        {own, {.kind = Kind::per_customer}}, {suspended, {.defies_clause = true}}, {total, {.kind = Kind::common}}};
    std::map<std::uint64_t, std::vector<std::uint64_t>> inputs{{mixed, {plain, own}}, {below, {mixed}},
                                                               {total, {own}},        {of_total, {total}},
                                                               {of_plain, {plain}},   {circle, {circle, plain}}};
    const auto inputs_of = [&inputs](ObjectId id) -> Result<std::vector<ObjectId>> {
        std::vector<ObjectId> ids;
        for (const std::uint64_t input : inputs[id.packed()])
            ids.push_back(ObjectId::from_packed(input));
        return ids;
    };
    const AccessLineage lineage{[&accesses](ObjectId id) -> Result<CustomerAccess> { return accesses[id.packed()]; },
                                inputs_of};
    const auto f = [&lineage](std::uint64_t id, bool in_rows, bool in_inputs) {
        INFO(id);
        CHECK(has_customer_rows(lineage, ObjectId::from_packed(id), Shown::rows).value() == in_rows);
        CHECK(has_customer_rows(lineage, ObjectId::from_packed(id), Shown::inputs).value() == in_inputs);
    };
    f(own, true, true);
    f(suspended, true, true);
    f(mixed, true, true);
    f(below, true, true);
    f(total, false, true);
    f(of_total, false, true);
    f(plain, false, false);
    f(of_plain, false, false);
    f(circle, false, false);
}

}  // namespace weir::apply
