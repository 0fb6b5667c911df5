// The statements about alerts, saved queries and dashboards, as plain values.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace weir::sql {

// CREATE, DROP or SILENCE of an alert, or TEST of a connection for alerts.
struct ChangeAlert {
    enum class Verb : std::uint8_t { create, drop, silence, test } verb = Verb::create;
    bool is_optional = false;  // IF EXISTS, IF NOT EXISTS
    bool or_replace = false;
    std::string name;
    std::string query;
    std::int64_t query_position = 0;  // in the statement that was parsed
    std::vector<std::string> each;    // the columns of EACH
    std::int64_t every_ms = 10'000;
    std::int64_t for_ms = 0;
    std::string connection;  // empty: not said
    std::string object;      // of SILENCE ... ON; empty: all
    std::string form;        // the JSON of FORM, which is not validated yet; empty: not said
};

// CREATE or DROP of a saved query or a dashboard.
struct ChangeSaved {
    bool is_dashboard = false;
    bool is_drop = false;
    bool is_optional = false;  // IF EXISTS, IF NOT EXISTS
    bool or_replace = false;
    std::string name;
    std::string json;                 // its members, as PUT takes them; it is not validated yet
    std::string query;                // of a saved query
    std::int64_t query_position = 0;  // in the statement that was parsed
};

}  // namespace weir::sql
