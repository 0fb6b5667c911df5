// An Iceberg table that equals a view or table whose rows change (files/iceberg_table.h). It has neither partitions nor
// delete files: each data file has one range of keys, and a commit replaces those that differ.
//
//   TARGET/data/SEQUENCE-SINK-LOG-RUN-N.parquet
//
// The metadata of a snapshot's manifest list has a line for each data file: its name, @ and its last key, rows, bytes
// and checksum. If the current snapshot lacks that, another program has changed the table, and all files are written
// again. New columns and types are committed together with the files that have them.
#include "adapters/files/data_file.h"
#include "adapters/files/field_values.h"
#include "adapters/files/iceberg_table.h"
#include "adapters/sinks/sinks.h"
#include "base/json.h"
#include "base/number_text.h"
#include "base/wire.h"
#include "os/clock.h"
#include "record/fingerprint.h"

#include <algorithm>
#include <bit>
#include <map>
#include <set>
#include <sstream>
#include <utility>

namespace weir::adapters {
namespace {

constexpr const char* owned_property = "weir.replaces-rows";       // such a sink has taken the table
constexpr const char* kept_schema_property = "weir.keeps-schema";  // another program has created it
constexpr std::int64_t look_at_table_ms_min = 1'000;

struct StagedFile {
    std::string name;
    std::size_t rows = 0, bytes = 0;  // of its KeyRange
    std::uint64_t checksum = 0;
};
using StagedFiles = std::map<std::string, StagedFile>;  // by the cursor of the last row

std::string encode_ranges(const StagedFiles& files) {
    std::string text;
    for (const auto& [last, file] : files)
        append_all(text, file.name, " @", last, ' ', file.rows, ' ', file.bytes, ' ', file.checksum, '\n');
    return text;
}

// Stops at a line that is damaged.
StagedFiles decode_ranges(const std::string& text) {
    StagedFiles files;
    std::istringstream in(text);
    std::string last;
    for (StagedFile file; in >> file.name >> last >> file.rows >> file.bytes >> file.checksum;)
        files[last.substr(1)] = file;
    return files;
}

class IcebergRangesTarget final : public Target {
  public:
    explicit IcebergRangesTarget(const Sink& sink) : sink_(sink), lake_(sink) {}

    Result<std::optional<Position>> begin() override {
        TRY(lake_.guarded([this]() -> Status {
            TRY(take_table());
            TRY(lake_.check_store());
            list_ = lake_.metadata().current_list();
            TRY(read_ranges());
            TRY(follow_columns());
            if (!has_new_schema_) lake_.remember_columns();
            return {};
        }));
        rows_ = std::make_unique<DataFiles>(sink_, lake_.fields(), PartitionSpec());
        return stored_position(lake_.position());
    }

    Status write(const Batch& batch) override {
        TRY(rows_->add(batch.rows));
        for (const Row& row : batch.rows)
            add_to_checksum(row);
        return {};
    }

    std::vector<KeyRange> ranges() const override {
        std::vector<KeyRange> all;
        all.reserve(files_.size());
        for (const auto& [last, file] : files_)
            all.push_back({last, file.rows, file.bytes});
        return all;
    }

    Result<bool> replace_range(const std::string& after, const std::string& until, const KeyRange& range) override {
        // The one row of a view without GROUP BY has the empty cursor.
        const auto first = after.empty() ? files_.begin() : files_.upper_bound(after), end = files_.upper_bound(until);
        StagedFile file{"", range.rows, range.bytes, std::exchange(checksum_, 0)};
        for (auto old = first; old != end; ++old)
            if (old->second.checksum == file.checksum) file.name = old->second.name;
        files_.erase(first, end);
        std::vector<DataFile> made = rows_->take();
        if (made.empty()) return false;
        const bool differs = file.name.empty();
        if (differs) {
            file.name = concat(uncommitted_prefix(), sink_.run, '-', added_.size(), ".parquet");
            TRY(lake_.store().put(data_path(file.name), std::move(made.front().bytes)));
            added_[file.name] = std::move(made.front());
        }
        files_[range.last] = std::move(file);
        return differs;
    }

    Status commit(const std::string& /*id*/, const Position& after) override {
        const bool has_same_files = added_.empty() && files_.size() == listed_.size() && !has_foreign_files_;
        if (has_same_files && !has_new_schema_ && !list_.empty() && after.text() == lake_.position()) return {};
        std::vector<std::string> paths;
        paths.reserve(added_.size());
        for (const auto& file : added_)
            paths.push_back(data_path(file.first));
        return lake_.commit_or_remove(std::move(paths), [&]() -> Status {
            for (int attempt = 0; attempt < IcebergTable::commit_attempts_max; attempt++) {
                TRY(follow_others());
                if (is_outdated_) return outdated();
                if (!TRY(add_snapshot(after.text()))) continue;
                list_ = lake_.metadata().current_list();
                added_.clear();
                if (std::exchange(has_new_schema_, false)) lake_.remember_columns();
                return read_manifests();
            }
            return lake_.busy();
        });
    }

    Status maintain() override {
        const std::int64_t now_ms = clock_.monotonic_us() / 1000;
        if (is_outdated_) return outdated();
        if (now_ms < next_look_ms_ && lake_.version() == looked_at_version_) return {};
        next_look_ms_ = now_ms + std::max(sink_.every_ms, look_at_table_ms_min);
        return lake_.guarded([this]() -> Status {
            TRY(follow_others());
            if (is_outdated_) return outdated();
            looked_at_version_ = lake_.version();
            lake_.delete_files_in_catalog();
            TRY(lake_.remove_replaced_rows());
            return lake_.remove_old_versions();
        });
    }

    bool follows_names() const override { return true; }
    std::string warning() const override { return lake_.warning(""); }

    Status check_unaltered() override {
        TRY(lake_.guarded([this] { return follow_others(); }));
        return is_outdated_ ? outdated() : Status();
    }

    Status describe(std::span<const Row> rows, MeaningCheck& check, const OnContent& on_row) override {
        return lake_.describe(rows, check, on_row);
    }

    Status scan(std::int64_t from_ms, const OnContent& on_row) override {
        TRY(check_unaltered());
        return lake_.scan(from_ms, on_row);
    }

  private:
    static Error outdated() { return {Errc::recovering, "another program has changed the Iceberg table"}; }
    std::string data_path(const std::string& name) const { return lake_.data_folder() + name; }

    // Returns how the names of this sink's files for the next snapshot begin. The run's number follows.
    std::string uncommitted_prefix() {
        return concat(lake_.metadata().next_sequence(), '-', sink_.id, '-', sink_.log, '-');
    }

    // A NULL adds nothing, and a field counts by its id. So neither a new column without values nor a new name changes
    // the checksum.
    void add_to_checksum(const Row& row) {
        const std::vector<parquet::Field>& fields = lake_.fields();
        row_bytes_.clear();
        for (std::size_t c = 0; c < fields.size(); c++) {
            const store::Value& value = row.values[c];
            if (value.type == store::ValueType::null || fields[c].id == left_out_id) continue;
            const bool is_real = value.type == store::ValueType::real;
            const bool is_integer = value.type == store::ValueType::integer;
            row_bytes_ += bytes_of(lei32(fields[c].id));
            row_bytes_ += static_cast<char>(value.type);
            row_bytes_ += bytes_of(le64(is_real      ? std::bit_cast<std::uint64_t>(value.real)
                                        : is_integer ? static_cast<std::uint64_t>(value.integer)
                                                     : value.text.size()));
            row_bytes_ += value.text;
        }
        checksum_ = record::fingerprint({checksum_}, row_bytes_).hi;
    }

    // Creates the table, or checks that it is one for this sink. Files that an older run has not committed are removed,
    // after a new version has made sure that it never will.
    Status take_table() {
        for (int attempt = 0; attempt < IcebergTable::commit_attempts_max; attempt++) {
            TRY(lake_.read_newest_version());
            TableMetadata& table = lake_.metadata();
            if (table.has_partitions())
                return lake_.unusable(
                    "has partitions, so it cannot take rows that change. Drop its partition fields and use RESUME "
                    "SINK, or use another target");
            const bool is_owned = table.property(owned_property) == "true";
            if (!is_owned && !lake_.manifests().empty() && !sink_.overwrites)
                return has_foreign_rows(sink_, "delete them");
            TRY(lake_.remove_hint_checksum());
            const std::vector<std::string> abandoned = TRY(abandoned_files());
            if (is_owned && abandoned.empty()) return lake_.write_hint();
            if (!is_owned && lake_.version() > 0 && !may_replace_schema()) {
                table.set_property(kept_schema_property, "true");
                TRY(follow_columns());
            } else if (lake_.version() == 0) {
                TRY(follow_columns());
                table.mixed_spec();
            }
            table.set_property(owned_property, "true");
            lake_.shut_out_older_runs();
            if (!TRY(lake_.publish())) continue;
            for (const std::string& path : abandoned)
                TRY(lake_.store().remove(path));
            return {};
        }
        return lake_.busy();
    }

    Result<std::vector<std::string>> abandoned_files() {
        const std::string prefix = data_path(uncommitted_prefix());
        std::vector<std::string> paths;
        if (lake_.has_catalog()) return paths;
        TRY(lake_.store().list(prefix, [&](const StoredFile& file) {
            if (leading_number<std::uint64_t>(std::string_view(file.path).substr(prefix.size())) < sink_.run)
                paths.push_back(file.path);
            return Status();
        }));
        return paths;
    }

    // A sort order names columns, so readers would refuse a schema without them.
    bool may_replace_schema() { return sink_.overwrites && !lake_.metadata().is_sorted(); }

    // Changes the schema in memory only.
    Status follow_columns() {
        if (lake_.metadata().property(kept_schema_property) == "true" && !may_replace_schema()) {
            has_new_schema_ |= TRY(lake_.follow_renames());
            has_new_schema_ |= TRY(lake_.match_schema());
            return {};
        }
        // It takes two turns, because a column may get the name of one that is dropped.
        for (int turn = 0; turn < 2; turn++) {
            has_new_schema_ |= TRY(lake_.follow_renames());
            has_new_schema_ |= lake_.metadata().replace_schema(lake_.fields());
        }
        return {};
    }

    Status read_manifests() {
        listed_.clear();
        has_foreign_files_ = false;
        for (const Manifest& manifest : lake_.manifests()) {
            auto files = decode_own_manifest(TRY(lake_.store().get(lake_.path_of(manifest.uri))));
            has_foreign_files_ |= !files;
            for (std::size_t at = 0; files && at < files.value().size(); at++)
                listed_[IcebergTable::name_of(files.value()[at].uri)] = files.value()[at];
        }
        return {};
    }

    // Leaves files_ empty unless the ranges name exactly the files of the current snapshot.
    Status read_ranges() {
        TRY(read_manifests());
        if (has_foreign_files_) return {};
        files_ = decode_ranges(TRY(lake_.read_ranges()));
        const auto is_listed = [this](const auto& file) { return listed_.contains(file.second.name); };
        if (files_.size() != listed_.size() || !std::ranges::all_of(files_, is_listed)) files_.clear();
        return {};
    }

    // Takes over what others have committed, such as a tag. If they have changed rows or columns, this run must end.
    Status follow_others() {
        if (is_outdated_ || TRY(lake_.is_current())) return {};
        const std::vector<parquet::Field> fields = lake_.fields();
        const std::string position = lake_.position();
        is_outdated_ = true;
        TRY(lake_.read_newest_version());
        TRY(lake_.remove_hint_checksum());
        const bool had_new_schema = has_new_schema_;
        TRY(follow_columns());
        is_outdated_ = lake_.version() == 0 || lake_.metadata().current_list() != list_ ||
                       lake_.position() != position || has_new_schema_ != had_new_schema || fields != lake_.fields();
        if (!is_outdated_ || lake_.has_catalog()) return {};
        for (const auto& file : std::exchange(added_, {}))
            TRY(lake_.store().remove(data_path(file.first)));
        return {};
    }

    // False: somebody else has committed first.
    Result<bool> add_snapshot(std::string position) {
        lake_.begin_changes();
        TableMetadata& table = lake_.metadata();
        const auto snapshot = static_cast<std::int64_t>(os::random_u64() >> 1);
        ManifestWriter live(snapshot, table.next_sequence(), {table.mixed_spec()}), gone = live;
        std::set<std::string> kept;
        for (const auto& [last, file] : files_) {
            kept.insert(file.name);
            if (const auto added = added_.find(file.name); added != added_.end())
                live.add(added->second, lake_.uri_of(data_path(file.name)), lake_.fields());
            else
                live.keep(listed_.at(file.name));
        }
        for (const auto& [name, file] : listed_)
            if (!kept.contains(name)) gone.remove(file);
        lake_.manifests().clear();
        TRY(lake_.put_manifest(live, IcebergTable::ManifestKind::live));
        TRY(lake_.put_manifest(gone, IcebergTable::ManifestKind::replaced));
        Json summary{{"operation", "overwrite"},
                     {"added-data-files", std::to_string(live.listed().added_files)},
                     {"added-records", std::to_string(live.listed().added_rows)},
                     {"deleted-data-files", std::to_string(gone.listed().deleted_files)},
                     {"deleted-records", std::to_string(gone.listed().deleted_rows)}};
        return lake_.commit_snapshot(snapshot, std::move(summary), std::move(position), encode_ranges(files_));
    }

    const Sink& sink_;
    IcebergTable lake_;
    os::RealClock clock_;
    std::unique_ptr<DataFiles> rows_;  // of the next file
    std::uint64_t checksum_ = 0;       // of those
    std::string row_bytes_;
    std::string list_;                       // the manifest list of the snapshot that this run builds on
    std::map<std::string, OwnFile> listed_;  // its files, by name
    bool has_foreign_files_ = false;         // it also has files that listed_ lacks
    StagedFiles files_;                      // of the next snapshot
    std::map<std::string, DataFile> added_;  // those of them that are new, by name
    bool has_new_schema_ = false, is_outdated_ = false;
    std::int64_t next_look_ms_ = 0, looked_at_version_ = 0;
};

}  // namespace

std::unique_ptr<Target> iceberg_ranges_target(const Sink& sink) {
    return std::make_unique<IcebergRangesTarget>(sink);
}

}  // namespace weir::adapters
