// One version of an Iceberg table's metadata file (table spec, version 2). Other programs change the table too, so
// members that this class does not know stay as they are. It does no I/O.
//
// Every call throws nlohmann::json::exception if a member is missing or has another type.
#pragma once

#include "adapters/files/partitions.h"
#include "adapters/known_columns.h"
#include "adapters/target.h"
#include "base/result.h"
#include "parquet/format.h"

#include <nlohmann/json.hpp>

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::adapters {

std::string plain_uri(const std::string& uri);  // writers differ in how they spell a scheme

std::string iceberg_type(const parquet::Field& field);

class TableMetadata {
  public:
    static TableMetadata of_new_table(const std::string& location);
    explicit TableMetadata(std::string_view text);
    std::string text(std::int64_t now_ms);  // of the next version

    // Errors: unsupported, with the end of a sentence about the table.
    Status check(const std::string& location) const;
    std::string location() const { return json_.at("location"); }
    std::int64_t updated_ms() const { return json_.at("last-updated-ms"); }
    std::int64_t next_sequence() const { return json_.at("last-sequence-number").get<std::int64_t>() + 1; }
    std::string property(const std::string& name) const;  // "": it is not set
    void set_property(const std::string& name, const std::string& value) { json_["properties"][name] = value; }
    void remove_property(const std::string& name) { json_["properties"].erase(name); }
    // The properties whose names begin with `prefix`, by the rest of their names.
    std::map<std::string, std::string> properties_after(std::string_view prefix) const;

    bool has_column(const std::string& name) const;
    TableColumns columns() const;
    // Gives these columns their second names, all at once. They keep their ids.
    void rename_columns(const std::vector<std::pair<std::string, std::string>>& renames);
    // Gives each field the id, the type and the `required` flag of the column with its name, and adds the columns that
    // are missing. True: the schema has changed. Errors: as check().
    Result<bool> match_schema(const Sink& sink, std::vector<parquet::Field>& fields);
    // Returns the spec of the files that the sink appends. A new table gets one by day. Errors: as check().
    Result<PartitionSpec> match_spec(const Sink& sink, const std::vector<parquet::Field>& fields);
    // Makes the fields the table's only columns, and gives them their ids. A field keeps the id of the column that has
    // its name and type. True: the schema has changed.
    bool replace_schema(std::vector<parquet::Field>& fields);
    bool has_partitions() const;
    bool is_sorted() const { return json_.value("default-sort-order-id", 0) != 0; }
    std::map<std::string, std::string> manifest_metadata(std::int64_t spec_id) const;
    std::int64_t mixed_spec();  // the id of a spec without partitions; it is added if there is none
    // The manifest lists of the tags. nullopt: there is also a branch other than main.
    std::optional<std::vector<std::string>> tagged_lists() const;

    std::string current_list() const;  // the URI of the current snapshot's manifest list; "": there is none
    // A member of the current snapshot's summary. Empty: it has none, or the table was rolled back to it.
    std::string newest_summary(const std::string& member) const;
    // Whether the table was rolled back past the snapshots whose summaries have this member. False once they have
    // expired.
    bool has_undone(const std::string& member, const std::string& value) const;
    void add_snapshot(std::int64_t id, const std::string& list, nlohmann::json summary, std::int64_t now_ms);

    // URIs of manifest lists. A manifest of `gone` that none of `heirs` has is in no snapshot any more.
    struct Expired {
        std::vector<std::string> gone, heirs;
        std::int64_t newest_ms = 0;  // the time of the newest snapshot that is gone
    };
    // Obeys the properties gc.enabled and history.expire.*, and what each branch says of its own history.
    // With `only_with`, a snapshot stays unless its summary has that member.
    Expired expire_snapshots(std::int64_t now_ms, const char* only_with = nullptr);
    bool allows_gc() const;  // false: other tables may share its files
    struct Snapshot {
        std::int64_t id = 0, sequence = 0;
        std::optional<std::int64_t> parent;
        std::string list;
    };
    std::vector<Snapshot> snapshots() const;
    std::size_t snapshot_count() const { return json_.at("snapshots").size(); }
    bool has_snapshot_with(const std::string& list) const {
        return find("snapshots", "manifest-list", list) != nullptr;
    }

    // Bodies for a REST catalog. The second has the changes since `base`, and requires what they build on.
    nlohmann::json create_request(const std::string& name) const;
    nlohmann::json commit_request(const TableMetadata& base) const;

  private:
    // Adds the change of the schema to a commit_request(). Returns the id that the catalog will have for it.
    nlohmann::json request_schema(const TableMetadata& base, nlohmann::json& request) const;
    const nlohmann::json* find(const char* list, const char* id_member, const nlohmann::json& id) const;
    const nlohmann::json& schema() const;
    bool is_created_by_sink() const;
    Result<PartitionSpec> read_spec(std::int64_t id, const std::vector<parquet::Field>& fields) const;
    void add_schema(nlohmann::json next);
    std::set<std::int64_t> retained_snapshots(std::int64_t now_ms) const;

    nlohmann::json json_;
};

}  // namespace weir::adapters
