// An Iceberg table (format version 2) that needs no catalog: we only append, partitioned by day.
//
//   TARGET/data/day=2026-01-31/*.parquet
//   TARGET/metadata/vN.metadata.json     a commit is the creation of the next one, if it is absent
//   TARGET/metadata/version-hint.text    N; readers trust it, so every start repairs it
//
// Iceberg's Hadoop tables commit in the same way, so other programs can compact or change the table. A commit that
// finds a newer version is made again on top of that one, as long as the sink's position there is unchanged.
//
// The position is part of the commit, so each row is in the table once. Old metadata files are removed oldest first,
// and only after a day: a run that wakes up late finds either the next name taken, or its own version gone.
#include "base/json.h"
#include "base/limits.h"
#include "base/number_text.h"
#include "os/clock.h"
#include "record/inflate.h"
#include "target/file_store.h"
#include "target/files/data_file.h"
#include "target/files/manifests.h"
#include "target/files/table_metadata.h"
#include "target/sinks/sinks.h"

#include <algorithm>
#include <set>
#include <utility>

namespace weir::target {
namespace {

constexpr std::size_t small_manifests_max = 16;  // then they are merged
constexpr std::int64_t small_manifest_bytes = 2 << 20;
constexpr std::int64_t metadata_kept_ms = 86'400'000;
constexpr std::size_t metadata_bytes_max = 64 * limits::mib;
constexpr std::int64_t commit_us_max = 60'000'000;
constexpr int commit_attempts_max = 10;

constexpr const char* expired_files_property = "weir.expired-files";  // no longer needed from this version on
constexpr const char* position_member = "weir.position";              // of a snapshot's summary

// The files vN.metadata.json of a table. Other programs may compress theirs.
class VersionFiles {
  public:
    struct File {
        std::string path, text;
    };
    struct Range {
        std::int64_t oldest = INT64_MAX, newest = 0;  // 0: there is none
    };

    VersionFiles(FileStore& store, std::string folder) : store_(store), folder_(std::move(folder)) {}

    std::string hint_path() const { return folder_ + "version-hint.text"; }
    std::string path(std::int64_t version, bool is_gzip = false) const {
        return folder_ + 'v' + std::to_string(version) + (is_gzip ? ".gz" : "") + ".metadata.json";
    }

    // Errors: not_found, corrupt, io.
    Result<File> read(std::int64_t version) const {
        Result<std::string> text = store_.get(path(version));
        if (text) return File{path(version), std::move(text).value()};
        if (text.error().code != Errc::not_found) return text.error();
        text = record::gunzip(TRY(store_.get(path(version, true))), metadata_bytes_max);
        if (!text) return Error{Errc::corrupt, "damaged file " + path(version, true)};
        return File{path(version, true), std::move(text).value()};
    }

    Result<Range> list() const {
        Range range;
        TRY(store_.list(folder_ + 'v', [&](const StoredFile& file) {
            const auto version = leading_number<std::int64_t>(std::string_view(file.path).substr(folder_.size() + 1));
            if (file.path == path(version) || file.path == path(version, true))
                range = {std::min(range.oldest, version), std::max(range.newest, version)};
            return Status();
        }));
        return range;
    }

    // A listing can be long, so it is used only if the hint is of no use. Hadoop removes the hint while it commits.
    Result<File> read_current() const {
        const Result<std::string> hint = store_.get(hint_path());
        Result<File> hinted = hint ? read(leading_number<std::int64_t>(hint.value())) : hint.error();
        if (hinted || hinted.error().code != Errc::not_found) return hinted;
        const std::int64_t newest = TRY(list()).newest;
        if (newest > 0) return read(newest);
        return Error{Errc::not_found, store_.uri(folder_) + " has no table yet; sys.sinks shows whether the sink runs"};
    }

  private:
    FileStore& store_;
    const std::string folder_;
};

class IcebergTarget final : public Target {
  public:
    explicit IcebergTarget(const Sink& sink)
        : sink_(sink),
          store_(file_store(sink.connection)),
          folder_(sink.target + "/metadata/"),
          versions_(*store_, folder_),
          table_(TableMetadata::of_new_table(store_->uri(sink.target))) {}

    Result<std::optional<Position>> begin() override {
        TRY(guarded([this] { return open_table(); }));
        files_ = std::make_unique<DataFiles>(sink_, fields_);
        return stored_position(position_);
    }

    Status write(const Batch& batch) override { return files_->add(batch.rows); }
    std::size_t held_bytes() const override { return files_->held_bytes(); }
    bool is_full() const override { return files_->is_full(); }

    Status commit(const std::string& id, const Position& after) override {
        std::vector<DataFile> files = files_->take();
        std::vector<std::string> uris;
        for (DataFile& file : files) {
            const std::string path =
                sink_.target + "/data/" + file.folder + '/' + id + '-' + std::to_string(sink_.run) + ".parquet";
            uris.push_back(store_->uri(path));
            TRY(store_->put(path, std::move(file.bytes)));
        }
        return guarded([&]() -> Status {
            for (int attempt = 0; attempt < commit_attempts_max; attempt++) {
                if (!TRY(is_current())) TRY(follow_others());
                if (TRY(append(files, uris, after))) return remove_old_versions();
            }
            return table_is_busy();
        });
    }

  private:
    // The metadata is a file that anybody may have changed, and the library throws where a member has another type.
    template <class Work>
    Status guarded(const Work& work) {
        try {
            return work();
        } catch (const Json::exception& failure) {
            return unusable(std::string("has metadata that cannot be read: ") + failure.what());
        }
    }

    Error unusable(const std::string& why) const {
        return {Errc::unsupported, "the Iceberg table " + store_->uri(sink_.target) + ' ' + why};
    }
    Error table_is_busy() const {
        return {Errc::conflict, unusable("is changed by others so often that the sink cannot commit").detail};
    }
    std::string path_of(const std::string& uri) const { return folder_ + uri.substr(uri.rfind('/') + 1); }
    std::string position_property() const { return std::string(position_member) + '.' + sink_.epoch; }
    std::string run_property() const { return "weir.run." + sink_.id + '.' + std::to_string(sink_.log); }

    Result<std::optional<std::string>> read_version(std::int64_t version) {
        Result<VersionFiles::File> file = versions_.read(version);
        if (file) return std::optional(std::move(file.value().text));
        if (file.error().code == Errc::not_found) return std::optional<std::string>();
        return file.error().code == Errc::corrupt ? unusable("has a " + file.error().detail) : file.error();
    }

    Result<std::vector<Manifest>> read_list(const std::string& uri) {
        auto read = decode_manifest_list(TRY(store_->get(path_of(uri))));
        if (!read) return unusable("has a manifest list that cannot be read, " + uri + ": " + read.error().detail);
        return read;
    }

    Status read_newest_version() {
        checked_us_ = clock_.elapsed_us();
        const VersionFiles::Range listed = TRY(versions_.list());
        version_ = listed.newest;
        oldest_ = listed.oldest;
        manifests_.clear();
        if (version_ == 0) {
            table_ = TableMetadata::of_new_table(store_->uri(sink_.target));
            oldest_ = 1;
            return {};
        }
        std::optional<std::string> text = TRY(read_version(version_));
        if (!text) return table_is_busy();
        text_ = std::move(*text);
        table_ = TableMetadata(text_);
        if (const Status usable = table_.check(store_->uri(sink_.target)); !usable)
            return unusable(usable.error().detail);
        if (const std::string list = table_.current_list(); !list.empty()) manifests_ = TRY(read_list(list));
        // A manifest that only names deleted files matters only to the snapshot that deleted them.
        std::erase_if(manifests_, [](const Manifest& one) { return one.added_files + one.existing_files == 0; });
        return {};
    }

    Status open_table() {
        for (int attempt = 0; attempt < commit_attempts_max; attempt++) {
            TRY(read_newest_version());
            if (leading_number<std::uint64_t>(table_.property(run_property())) > sink_.run) return superseded();
            position_ = table_.property(position_property());
            fields_ = fields_of(sink_, [this](const std::string& name) { return table_.has_column(name); });
            const Result<bool> is_changed =
                table_.match_schema(fields_, sink_.relation.time_column.value_or(fields_.size() - 1));
            if (!is_changed) return unusable(is_changed.error().detail);
            // Hadoop keeps a checksum beside each local file that it writes, and would refuse our next hint.
            if (sink_.connection.kind == connection::Kind::folder)
                TRY(store_->remove(folder_ + ".version-hint.text.crc"));
            if (!is_changed.value()) return write_hint();
            if (TRY(publish())) return {};
        }
        return table_is_busy();
    }

    // The text is compared too: on a local disk, Hadoop's commit can replace one that came just before it.
    Result<bool> is_current() {
        checked_us_ = clock_.elapsed_us();
        if (text_.empty() || TRY(read_version(version_)) != text_) return false;
        return !TRY(read_version(version_ + 1));
    }

    // The files that wait for their commit must still fit the table.
    Status follow_others() {
        const std::string position = position_;
        const std::vector<parquet::Field> fields = fields_;
        TRY(open_table());
        if (position_ != position) return superseded();
        if (std::ranges::equal(fields, fields_, {}, &parquet::Field::id, &parquet::Field::id)) return {};
        return Error{Errc::recovering, "the table's columns were changed"};
    }

    // False: somebody else has committed first.
    Result<bool> append(const std::vector<DataFile>& files, const std::vector<std::string>& uris,
                        const Position& after) {
        const auto snapshot = static_cast<std::int64_t>(os::random_u64() >> 1);
        const std::int64_t sequence = table_.next_sequence();
        const std::string name = std::to_string(sequence) + '-' + std::to_string(snapshot);  // no other run has it
        ManifestWriter manifest(snapshot, sequence);
        for (std::size_t at = 0; at < files.size(); at++)
            manifest.add(files[at], uris[at], fields_);
        TRY(merge_small_manifests(manifest));
        const std::string manifest_path = folder_ + "manifest-" + name + ".avro",
                          list_path = folder_ + "snap-" + name + ".avro";
        TRY(store_->put(manifest_path, manifest.finish(store_->uri(manifest_path), table_.manifest_metadata())));
        manifests_.push_back(manifest.listed());
        TRY(store_->put(list_path, encode_manifest_list(manifests_)));

        table_.add_snapshot(snapshot, store_->uri(list_path), summary(after), clock_.wall_ms());
        table_.set_property(position_property(), after.text());
        table_.set_property(run_property(), std::to_string(sink_.run));
        TRY(expire_snapshots());
        if (!TRY(publish())) return false;
        position_ = after.text();
        return true;
    }

    Status merge_small_manifests(ManifestWriter& manifest) {
        const auto is_small = [this](const Manifest& one) {  // and ours
            return one.bytes < small_manifest_bytes && path_of(one.uri).starts_with(folder_ + "manifest-");
        };
        if (static_cast<std::size_t>(std::ranges::count_if(manifests_, is_small)) < small_manifests_max) return {};
        for (const Manifest& one : manifests_) {
            if (!is_small(one)) continue;
            const std::string bytes = TRY(store_->get(path_of(one.uri)));
            if (!manifest.merge(one, bytes)) return unusable("has a damaged manifest: " + one.uri);
        }
        std::erase_if(manifests_, is_small);
        return {};
    }

    Json summary(const Position& after) const {
        std::int64_t files = 0, rows = 0;
        for (const Manifest& one : manifests_) {
            if (one.content != 0) continue;
            files += one.added_files + one.existing_files;
            rows += one.added_rows + one.existing_rows;
        }
        return {{"operation", "append"},
                {"added-data-files", std::to_string(manifests_.back().added_files)},
                {"added-records", std::to_string(manifests_.back().added_rows)},
                {"total-data-files", std::to_string(files)},
                {"total-records", std::to_string(rows)},
                {position_member, after.text()}};
    }

    // Notes the metadata files that only the expired snapshots had. Data files are never removed here.
    Status expire_snapshots() {
        const TableMetadata::Expired expired = table_.expire_snapshots();
        if (expired.gone.empty()) return {};
        std::set<std::string> unused(expired.gone.begin(), expired.gone.end());
        for (const std::string& list : expired.gone) {
            const Result<std::vector<Manifest>> manifests = read_list(list);
            if (!manifests && manifests.error().code == Errc::io) return manifests.error();
            if (!manifests) continue;  // it must be able to expire although it is lost or damaged
            for (const Manifest& one : manifests.value())
                unused.insert(one.uri);
        }
        for (const std::string& list : expired.heirs) {
            const Result<std::vector<Manifest>> manifests = read_list(list);
            if (!manifests && manifests.error().code == Errc::io) return manifests.error();
            if (!manifests) return {};  // nobody knows what it needs, so everything stays
            for (const Manifest& one : manifests.value())
                unused.erase(one.uri);
        }
        table_.set_property(expired_files_property, Json(unused).dump());
        return {};
    }

    // False: that version exists already.
    Result<bool> publish() {
        text_.clear();
        std::string text = table_.text(clock_.wall_ms());
        if (clock_.elapsed_us() - checked_us_ > commit_us_max)
            return Error{Errc::io, "an Iceberg commit took over a minute"};
        const Status created = store_->put(versions_.path(version_ + 1), text, FileStore::Put::if_absent);
        if (!created && created.error().code == Errc::already_exists) return false;
        TRY(Status(created));
        text_ = std::move(text);
        version_++;
        TRY(write_hint());
        return true;
    }

    Status write_hint() { return store_->put(versions_.hint_path(), std::to_string(version_)); }

    // A version goes a day after the next one took its place. Several at a time, to catch up.
    Status remove_old_versions() {
        for (int left = 4; left > 0 && oldest_ < version_ && clock_.wall_ms() >= next_removal_ms_; left--) {
            if (const std::optional<std::string> text = TRY(read_version(oldest_ + 1))) {  // others remove them too
                const TableMetadata next(*text);
                next_removal_ms_ = next.updated_ms() + metadata_kept_ms;
                if (clock_.wall_ms() < next_removal_ms_) break;
                const std::string files = next.property(expired_files_property);
                for (const Json& uri : Json::parse(files.empty() ? "[]" : files))
                    TRY(store_->remove(path_of(uri)));
            }
            for (const bool is_gzip : {false, true})
                TRY(store_->remove(versions_.path(oldest_, is_gzip)));
            oldest_++;
        }
        return {};
    }

    const Sink& sink_;
    const std::unique_ptr<FileStore> store_;
    const std::string folder_;  // of the metadata
    const VersionFiles versions_;
    std::vector<parquet::Field> fields_;
    os::RealClock clock_;
    std::unique_ptr<DataFiles> files_;
    TableMetadata table_;              // of version_
    std::string text_;                 // its file; "": table_ has changes that were not committed
    std::vector<Manifest> manifests_;  // of its current snapshot
    std::int64_t version_ = 0, oldest_ = INT64_MAX;
    std::int64_t checked_us_ = 0;  // when version_ was last known to be the newest
    std::int64_t next_removal_ms_ = 0;
    std::string position_;
};

}  // namespace

std::unique_ptr<Target> iceberg_target(const Sink& sink) {
    return std::make_unique<IcebergTarget>(sink);
}

Result<std::string> load_iceberg_table(const connection::Connection& connection, const std::string& target) {
    const auto store = file_store(connection);
    const VersionFiles::File file = TRY(VersionFiles(*store, target + "/metadata/").read_current());
    Json table{{"metadata-location", store->uri(file.path)}, {"config", Json::object()}};
    table["metadata"] = Json::parse(file.text, nullptr, false);
    if (!table["metadata"].is_object()) return Error{Errc::corrupt, "damaged file " + file.path};
    if (connection.kind == connection::Kind::s3) table["config"] = s3_reader_settings(connection);
    return table.dump(-1, ' ', false, Json::error_handler_t::replace);
}

}  // namespace weir::target
