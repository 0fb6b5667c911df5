// An Iceberg table (format version 2) that needs no catalog, partitioned by day.
//
//   TARGET/data/day=2026-01-31/*.parquet
//   TARGET/data/mixed/*.parquet          a commit's rows of other days than its main ones, in a spec without partitions
//   TARGET/metadata/vN.metadata.json     a commit is the creation of the next one, if it is absent
//   TARGET/metadata/version-hint.text    N; readers trust it, so every start repairs it
//
// Iceberg's Hadoop tables commit in the same way, so other programs can compact or change the table. A commit that
// finds a newer version is made again on top of that one, as long as the sink's position there is unchanged.
//
// Now and then a round of merges splits the mixed files by day, and joins the small files of each finished day. It
// changes no row. Version 0.2 knows neither, so both wait for format 4.
//
// The position is part of the commit, so each row is in the table once. Old metadata files are removed oldest first,
// and only after a day: a run that wakes up late finds either the next name taken, or its own version gone.
#include "base/encodings.h"
#include "base/json.h"
#include "base/limits.h"
#include "base/number_text.h"
#include "base/text.h"
#include "base/wire.h"
#include "os/clock.h"
#include "record/inflate.h"
#include "record/time.h"
#include "target/column_names.h"
#include "target/file_store.h"
#include "target/files/data_file.h"
#include "target/files/manifests.h"
#include "target/files/table_files.h"
#include "target/files/table_metadata.h"
#include "target/sinks/sinks.h"

#include <algorithm>
#include <bit>
#include <cstdlib>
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
constexpr std::int64_t round_commits = 60, round_ms_max = 3'600'000;  // between two rounds of merges
constexpr std::size_t many_snapshots = 1'000;                         // then the sink warns
constexpr std::size_t merge_memory_bytes_max = 96 * limits::mib;

constexpr const char* expired_files_property = "weir.expired-files";  // no longer needed from this version on
constexpr const char* merge_property = "weir.merge-files";            // "false": another program compacts
constexpr const char* round_property = "weir.merged-at-ms";           // when the last round of merges ended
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
        return concat(folder_, 'v', version, is_gzip ? ".gz" : "", ".metadata.json");
    }

    // Errors: not_found, corrupt, io.
    Result<File> read(std::int64_t version) const {
        Result<std::string> text = store_.get(path(version));
        if (text) return File{path(version), std::move(text).value()};
        if (text.error().code != Errc::not_found) return text.error();
        text = record::gunzip(TRY(store_.get(path(version, true))), metadata_bytes_max);
        if (!text) return make_error(Errc::corrupt, "damaged file ", path(version, true));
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
        return make_error(Errc::not_found, store_.uri(folder_),
                          " has no table yet; sys.sinks shows whether the sink runs");
    }

  private:
    FileStore& store_;
    const std::string folder_;
};

// Of one snapshot.
struct Change {
    std::vector<std::pair<std::string, DataFile>> added = {};  // with their URIs
    std::vector<OwnFile> removed = {};
    bool removes_mixed = false;
};

std::string key_text(const parquet::Field& field, const parquet::PlainValue& value) {
    if (!value) return "NULL";
    if (parquet::physical_of(field.type) >= parquet::Physical::bytes) return in_sql_quotes(*value, '\'');
    if (field.type == parquet::Type::timestamp_us) return record::format_rfc3339(plain_time_ms(field, *value));
    if (field.type != parquet::Type::real) return std::to_string(plain_integer(*value));
    std::string text;
    append_real(text, std::bit_cast<double>(plain_integer(*value)));
    return text;
}

class IcebergTarget final : public Target {
  public:
    explicit IcebergTarget(const Sink& sink)
        : sink_(sink),
          store_(file_store(sink.connection, sink.on_retry)),
          folder_(sink.target + "/metadata/"),
          versions_(*store_, folder_),
          table_(TableMetadata::of_new_table(store_->uri(sink.target))) {}

    Result<std::optional<Position>> begin() override {
        TRY(guarded([this]() -> Status {
            TRY(open_table());
            // A restart must not put off the next round.
            round_ms_ = number_from<std::int64_t>(table_.property(round_property)).value_or(table_.updated_ms());
            return check_store();
        }));
        files_ = std::make_unique<DataFiles>(sink_, fields_);
        if (sink_.in_force >= Format::v4) files_->mix_days();
        return stored_position(position_);
    }

    Status write(const Batch& batch) override { return files_->add(batch.rows); }
    std::size_t held_bytes() const override { return files_->held_bytes(); }
    bool is_full() const override { return files_->is_full(); }

    Status commit(const std::string& id, const Position& after) override {
        Change change;
        TRY(put_files(*files_, concat(id, '-', sink_.run), change));
        return guarded([&]() -> Status {
            for (int attempt = 0; attempt < commit_attempts_max; attempt++) {
                if (!TRY(is_current())) TRY(follow_others());
                if (TRY(add_snapshot(change, after.text()))) return remove_old_versions();
            }
            return table_is_busy();
        });
    }

    // A round of merges takes one commit in each call, so that new rows do not wait for all of it. A failure only ends
    // the round.
    Status maintain() override {
        if (is_void_) return superseded();
        if (sink_.in_force < Format::v4) return {};
        if (round_sequence_ == 0) {
            if (std::abs(clock_.wall_ms() - round_ms_) < std::min(sink_.every_ms * round_commits, round_ms_max))
                return {};
            round_sequence_ = table_.next_sequence();
            merge_warning_.clear();
        }
        bool has_merged = false;
        const Status merged = guarded([&] { return merge_files(has_merged); });
        if (!merged) merge_warning_ = "small files were not merged: " + merged.error().detail;
        if (merged && has_merged) return {};
        round_sequence_ = 0;
        round_ms_ = clock_.wall_ms();
        return is_void_ ? merged : Status();
    }

    bool follows_names() const override { return true; }
    std::string warning() const override {
        std::vector<std::string> all{store_warning_, snapshots_warning_, merge_warning_, names_warning_};
        std::erase(all, "");
        return join_with(all, "; ");
    }

    Status describe(std::span<const Row> rows, const OnContent& on_row) override {
        DataFiles files(sink_, fields_);
        files.mix_days();
        TRY(files.add(rows));
        for (const DataFile& file : files.take())
            TRY(read_data_file(file.bytes, fields_, shower(INT64_MIN, on_row)));
        return {};
    }

    Status scan(std::int64_t from_ms, const OnContent& on_row) override {
        TRY(guarded([this]() -> Status { return TRY(is_current()) ? Status() : follow_others(); }));
        if (has_delete_files()) return unusable("has delete files, which are not read. Compact it first", Errc::io);
        for (const Manifest& manifest : manifests_) {
            for (const OwnFile& file : TRY(decode_live_files(TRY(store_->get(path_of(manifest.uri))))))
                TRY(read_file(file, shower(from_ms, on_row)));
        }
        return {};
    }

  private:
    // The metadata is a file that anybody may have changed, and the library throws where a member has another type.
    template <class Work>
    Status guarded(const Work& work) {
        try {
            return work();
        } catch (const Json::exception& failure) {
            return unusable(concat("has metadata that cannot be read: ", failure.what()));
        }
    }

    Error unusable(const std::string& why, Errc code = Errc::unsupported) const {
        return make_error(code, "the Iceberg table ", store_->uri(sink_.target), ' ', why);
    }
    Error table_is_busy() const {
        return unusable("is changed by others so often that the sink cannot commit", Errc::conflict);
    }
    std::string path_of(const std::string& uri) const { return folder_ + uri.substr(uri.rfind('/') + 1); }
    std::string position_property() const { return concat(position_member, '.', sink_.epoch); }
    std::string run_property() const { return concat("weir.run.", sink_.id, '.', sink_.log); }

    Result<std::optional<std::string>> read_version(std::int64_t version) {
        Result<VersionFiles::File> file = versions_.read(version);
        if (file) return std::optional(std::move(file.value().text));
        if (file.error().code == Errc::not_found) return std::optional<std::string>();
        return file.error().code == Errc::corrupt ? unusable("has a " + file.error().detail) : file.error();
    }

    Result<std::vector<Manifest>> read_list(const std::string& uri) {
        auto read = decode_manifest_list(TRY(store_->get(path_of(uri))));
        if (!read) return unusable(concat("has a manifest list that cannot be read, ", uri, ": ", read.error().detail));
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
        forget_empty_manifests();
        return {};
    }

    // Makes fields_, and renames the table's columns that the relation has renamed. True: the metadata has changed.
    bool follow_renames() {
        const auto is_in_table = [this](const std::string& name) { return table_.has_column(name); };
        fields_ = fields_of(sink_, is_in_table);
        Sink renamed = sink_;
        std::vector<NameChoice> choices = name_choices(sink_.relation);
        for (std::size_t c = 0; c < choices.size(); c++)
            renamed.relation.columns[c].name = choices[c].wanted;
        const std::vector<parquet::Field> wanted = fields_of(renamed, is_in_table);
        for (std::size_t c = 0; c < choices.size(); c++)
            choices[c] = {fields_[c].name, wanted[c].name};
        const std::string property = "weir.columns." + sink_.id, note = table_.property(property);
        const FollowedNames followed = follow_names(sink_, choices, table_.column_names(), note, true);
        for (std::size_t c = 0; c < choices.size(); c++)
            fields_[c].name = followed.names[c];
        names_warning_ = old_names_warning(choices, followed.names);
        table_.rename_columns(followed.renames);
        if (followed.note != note) table_.set_property(property, followed.note);
        return followed.note != note;
    }

    Status open_table() {
        for (int attempt = 0; attempt < commit_attempts_max; attempt++) {
            TRY(read_newest_version());
            if (leading_number<std::uint64_t>(table_.property(run_property())) > sink_.run) return superseded();
            position_ = table_.property(position_property());
            const bool has_renamed = follow_renames();
            const Result<bool> is_changed = table_.match_schema(fields_, time_field_of(sink_, fields_));
            if (!is_changed) return unusable(is_changed.error().detail);
            // Hadoop keeps a checksum beside each local file that it writes, and would refuse our next hint.
            if (sink_.connection.kind == connection::Kind::folder)
                TRY(store_->remove(folder_ + ".version-hint.text.crc"));
            if (!is_changed.value() && !has_renamed) return write_hint();
            if (TRY(publish())) return {};
        }
        return table_is_busy();
    }

    // The hint has just been written, so a store that obeys If-None-Match does not take it again.
    Status check_store() {
        if (sink_.connection.kind != connection::Kind::s3) return {};
        const Status again = store_->put(versions_.hint_path(), std::to_string(version_), FileStore::Put::if_absent);
        if (!again && again.error().code == Errc::already_exists) return {};
        if (!again && again.error().code != Errc::unsupported) return again.error();
        store_warning_ = concat("the store ", again ? "ignores" : "refuses",
                                " If-None-Match, so a commit can overwrite another one after a failover, or if another "
                                "program writes to the table. Use another store, or FORMAT PARQUET");
        return {};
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
        is_void_ = true;
        TRY(open_table());
        if (position_ != position) return superseded();
        is_void_ = !std::ranges::equal(fields, fields_, {}, &parquet::Field::id, &parquet::Field::id);
        return is_void_ ? Error{Errc::recovering, "the table's columns were changed"} : Status();
    }

    Status put_files(DataFiles& files, const std::string& name, Change& change) {
        for (DataFile& file : files.take()) {
            const std::string path = concat(sink_.target, "/data/", file.folder, '/', name, ".parquet");
            TRY(store_->put(path, std::move(file.bytes)));
            change.added.emplace_back(store_->uri(path), std::move(file));
        }
        return {};
    }

    // The metadata is not trusted to stay within the table's folder.
    Result<std::string> data_path_of(const std::string& uri) const {
        const std::string path = uri.substr(std::min(uri.size(), store_->uri("").size()));
        if (uri.starts_with(store_->uri(sink_.target) + '/') && check_path(path)) return path;
        return unusable("has a file outside its folder, " + uri, Errc::io);
    }

    Status read_file(const OwnFile& file, const OnPlainRow& on_row) {
        return read_data_file(*store_, {TRY(data_path_of(file.uri)), "", file.size}, sink_.scratch_dir, fields_,
                              on_row);
    }

    OnPlainRow shower(std::int64_t from_ms, const OnContent& on_row) const {
        return [this, from_ms, &on_row](std::span<const parquet::PlainValue> values) -> Status {
            const Relation& relation = sink_.relation;
            const std::size_t own = relation.columns.size(), time = time_field_of(sink_, fields_);
            if (from_ms != INT64_MIN && plain_time_ms(fields_[time], values[time].value_or("")) < from_ms) return {};
            std::string key, content;
            for (std::size_t c = 0; c < values.size(); c++)
                if (const auto& value = values[c]) WireWriter(content += std::to_string(c)).bytes(*value);
            for (const std::size_t c : relation.key)
                key += (key.empty() ? "" : ", ") + key_text(fields_[c], values[c]);
            if (relation.key.empty())
                key = place_of(plain_integer(values[own].value_or("")), plain_integer(values[own + 1].value_or("")));
            return on_row(key, content);
        };
    }

    bool has_delete_files() const {
        return std::ranges::any_of(manifests_, [](const Manifest& one) { return one.content != 0; });
    }
    bool is_own(const Manifest& one, bool is_mixed) const {
        return path_of(one.uri).starts_with(folder_ + (is_mixed ? "mixed-" : "manifest-"));
    }

    Result<std::vector<OwnFile>> files_in(const Manifest& manifest) {
        auto files = decode_own_manifest(TRY(store_->get(path_of(manifest.uri))));
        if (files && std::ssize(files.value()) == manifest.added_files + manifest.existing_files) return files;
        return unusable("has a damaged manifest: " + manifest.uri);
    }

    // Files that were committed during this round wait for the next, or it would never end. A file with a column that
    // the sink no longer has would lose it.
    Result<std::vector<OwnFile>> files_to_merge(bool are_mixed, std::int32_t today) {
        const auto is_known = [this](std::int64_t id) {
            return std::ranges::count(fields_, id, &parquet::Field::id) > 0;
        };
        std::vector<OwnFile> files;
        for (const Manifest& manifest : manifests_) {
            if (!is_own(manifest, are_mixed)) continue;
            for (OwnFile& file : TRY(files_in(manifest))) {
                const bool is_merged = path_of(file.uri).starts_with(folder_ + "merged-");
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
        if (merged_at_ == std::pair(version_, today)) return {};
        if (!TRY(is_current())) TRY(follow_others());
        if (table_.property(merge_property) == "false") return {};
        // Delete files name rows by their file, or by when that was added.
        if (has_delete_files()) return Error{Errc::io, "the table has delete files; compact it with another program"};
        Change change{.removed = TRY(files_to_merge(true, today))};
        change.removes_mixed = !change.removed.empty();
        if (!change.removes_mixed) change.removed = TRY(files_to_merge(false, today));
        if (change.removed.empty()) {
            if (round_sequence_ == table_.next_sequence()) merged_at_ = {version_, today};
            return {};
        }
        Status written = rewrite(change);
        const bool is_open = written && TRY(is_current());
        if (is_open && TRY(add_snapshot(change, position_))) {
            has_merged = true;
            return remove_old_versions();
        }
        // Nothing names these. But after a commit was tried, only S3 knows whether it had an effect.
        for (std::size_t at = 0; !is_open && at < change.added.size(); at++)
            TRY(store_->remove(TRY(data_path_of(change.added[at].first))));
        return written;
    }

    Status rewrite(Change& change) {
        DataFiles files(sink_, fields_);
        const auto put = [&] { return put_files(files, concat("merged-", os::random_u64()), change); };
        for (const OwnFile& file : change.removed) {
            std::int64_t rows = 0;
            TRY(read_file(file, [&](std::span<const parquet::PlainValue> values) {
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
        text_.clear();
        const auto snapshot = static_cast<std::int64_t>(os::random_u64() >> 1);
        const std::int64_t sequence = table_.next_sequence();
        const std::string name = concat(sequence, '-', snapshot, ".avro");  // no other run has it
        for (const bool is_mixed : {false, true}) {
            const auto is_added = [is_mixed](const auto& file) { return file.second.is_mixed == is_mixed; };
            const bool removes = !change.removed.empty() && change.removes_mixed == is_mixed;
            if (!removes && std::ranges::none_of(change.added, is_added)) continue;
            ManifestWriter live(snapshot, sequence, is_mixed ? table_.mixed_spec() : 0), gone = live;
            for (const auto& file : change.added)
                if (is_added(file)) live.add(file.second, file.first, fields_);
            TRY(take_over_manifests(removes ? change.removed : std::vector<OwnFile>(), live, gone));
            TRY(put_manifest(live, (is_mixed ? "mixed-" : "manifest-") + name));
            TRY(put_manifest(gone, "replaced-" + name));
        }
        TRY(store_->put(folder_ + "snap-" + name, encode_manifest_list(manifests_)));
        forget_empty_manifests();
        table_.add_snapshot(snapshot, store_->uri(folder_ + "snap-" + name), summary(change, position),
                            clock_.wall_ms());
        table_.set_property(position_property(), position);
        table_.set_property(run_property(), std::to_string(sink_.run));
        table_.set_property(round_property, std::to_string(round_ms_));
        TRY(expire_snapshots());
        if (!TRY(publish())) return false;
        position_ = std::move(position);
        return true;
    }

    Status put_manifest(ManifestWriter& manifest, const std::string& name) {
        if (manifest.empty()) return {};
        const std::string path = folder_ + name;
        TRY(store_->put(path, manifest.finish(store_->uri(path), table_.manifest_metadata(manifest.listed().spec))));
        manifests_.push_back(manifest.listed());
        return {};
    }

    // Of our manifests with the spec of `live`: those that have a removed file, and the small ones if there are many.
    Status take_over_manifests(const std::vector<OwnFile>& removed, ManifestWriter& live, ManifestWriter& gone) {
        const bool is_mixed = live.listed().spec != 0;
        const auto is_small = [&](const Manifest& one) {
            return one.bytes < small_manifest_bytes && is_own(one, is_mixed);
        };
        const bool has_many =
            static_cast<std::size_t>(std::ranges::count_if(manifests_, is_small)) >= small_manifests_max;
        const auto is_removed = [&removed](const OwnFile& file) {
            return std::ranges::count(removed, file.uri, &OwnFile::uri) > 0;
        };
        for (Manifest& one : manifests_) {
            const bool is_taken = has_many && is_small(one);
            if (!is_taken && (removed.empty() || !is_own(one, is_mixed))) continue;
            const std::vector<OwnFile> files = TRY(files_in(one));
            if (!is_taken && std::ranges::none_of(files, is_removed)) continue;
            for (const OwnFile& file : files)
                is_removed(file) ? gone.remove(file) : live.keep(file);
            one.added_files = one.existing_files = 0;
        }
        forget_empty_manifests(live.listed().snapshot);
        return {};
    }

    // A manifest that only names deleted files matters only to the snapshot that deleted them.
    void forget_empty_manifests(std::int64_t but_of_snapshot = -1) {
        std::erase_if(manifests_, [but_of_snapshot](const Manifest& one) {
            return one.added_files + one.existing_files == 0 && one.snapshot != but_of_snapshot;
        });
    }

    Json summary(const Change& change, const std::string& position) const {
        std::int64_t files = 0, rows = 0, added_rows = 0;
        for (const Manifest& one : manifests_) {
            if (one.content != 0) continue;
            files += one.added_files + one.existing_files;
            rows += one.added_rows + one.existing_rows;
        }
        for (const auto& [uri, file] : change.added)
            added_rows += file.rows;
        Json all{{"operation", change.removed.empty() ? "append" : "replace"},
                 {"added-data-files", std::to_string(change.added.size())},
                 {"added-records", std::to_string(added_rows)},
                 {"total-data-files", std::to_string(files)},
                 {"total-records", std::to_string(rows)},
                 {position_member, position}};
        if (change.removed.empty()) return all;
        all["deleted-data-files"] = std::to_string(change.removed.size());
        all["deleted-records"] = std::to_string(added_rows);
        return all;
    }

    // A merge's snapshot has expired. A tag may still have its old files, and so may the table after a rollback.
    Status remove_replaced_files(const std::string& manifest_uri) {
        const Result<std::string> bytes = store_->get(path_of(manifest_uri));
        if (!bytes && bytes.error().code != Errc::not_found) return bytes.error();
        const auto replaced = decode_own_manifest(bytes ? bytes.value() : "");
        if (!replaced || !table_.has_only_main()) return {};
        std::set<std::string> unused;
        for (const OwnFile& file : replaced.value())
            unused.insert(file.uri);
        for (const Manifest& manifest : manifests_) {
            const std::string entries = TRY(store_->get(path_of(manifest.uri)));
            const auto own = decode_own_manifest(entries), live = own ? own : decode_live_files(entries);
            if (!live) return {};
            for (const OwnFile& file : live.value())
                unused.erase(file.uri);
        }
        for (const std::string& uri : unused)
            if (const auto path = data_path_of(uri)) TRY(store_->remove(path.value()));
        return {};
    }

    // Notes the metadata files that only the expired snapshots had.
    Status expire_snapshots() {
        const TableMetadata::Expired expired = table_.expire_snapshots(clock_.wall_ms());
        snapshots_warning_ = table_.snapshot_count() <= many_snapshots
                                 ? ""
                                 : "the table has over 1,000 snapshots, which each commit writes again. Check its "
                                   "properties gc.enabled and history.expire.*, or raise EVERY";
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
        if (!TRY(create_version(text))) return false;
        text_ = std::move(text);
        version_++;
        TRY(write_hint());
        return true;
    }

    // Returns false if somebody else has created it.
    Result<bool> create_version(const std::string& text) {
        const std::string path = versions_.path(version_ + 1);
        const Status created = store_->put(path, text, FileStore::Put::if_absent);
        if (created) return true;
        // The response to an earlier attempt may have been lost.
        if (created.error().code == Errc::already_exists) return TRY(read_version(version_ + 1)) == text;
        if (created.error().code != Errc::unsupported) return created.error();
        if (TRY(read_version(version_ + 1))) return false;
        TRY(store_->put(path, text));  // check_store() warns of this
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
                const std::string files = table_.allows_gc() ? next.property(expired_files_property) : "";
                for (const Json& uri : Json::parse(files.empty() ? "[]" : files)) {
                    if (path_of(uri).starts_with(folder_ + "replaced-")) TRY(remove_replaced_files(uri));
                    TRY(store_->remove(path_of(uri)));
                }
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
    bool is_void_ = false;                             // follow_others() has failed, so this run must end
    std::int64_t round_sequence_ = 0;                  // the first of this round of merges; 0: there is none
    std::int64_t round_ms_ = 0;                        // when the last one ended
    std::pair<std::int64_t, std::int32_t> merged_at_;  // a version and a day with nothing to merge
    std::string store_warning_, snapshots_warning_, merge_warning_, names_warning_;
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
    if (!table["metadata"].is_object()) return make_error(Errc::corrupt, "damaged file ", file.path);
    if (connection.kind == connection::Kind::s3) table["config"] = s3_reader_settings(connection);
    return json_text(table);
}

}  // namespace weir::target
