// An Iceberg table of rows that are only added (files/iceberg_table.h). A new one is partitioned by day.
//
//   TARGET/data/day=2026-01-31/*.parquet
//   TARGET/data/mixed/*.parquet          a commit's rows of other days than its main ones, in a spec without partitions
//   TARGET/data/*.parquet                of a table with other partitions, or with none. They are not merged
//
// Other programs can compact or change the table. A commit that finds a newer version is made again on top of that one,
// as long as the sink's position there is unchanged. The position is part of the commit, so each row is in the table
// once.
//
// Now and then a round of merges splits the mixed files by day, and joins the small files of each finished day. It
// changes no row. An outside catalog compacts its tables itself, so there each day gets its own file at once.
#include "adapters/files/data_file.h"
#include "adapters/files/iceberg_table.h"
#include "adapters/sinks/sinks.h"
#include "base/json.h"
#include "base/limits.h"
#include "base/number_text.h"
#include "os/clock.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

namespace weir::adapters {
namespace {

constexpr std::size_t small_manifests_max = 16;  // then they are merged
constexpr std::int64_t small_manifest_bytes = 2 << 20;
constexpr std::int64_t round_commits = 60, round_ms_max = 3'600'000;  // between two rounds of merges
constexpr std::size_t merge_memory_bytes_max = 96 * limits::mib;

constexpr const char* merge_property = "weir.merge-files";   // "false": another program compacts
constexpr const char* round_property = "weir.merged-at-ms";  // when the last round of merges ended

// Of one snapshot.
struct Change {
    std::vector<std::pair<std::string, DataFile>> added = {};  // with their URIs
    std::vector<std::string> added_paths = {};                 // of those, in the store
    std::vector<OwnFile> removed = {};
    bool removes_mixed = false;
};

class IcebergTarget final : public Target {
  public:
    explicit IcebergTarget(const Sink& sink) : sink_(sink), lake_(sink) {}

    Result<std::optional<Position>> begin() override {
        TRY(lake_.guarded([this]() -> Status {
            TRY(open_table());
            was_rolled_back_ = lake_.is_rolled_back();
            // A restart must not put off the next round.
            round_ms_ = number_from<std::int64_t>(lake_.metadata().property(round_property))
                            .value_or(lake_.metadata().updated_ms());
            return lake_.check_store();
        }));
        files_ = std::make_unique<DataFiles>(sink_, lake_.fields(), spec_);
        if (merges()) files_->mix_days();
        return stored_position(lake_.position());
    }

    Status write(const Batch& batch) override { return files_->add(batch.rows); }
    Status check_not_restored() override { return catch_up(); }
    std::size_t held_bytes() const override { return files_->held_bytes(); }
    bool is_full() const override { return files_->is_full(); }
    CountsByColumn take_misfits() override { return files_->take_misfits(); }

    Status commit(const std::string& id, const Position& after) override {
        Change change;
        TRY(put_files(*files_, concat(id, '-', sink_.run), change));
        return lake_.commit_or_remove(change.added_paths, [&]() -> Status {
            for (int attempt = 0; attempt < IcebergTable::commit_attempts_max; attempt++) {
                if (!TRY(lake_.is_current())) TRY(follow_others());
                if (TRY(add_snapshot(change, after.text()))) return lake_.remove_old_versions();
            }
            return lake_.busy();
        });
    }

    // A round of merges takes one commit in each call, so that new rows do not wait for all of it. A failure only ends
    // the round.
    Status maintain() override {
        if (is_void_) return superseded();
        if (lake_.has_catalog()) return delete_expired_files();
        if (!merges()) return {};
        if (round_sequence_ == 0) {
            if (std::abs(clock_.wall_ms() - round_ms_) < std::min(sink_.every_ms * round_commits, round_ms_max))
                return {};
            round_sequence_ = lake_.metadata().next_sequence();
            merge_warning_.clear();
        }
        bool has_merged = false;
        const Status merged = lake_.guarded([&] { return merge_files(has_merged); });
        if (!merged) merge_warning_ = "small files were not merged: " + merged.error().detail;
        if (merged && has_merged) return {};
        round_sequence_ = 0;
        round_ms_ = clock_.wall_ms();
        return is_void_ ? merged : Status();
    }

    bool follows_names() const override { return true; }
    std::string warning() const override { return lake_.warning(merge_warning_); }

    Status check_unaltered() override { return catch_up(); }

    Status describe(std::span<const Row> rows, MeaningCheck& check, const OnContent& on_row) override {
        return lake_.describe(rows, check, on_row);
    }

    Status scan(std::int64_t from_ms, const OnContent& on_row) override {
        TRY(catch_up());
        return lake_.scan(from_ms, on_row);
    }

    Status scan_places(const OnContent& on_row) override {
        TRY(catch_up());
        return lake_.scan_places(on_row);
    }

    // The position is a property of the table, which a rollback leaves as it is.
    Result<bool> lacks_any(std::span<const EventPlace> /*written*/) override {
        return std::exchange(was_rolled_back_, false);
    }

  private:
    using ManifestKind = IcebergTable::ManifestKind;

    bool merges() const { return !lake_.has_catalog() && spec_.is_daily; }

    Status catch_up() {
        return lake_.guarded([this]() -> Status { return TRY(lake_.is_current()) ? Status() : follow_others(); });
    }

    Status delete_expired_files() {
        return lake_.guarded([this]() -> Status {
            if (!lake_.may_have_files_to_delete()) return {};
            TRY(catch_up());
            lake_.delete_files_in_catalog();
            return {};
        });
    }

    Status open_table() {
        for (int attempt = 0; attempt < IcebergTable::commit_attempts_max; attempt++) {
            TRY(lake_.read_newest_version());
            const bool has_renamed = TRY(lake_.follow_renames());
            const bool is_changed = TRY(lake_.match_schema());
            Result<PartitionSpec> spec = lake_.metadata().match_spec(sink_, lake_.fields());
            if (!spec) return lake_.unusable(spec.error().detail);
            spec_ = std::move(spec).value();
            TRY(lake_.remove_hint_checksum());
            const bool publishes = is_changed || has_renamed;
            if (publishes && !TRY(lake_.publish())) continue;
            lake_.remember_columns();
            return publishes ? Status() : lake_.write_hint();
        }
        return lake_.busy();
    }

    // The files that wait for their commit must still fit the table.
    Status follow_others() {
        const std::string position = lake_.position();
        const std::vector<parquet::Field> fields = lake_.fields();
        const PartitionSpec spec = spec_;
        const bool knew_rollback = lake_.is_rolled_back();
        is_void_ = true;
        TRY(open_table());
        if (lake_.position() != position) return superseded();
        // The next run notes a rollback in the log, before a commit hides it.
        is_void_ = fields != lake_.fields() || spec != spec_ || (lake_.is_rolled_back() && !knew_rollback);
        return is_void_ ? Error{Errc::recovering, "the table was altered or rolled back"} : Status();
    }

    Status put_files(DataFiles& files, const std::string& name, Change& change) {
        for (DataFile& file : files.take()) {
            const std::string path = file.folder.empty()
                                         ? concat(lake_.data_folder(), name, '-', change.added.size(), ".parquet")
                                         : concat(lake_.data_folder(), file.folder, '/', name, ".parquet");
            TRY(lake_.store().put(path, std::move(file.bytes)));
            change.added_paths.push_back(path);
            change.added.emplace_back(lake_.uri_of(path), std::move(file));
        }
        return {};
    }

    bool is_own(const Manifest& one, bool is_mixed) const {
        if (is_mixed) return IcebergTable::is_own(one, ManifestKind::mixed);
        return one.spec == spec_.id && IcebergTable::is_own(one, ManifestKind::live);
    }

    // Files that were committed during this round wait for the next, or it would never end. A file with a column that
    // the sink no longer has would lose it.
    Result<std::vector<OwnFile>> files_to_merge(bool are_mixed, std::int32_t today) {
        const auto is_known = [this](std::int64_t id) {
            return std::ranges::count(lake_.fields(), id, &parquet::Field::id) > 0;
        };
        std::vector<OwnFile> files;
        for (const Manifest& manifest : lake_.manifests()) {
            if (!is_own(manifest, are_mixed)) continue;
            for (OwnFile& file : TRY(lake_.files_in(manifest))) {
                const bool is_merged = IcebergTable::name_of(file.uri).starts_with("merged-");
                if ((file.sequence < round_sequence_ || is_merged) && std::ranges::all_of(file.field_ids, is_known))
                    files.push_back(std::move(file));
            }
        }
        if (!are_mixed) return choose_small_files(std::move(files), today);
        cut_to_one_commit(files);
        return files;
    }

    Status merge_files(bool& has_merged) {
        const auto today = static_cast<std::int32_t>(clock_.wall_ms() / 86'400'000);
        if (merged_at_ == std::pair(lake_.version(), today)) return {};
        if (!TRY(lake_.is_current())) TRY(follow_others());
        if (lake_.metadata().property(merge_property) == "false") return {};
        // Delete files name rows by their file, or by when that was added.
        if (lake_.has_delete_files())
            return Error{Errc::io, "the table has delete files; compact it with another program"};
        Change change{.removed = TRY(files_to_merge(true, today))};
        change.removes_mixed = !change.removed.empty();
        if (!change.removes_mixed) change.removed = TRY(files_to_merge(false, today));
        if (change.removed.empty()) {
            if (round_sequence_ == lake_.metadata().next_sequence()) merged_at_ = {lake_.version(), today};
            return {};
        }
        Status written = rewrite(change);
        const bool is_open = written && TRY(lake_.is_current());
        if (is_open && TRY(add_snapshot(change, lake_.position()))) {
            has_merged = true;
            return lake_.remove_old_versions();
        }
        // Nothing names these. But after a commit was tried, only S3 knows whether it had an effect.
        for (std::size_t at = 0; !is_open && at < change.added.size(); at++)
            TRY(lake_.store().remove(TRY(lake_.data_path_of(change.added[at].first))));
        return written;
    }

    Status rewrite(Change& change) {
        DataFiles files(sink_, lake_.fields(), spec_);
        const auto put = [&] { return put_files(files, concat("merged-", os::random_u64()), change); };
        for (const OwnFile& file : change.removed) {
            std::int64_t rows = 0;
            TRY(lake_.read_file(file, [&](std::span<const parquet::PlainValue> values) -> Status {
                for (std::size_t c = 0; c < values.size(); c++)
                    if (!values[c] && lake_.fields()[c].is_required)
                        return make_error(Errc::io, "the required column ", lake_.fields()[c].name, " has a NULL");
                files.add_plain(values);
                return ++rows % 256 == 0 && files.held_bytes() > merge_memory_bytes_max ? put() : Status();
            }));
            if (rows != file.rows)
                return make_error(Errc::io, file.uri, " does not have the rows that its manifest names");
        }
        return put();
    }

    // False: somebody else has committed first.
    Result<bool> add_snapshot(const Change& change, std::string position) {
        lake_.begin_changes();
        const auto snapshot = static_cast<std::int64_t>(os::random_u64() >> 1);
        const std::int64_t sequence = lake_.metadata().next_sequence();
        for (const bool is_mixed : {false, true}) {
            const auto is_added = [is_mixed](const auto& file) { return file.second.is_mixed == is_mixed; };
            const bool removes = !change.removed.empty() && change.removes_mixed == is_mixed;
            if (!removes && std::ranges::none_of(change.added, is_added)) continue;
            ManifestWriter live(snapshot, sequence, is_mixed ? PartitionSpec{lake_.metadata().mixed_spec()} : spec_),
                gone = live;
            for (const auto& file : change.added)
                if (is_added(file)) live.add(file.second, file.first, lake_.fields());
            TRY(take_over_manifests(removes ? change.removed : std::vector<OwnFile>(), live, gone));
            TRY(lake_.put_manifest(live, is_mixed ? ManifestKind::mixed : ManifestKind::live));
            TRY(lake_.put_manifest(gone, ManifestKind::replaced));
        }
        if (!lake_.has_catalog()) lake_.metadata().set_property(round_property, std::to_string(round_ms_));
        return lake_.commit_snapshot(snapshot, summary(change), std::move(position));
    }

    // Of our manifests with the spec of `live`: those that have a removed file, and the small ones if there are many.
    Status take_over_manifests(const std::vector<OwnFile>& removed, ManifestWriter& live, ManifestWriter& gone) {
        const bool is_mixed = live.listed().spec != spec_.id;
        const auto is_small = [&](const Manifest& one) {
            return one.bytes < small_manifest_bytes && is_own(one, is_mixed);
        };
        const bool has_many =
            static_cast<std::size_t>(std::ranges::count_if(lake_.manifests(), is_small)) >= small_manifests_max;
        const auto is_removed = [&removed](const OwnFile& file) {
            return std::ranges::count(removed, file.uri, &OwnFile::uri) > 0;
        };
        for (Manifest& one : lake_.manifests()) {
            const bool is_taken = has_many && is_small(one);
            if (!is_taken && (removed.empty() || !is_own(one, is_mixed))) continue;
            const std::vector<OwnFile> files = TRY(lake_.files_in(one));
            if (!is_taken && std::ranges::none_of(files, is_removed)) continue;
            for (const OwnFile& file : files)
                is_removed(file) ? gone.remove(file) : live.keep(file);
            one.added_files = one.existing_files = 0;
        }
        lake_.forget_empty_manifests(live.listed().snapshot);
        return {};
    }

    static Json summary(const Change& change) {
        std::int64_t added_rows = 0;
        for (const auto& [uri, file] : change.added)
            added_rows += file.rows;
        Json all{{"operation", change.removed.empty() ? "append" : "replace"},
                 {"added-data-files", std::to_string(change.added.size())},
                 {"added-records", std::to_string(added_rows)}};
        if (change.removed.empty()) return all;
        all["deleted-data-files"] = std::to_string(change.removed.size());
        all["deleted-records"] = std::to_string(added_rows);
        return all;
    }

    const Sink& sink_;
    IcebergTable lake_;
    os::RealClock clock_;
    PartitionSpec spec_;
    bool was_rolled_back_ = false;  // when this run began, and the runner has not asked yet
    std::unique_ptr<DataFiles> files_;
    bool is_void_ = false;                             // follow_others() has failed, so this run must end
    std::int64_t round_sequence_ = 0;                  // the first of this round of merges; 0: there is none
    std::int64_t round_ms_ = 0;                        // when the last one ended
    std::pair<std::int64_t, std::int32_t> merged_at_;  // a version and a day with nothing to merge
    std::string merge_warning_;
};

}  // namespace

std::unique_ptr<Target> iceberg_target(const Sink& sink) {
    return std::make_unique<IcebergTarget>(sink);
}

}  // namespace weir::adapters
