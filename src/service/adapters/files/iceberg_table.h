// An Iceberg table (format version 2) as one run of a sink knows it. Without a catalog, its folder has:
//
//   TARGET/metadata/vN.metadata.json     a commit is the creation of the next one, if it is absent
//   TARGET/metadata/version-hint.text    N; readers trust it, so every start repairs it
//
// Iceberg's Hadoop tables commit in the same way. Old metadata files are removed oldest first, and only after a day: a
// run that wakes up late finds either the next name taken, or its own version gone.
//
// A table of an outside catalog (catalog_table.h) has neither file. The catalog may compact and expire it, so the sink
// expires its own snapshots only when there are very many, and deletes only their files (expired_files.h).
//
// Calls that look at the metadata belong inside guarded(). Errors: those of target.h. Owner: one thread.
#pragma once

#include "adapters/file_store.h"
#include "adapters/files/catalog_table.h"
#include "adapters/files/expired_files.h"
#include "adapters/files/manifests.h"
#include "adapters/files/table_files.h"
#include "adapters/files/table_metadata.h"
#include "adapters/target.h"
#include "base/json.h"
#include "os/clock.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace weir::adapters {

class IcebergTable {
  public:
    static constexpr int commit_attempts_max = 10;
    // The sink's manifests list files with partitions, mixed files, or the files that a snapshot has replaced.
    enum class ManifestKind : std::uint8_t { live, mixed, replaced };

    explicit IcebergTable(const Sink& sink);  // which outlives it

    // The metadata is a file that anybody may have changed, and the library throws where a member has another type.
    template <class Work>
    Status guarded(const Work& work) {
        try {
            return work();
        } catch (const Json::exception& failure) {
            return unusable(concat("has metadata that cannot be read: ", failure.what()));
        }
    }
    // As guarded(), for work that commits these new data files. If it fails, and the catalog cannot have got a commit,
    // the new files are removed. Otherwise each retry would leave a copy of the rows, which no later deletion reaches.
    Status commit_or_remove(std::vector<std::string> data_paths, const std::function<Status()>& work);
    Error unusable(const std::string& why, Errc code = Errc::unsupported) const;
    Error busy() const;
    std::string warning(const std::string& own) const;  // `own`, together with this table's

    bool has_catalog() const { return catalog_ != nullptr; }
    FileStore& store() { return catalog_ ? catalog_->store() : *store_; }  // with a catalog, once the table exists
    std::string uri_of(const std::string& path) const { return catalog_ ? catalog_->uri_of(path) : store_->uri(path); }
    const std::string& data_folder() const { return data_folder_; }
    TableMetadata& metadata() { return table_; }
    std::vector<Manifest>& manifests() { return manifests_; }  // of the current snapshot
    std::vector<parquet::Field>& fields() { return fields_; }
    const std::string& position() const { return position_; }  // of the sink's epoch; "": there is none
    std::int64_t version() const { return version_; }          // 0: the table does not exist yet

    // Errors: also conflict, if a later run has committed.
    Status read_newest_version();
    Result<bool> is_current();
    // Makes fields(), and renames the table's columns that the relation has renamed. True: the metadata has changed.
    // It follows the owner's renames by the columns' ids. A field that the owner has dropped gets left_out_id.
    Result<bool> follow_renames();
    void remember_columns();      // call it once the schema of metadata() is committed
    Result<bool> match_schema();  // as that of TableMetadata, for fields()
    bool is_rolled_back() const;  // to before position()
    Status remove_hint_checksum();
    Status write_hint();
    Status check_store();  // after write_hint() or a commit

    static std::string name_of(const std::string& uri) { return uri.substr(uri.rfind('/') + 1); }
    std::string path_of(const std::string& uri) const;  // of a metadata file
    Result<std::string> data_path_of(const std::string& uri) const;
    static bool is_own(const Manifest& manifest, ManifestKind kind);
    // Returns the key ranges that commit_snapshot() was given. Empty: another program has changed the table since.
    Result<std::string> read_ranges();

    bool has_delete_files() const;
    Result<std::vector<OwnFile>> files_in(const Manifest& manifest);
    Status read_file(const OwnFile& file, const OnPlainRow& on_row);
    // These three work as those of Target do.
    Status describe(std::span<const Row> rows, MeaningCheck& check, const OnContent& on_row);
    Status scan(std::int64_t from_ms, const OnContent& on_row);
    Status scan_places(const OnContent& on_row);

    void begin_changes() { text_.clear(); }  // until they are committed, is_current() is false
    // Adds a manifest to manifests(), unless it is empty.
    Status put_manifest(ManifestWriter& manifest, ManifestKind kind);
    // A manifest that only names deleted files matters only to the snapshot that deleted them.
    void forget_empty_manifests(std::int64_t but_of_snapshot = -1);
    void shut_out_older_runs();  // from the next version on
    // Commits manifests() as a snapshot, and adds their totals to `summary`. False: somebody else has committed first.
    Result<bool> commit_snapshot(std::int64_t snapshot, Json summary, std::string position,
                                 std::optional<std::string> ranges = {});
    Result<bool> publish();  // commits metadata() as it is. False: it must be read again

    // Removes each version a day after the next one took its place, with the files that had expired by then.
    Status remove_old_versions();
    // Removes expired files sooner: as soon as their snapshots are an hour old.
    Status remove_replaced_rows();
    // With a catalog, these take the place of those two. Call the second one only after is_current() or a new read.
    bool may_have_files_to_delete();
    void delete_files_in_catalog();

  private:
    bool is_keyed() const { return sink_.relation.kind == Relation::Kind::keyed; }
    std::string position_property() const;
    std::string run_property() const;
    std::string place() const;  // of the table, for people
    Result<std::optional<std::string>> read_from_folder();
    Result<std::optional<std::string>> read_from_catalog();
    Result<bool> publish_in_catalog();
    Result<std::optional<std::string>> read_version(std::int64_t version);
    Result<std::vector<Manifest>> read_list(const std::string& uri);
    OnPlainRow shower(std::int64_t from_ms, const OnContent& on_row) const;
    Status expire_snapshots();
    void expire_in_catalog();
    // Versions up to 0.5 kept a snapshot's key ranges in this file. It is removed together with the manifest list.
    std::string ranges_path(const std::string& list_uri) const;
    Result<bool> create_version(const std::string& text);
    Status remove_replaced_files(const std::string& manifest_uri);
    Status remove_expired_files(const TableMetadata& of_version);

    const Sink& sink_;
    const std::unique_ptr<CatalogTable> catalog_;
    const std::unique_ptr<FileStore> store_;  // null with a catalog
    std::string folder_, data_folder_;        // the first has the metadata
    std::vector<parquet::Field> fields_;
    os::RealClock clock_;
    TableMetadata table_;  // of version_
    std::string text_;     // its file; "": table_ has changes that were not committed
    std::vector<Manifest> manifests_;
    std::int64_t version_ = 0, oldest_ = INT64_MAX;
    std::int64_t cleaned_ = 0;     // the expired files up to this version are removed
    std::int64_t checked_us_ = 0;  // when version_ was last known to be the newest
    std::int64_t next_removal_ms_ = 0, next_cleaning_ms_ = 0, next_expiry_ms_ = 0;
    std::string position_;
    std::vector<std::string> new_paths_;  // with a catalog: of the files of the commit that is under way
    ExpiredFiles expired_files_;
    std::optional<KnownColumns> known_;  // as follow_renames() has found them
    std::string store_warning_, snapshots_warning_, names_warning_, dropped_warning_, types_warning_;
};

}  // namespace weir::adapters
