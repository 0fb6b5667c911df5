// What customers can read of each relation. Apply decides the access in the entry that changes a definition
// (planner/customers.h), and stores it as a catalog object. So a query finds the access in the same snapshot as the
// rows, and no statement or file can set it directly.
//
// A relation without such an object is closed. A closed relation has an object only if there is a reason to report.
#pragma once

#include "base/ids.h"
#include "definitions/catalog_kind.h"

#include <cstdint>
#include <optional>
#include <string>

namespace weir::apply {

constexpr const char* customer_access_kind_name = "customer_access";

struct CustomerAccess {
    enum class Kind : std::uint8_t { closed, per_customer, common };
    Kind kind = Kind::closed;
    std::string why = {};      // the reason why the relation is closed
    std::string column = {};   // the column that names the customer
    std::uint32_t number = 0;  // the number of that column
    bool allows_mixing = false;
    // Some rows may come from an earlier definition of the relation or of an input.
    bool has_older_rows = false;
    bool defies_clause = false;  // the relation is closed, although its clause asks to open it
    std::string relation = {};
    // The checksum of the definition that was checked. A reader that finds a different definition treats the relation
    // as closed.
    std::uint32_t checksum = 0;
    std::uint32_t basis = 0;  // a checksum of all that the decision depends on

    bool is_open() const { return kind != Kind::closed; }
    bool operator==(const CustomerAccess&) const = default;

    ObjectBody body() const;
    static CustomerAccess of(const ObjectBody& body);  // closed, if it cannot be read
    static std::optional<CustomerAccess> find(const ObjectMap& objects, ObjectId id);
    static ObjectName name_of(ObjectId id);
};

}  // namespace weir::apply
