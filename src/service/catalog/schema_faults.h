// What the registry means for health: columns, flows and queries that have not followed a change of a schema
// (planner/schema_changes.h), and records that are not decoded (planner/undecoded.h). Immutable.
#pragma once

#include "catalog/health.h"
#include "definitions/definitions.h"
#include "definitions/registry.h"
#include "sql/member_reads.h"

#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace weir::catalog {

class SchemaFaults {
  public:
    explicit SchemaFaults(const apply::Definitions& present);

    // Whether it also holds for these definitions, which have the same streams and flows.
    bool holds_for(const apply::Definitions& present) const;
    const std::vector<Fault>& of_relations() const { return faults_; }

    bool concerns_queries() const { return has_hidden_fields_ || !changed_.empty(); }
    bool concerns(const apply::Definitions& present, std::string_view table) const;
    // Returns a fault for each table in whose JSON the query reads a changed path, and those of hidden_field_notes().
    std::vector<Fault> of_query(const apply::Definitions& present, std::string_view query) const;

  private:
    // A stream with changes, or a flow that copies its events.
    struct Changed {
        record::StreamPtr stream;
        record::StreamPtr columns;  // whose paths say what the relation's columns read
        std::shared_ptr<const std::vector<apply::SchemaChange>> changes;
    };
    void add_changes(const record::StreamPtr& stream, std::vector<apply::SchemaChange> changes);
    void add_flow(const apply::Definitions& present, const apply::ViewDefinition& flow);
    // `flow` is empty for a query.
    void add_missed(const std::vector<sql::MemberRead>& reads, const std::string& flow,
                    std::vector<Fault>& faults) const;

    std::vector<apply::NamedObject> bindings_;
    std::multimap<std::string, Changed, NameLess> changed_;
    std::set<ObjectId> changed_ids_;
    bool awaits_schema_ = false;  // the text of a fault depends on which ids the registry has
    bool has_hidden_fields_ = false;
    std::vector<Fault> faults_;
};

// Returns a note, which is a Fault whose health is `current`, for each built-in column that is read by name and hides a
// field. A reader that also names the field's own column gets none.
std::vector<Fault> hidden_field_notes(const apply::Definitions& present, std::span<const sql::ColumnRead> reads);

std::string rebuild_advice(const apply::ViewDefinition& flow);  // "Run ALTER MATERIALIZED VIEW v REBUILD"
// Returns why the stream has undecoded records, and what to do. The binding must list some.
std::string undecoded_text(const apply::Definitions& present, const record::Stream& stream,
                           const apply::StreamBinding& binding);

}  // namespace weir::catalog
