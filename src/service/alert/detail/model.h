// What the log keeps of alerts, as JSON in catalog objects (apply/kinds/revised.cc):
//
//   kind alert           NAME          a Definition; statements write it
//   kind alert_silence   ID            its Silences; statements write them
//   kind alert_state     ID            its State; the leader writes it
//                        ID@NODE       the State of an alert that each node checks for itself; that node writes it
//
// The ID of a user's alert is random. That of a built-in alert is its name.
#pragma once

#include "apply/catalog_kind.h"
#include "catalog/catalog.h"
#include "sql/statement.h"
#include "sql/stream_scope.h"

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::alert {

inline constexpr const char* definition_kind = "alert";
inline constexpr const char* silence_kind = "alert_silence";
inline constexpr const char* state_kind = "alert_state";

using catalog::find_object, catalog::Revised;
std::vector<std::string> stored_names(const apply::ObjectMap& objects, const char* kind);

struct Definition {
    sql::ChangeAlert said;  // its CREATE
    std::string id;
    std::string key;  // the name of the API key that made it
    sql::StreamScope scope;
    std::vector<std::string> reads;  // streams, views and system tables
    std::int64_t revision = 0;

    std::string statement() const;
    // `visible`: what a key with `asker` sees of the catalog.
    bool is_visible(const sql::StreamScope& asker, const catalog::CatalogSnapshot& visible) const;
};
std::string encode_definition(const Definition& definition);
Definition decode_definition(const Revised& stored);
std::vector<Definition> definitions_in(const apply::ObjectMap& objects);  // by name

using Silences = std::map<std::string, std::int64_t>;  // from an object ("": all) to the end of its silence
std::string encode_silences(const Silences& silences);
Silences decode_silences(std::string_view text);
std::int64_t silenced_until_ms(const Silences& silences, const std::string& object);  // 0: it never was

// Something that a check found wrong.
struct Finding {
    std::string object;         // what it is about; "" for a user's alert
    std::string text;           // for people
    std::string relation = {};  // limited keys that see this stream or view see the finding
    std::string rows = "[]";    // JSON
    bool is_failure = false;    // of the query
};

// Nothing: the check could not tell, and the state stays as it is.
using Findings = std::optional<std::vector<Finding>>;

struct Instance {
    Finding finding;
    std::int64_t since_ms = 0;  // when it was first found
    bool is_firing = false;     // otherwise it is pending
    bool is_announced = false;  // a message that it fires was queued, so one that it has resolved is due
};

struct Message {
    std::string id, body;
    std::int64_t at_ms = 0;
};

struct State {
    std::string alert, connection;              // they outlast the definition, for its last message
    std::map<std::string, Instance> instances;  // by object
    std::vector<Message> outbox;                // oldest first
    std::string delivery_error;
    std::int64_t resolved_ms = 0;  // when an instance last resolved
};
std::string encode_state(const State& state, bool with_pending);
State decode_state(std::string_view text);

}  // namespace weir::alert
