// A table of an outside Iceberg REST catalog: its metadata, its commits, and the store that has its files.
//
// The catalog says where the files are. They are reached with the connection's `storage`, or else with the keys that
// the catalog hands out.
//
// Calls block, and throw as those of TableMetadata do. Errors: those of target.h. Owner: one thread.
#pragma once

#include "adapters/file_store.h"
#include "adapters/files/manifests.h"
#include "adapters/files/rest_client.h"
#include "adapters/files/table_metadata.h"
#include "adapters/target.h"
#include "base/json.h"
#include "base/result.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace weir::adapters {

// Some catalogs check the names of files, so a sink's have the form of Iceberg's Java library. They follow from the
// snapshot's id, which shows that they are a sink's.
inline constexpr int manifests_of_snapshot_max = 3;
std::string list_name_in_catalog(std::int64_t snapshot);
std::string manifest_name_in_catalog(std::int64_t snapshot, int number);
std::optional<std::int64_t> snapshot_of_own_list(std::string_view uri);  // nothing: it is another program's
bool is_own_manifest_in_catalog(const Manifest& manifest);

class CatalogTable {
  public:
    explicit CatalogTable(const Sink& sink);  // which outlives it

    // Returns the metadata as text, or nothing if there is no such table.
    // Errors: also recovering, if another table has taken the place of the one that was loaded before.
    Result<std::optional<std::string>> load();
    Status create(const TableMetadata& table);  // and its namespace. It is no error if either exists

    struct Outcome {
        bool is_committed = false;
        std::string metadata = {};  // after the commit; "": it must be loaded
    };
    // Commits what `next` changes in the metadata that was last loaded or committed, unless others have changed that.
    Result<Outcome> commit(const TableMetadata& next);
    // How many commits were sent, without those that the catalog has refused and so will never apply.
    std::int64_t possible_commits() const { return possible_commits_; }

    // These three need a loaded table.
    FileStore& store() { return *store_; }
    std::optional<std::string> path_of(const std::string& uri) const;  // nothing: it is not in store()
    std::string uri_of(const std::string& path) const { return root_ + path; }

  private:
    std::string tables_path() const;
    void take_keys(const Json& loaded);
    Result<S3Keys> keys();
    Status open_store(const std::string& location);
    Result<Outcome> look_after(const Error& failure, const TableMetadata& next, std::int64_t retry_after_ms = 0);

    const Sink& sink_;
    RestCatalogClient client_;
    std::vector<std::string> namespace_;
    std::string name_;
    std::string uuid_;
    std::string base_;   // the metadata that the next commit changes
    Json access_;        // the catalog's settings for the table's files
    std::string token_;  // for its commits; each load renews it
    std::int64_t renew_keys_ms_ = 0;
    std::int64_t possible_commits_ = 0;
    int unknown_outcomes_ = 0;  // in a row
    std::unique_ptr<FileStore> store_;
    std::string root_;  // the URI of store_, with a slash at its end
};

}  // namespace weir::adapters
