// Health: whether the rows of a stream, table or view can be trusted, and if not, since when and why.
//
//   stopped flows, lost columns (own_faults() in health.cc) --+
//   waits, deleted events (flow_faults.h) --------------------+
//   sources (connect/source_faults.h) ------------------------+--> along the lineage --> HealthReport
//
// A report follows from one catalog snapshot, so all nodes of a shard give the same one. Reports are immutable.
#pragma once

#include "base/enum_names.h"
#include "base/format.h"
#include "base/name_map.h"
#include "definitions/definitions.h"
#include "sql/stream_scope.h"

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace weir::catalog {

// From the best to the worst. Nodes send these numbers to each other.
enum class Health : std::uint8_t { current, behind, incomplete, stopped };
constexpr auto enum_names(Health /*unused*/) {
    return std::array{"current", "behind", "incomplete", "stopped"};
}

// The worst health that a user's statement accepts. `require_current` wins over `allow_stale`.
constexpr Health worst_accepted(bool requires_current, bool allows_stale) {
    return requires_current ? Health::current : allows_stale ? Health::stopped : Health::behind;
}

// Which statements fail by default if they read incomplete rows. Changes always do, and the others get a warning.
// Nodes store these numbers.
enum class Fails : std::uint8_t {
    all,
    deletes,   // single events can cause the fault, and one sender must not stop all readers
    none,      // a source has skipped some data, which its own alert reports
    omission,  // a flow has left an event out. Queries get a warning, but not those of other customers
};

// Why the rows of a relation are not current.
struct Fault {
    std::string relation = {};
    Health health = Health::current;
    std::int64_t since_ms = 0;  // 0: unknown, because the fault is older than data format 6
    std::string why = {};       // follows "because", and says what to do: "the mirror orders has stopped: ..."
    std::string column = {};    // only readers of this column are affected; empty: all readers
    std::string origin = {};    // the relation upstream that it comes from; empty: this one
    bool has_no_rows = false;   // a view that stopped in its first build, or a flow that another node shows
    bool is_copying = false;    // a source has not copied all of it yet. Other shards are not told
    bool is_expected = false;   // nobody has to act, so HealthReport::count() leaves it out
    Fails fails = Fails::all;

    std::string message() const;  // "revenue has been behind since TIME, because ..."
    // The same without any name or cause, for limited keys and shared dashboards.
    std::string anonymous_message() const;
    std::string message_for(const sql::StreamScope& scope) const {
        return scope.is_limited() ? anonymous_message() : message();
    }
    bool operator==(const Fault&) const = default;
};

// A column whose values have lost their meaning. Queries and flows that read it are incomplete, and no others.
Fault lost_column(std::string relation, std::string column, std::int64_t since_ms, std::string why,
                  Fails fails = Fails::all);

// A fault's `health` and `fails` as one byte, for the log and for other nodes. Any byte can be unpacked.
std::uint8_t packed_health(const Fault& fault, Format format);
void unpack_health(std::uint8_t packed, Fault& fault);

// Of two faults with the same health, the one that fails more statements is worse, and then the older one.
bool is_worse(const Fault& a, const Fault& b);

// Returns the relation whose rows a table of a query shows: the name without the suffix of changes or late events.
std::string_view relation_of_table(std::string_view table);

// Events that a connector, and no flow, makes of those of another stream.
struct Link {
    ObjectId from, to;
    std::string to_name;
    bool operator==(const Link&) const = default;
};

// What the definitions do not show by themselves.
struct Findings {
    std::vector<Fault> faults = {};
    std::vector<Link> links = {};
};

// Adds a fault for each stopped flow whose rows only another node of the cluster shows.
void add_rows_of_other_nodes(const apply::Definitions& present, std::string_view own_node, std::vector<Fault>& faults);

class SchemaFaults;

class HealthReport {
  public:
    using Ptr = std::shared_ptr<const HealthReport>;

    // With `last`, the lineage is followed again only if a finding or a definition has changed. Takes time in
    // proportion to the number of flows.
    static Ptr of(std::shared_ptr<const apply::Definitions> present, Findings findings = {},
                  const HealthReport* last = nullptr);

    const std::shared_ptr<const apply::Definitions>& definitions() const { return present_; }
    const SchemaFaults& schemas() const { return *schemas_; }
    bool is_all_current() const { return by_relation_ == nullptr; }
    // The worst comes first. A column has at most one for each value of `fails`. The name may be in any letter case.
    std::span<const Fault> faults_of(std::string_view relation) const;
    // For a reader of all columns. Its health is `current` if there is no fault.
    Fault worst_of(std::string_view relation) const;
    // Returns the fault without its cause if that could quote customers' rows which the scope may not read.
    Fault shown_to(const sql::StreamScope& scope, Fault fault) const;
    std::size_t count(Health health) const;  // of relations, for a health other than `current`

  private:
    using ByRelation = std::map<std::string, std::vector<Fault>, NameLess>;
    static ByRelation follow_lineage(const apply::Definitions& present, const Findings& origins);

    std::shared_ptr<const apply::Definitions> present_;
    Findings origins_;
    std::shared_ptr<const SchemaFaults> schemas_;
    std::shared_ptr<const ByRelation> by_relation_;  // null: there is no fault
};

}  // namespace weir::catalog
