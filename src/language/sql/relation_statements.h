// What the statements about streams, tables and views have in common: names, their sender, and DROP.
#pragma once

#include "base/result.h"
#include "binder/companions.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace weir::sql {

// Who sent a statement, and its text as it was sent, for the stream's list of changes. parse() leaves it empty.
struct Sent {
    std::string key;  // its name; "": unknown, or the server has no keys
    std::string text;
    std::string owner = {};  // of a new stream: see log::CatalogPut
};

// PER CUSTOMER or FOR ALL CUSTOMERS, as a statement has it (customer_clause.h).
struct CustomerClause {
    enum class Kind : std::uint8_t {
        unsaid,  // no clause: a flow follows its inputs, and any other relation is closed to customers
        none,    // PER CUSTOMER NONE: a flow is closed, whatever its inputs are
        per_customer,
        common,
        suspended,  // the relation was per customer until a migration changed the column, or an undo copied it
    };
    Kind kind = Kind::unsaid;
    std::string column = {};
    bool allows_mixing = false;             // ALLOW MIXING: the flow is not checked for mixing customers' rows
    bool has_unique_key = false;            // KEY UNIQUE ACROSS CUSTOMERS: its PRIMARY or DEDUP KEY may lack `column`
    std::vector<std::string> ignored = {};  // IGNORING: columns by whose names other relations are per customer

    bool is_said() const { return kind != Kind::unsaid; }
    bool opens() const { return kind == Kind::per_customer || kind == Kind::common; }
    bool has_consent() const { return has_unique_key || !ignored.empty(); }
    bool operator==(const CustomerClause&) const = default;
};

struct DropObject {
    bool is_view = false;  // DROP STREAM / DROP MATERIALIZED VIEW (DROP VIEW too)
    std::string name;
    bool if_exists = false;
    bool cascade = false;  // what depends on it goes too
    Sent sent = {};
    bool is_table = false;  // DROP TABLE
};

// Why DROP STREAM does nothing while these views read the stream, and what to do. `views` not empty.
std::string depends_text(const std::string& stream, std::vector<std::string> views, bool is_table = false,
                         bool are_all_views = true);

// As parse() in statement.h, for a text that must be a CreateStream, an AlterStream or a CreateView.
// Errors: those of parse(); corrupt: it is another statement.
template <class Kind>
Result<Kind> parse_as(std::string_view text);

// Whether a canonical text can be parsed again, as a start must: it may be longer than what came, `because` says of
// what. Errors: too_large.
Status check_length(std::string_view canonical_text, std::string_view because);

// A stream name, view name: [A-Za-z0-9_][A-Za-z0-9_.-]{0,248}. Names of tables that come by themselves (sys, sys.*,
// sqlite_*, *_dead_letters, *_late) are refused too. Errors: invalid_argument, says what is wrong.
Status check_name(std::string_view name);

}  // namespace weir::sql
