#include "adapters/files/iceberg_table.h"

#include "adapters/column_names.h"
#include "adapters/files/avro_file.h"
#include "adapters/files/data_file.h"
#include "adapters/files/field_values.h"
#include "adapters/record_lines.h"
#include "adapters/sinks/sinks.h"
#include "base/encodings.h"
#include "base/limits.h"
#include "base/number_text.h"
#include "base/text.h"
#include "base/wire.h"
#include "record/inflate.h"
#include "record/subtypes.h"
#include "record/time.h"

#include <algorithm>
#include <array>
#include <bit>
#include <set>
#include <utility>

namespace weir::adapters {
namespace {

constexpr std::int64_t metadata_kept_ms = 86'400'000, replaced_rows_kept_ms = 3'600'000;
constexpr std::size_t metadata_bytes_max = 64 * limits::mib;
constexpr std::int64_t commit_us_max = 60'000'000;
constexpr std::int64_t deleting_us_max = 1'000'000;  // then new rows get their turn
constexpr std::size_t many_snapshots = 1'000;        // then the sink warns
constexpr std::size_t catalog_snapshots_max = 500;   // they fit into the 1 MB of metadata that BigQuery's catalog takes
constexpr std::int64_t failed_expiry_pause_ms = 600'000;

constexpr const char* expired_files_property = "weir.expired-files";  // no longer needed from this version on
constexpr const char* expired_time_property = "weir.expired-at-ms";   // of the newest snapshot that had them
constexpr const char* cleaned_property = "weir.cleaned-version";      // the expired files up to this one are removed
constexpr const char* position_member = "weir.position";              // of a snapshot's summary
constexpr const char* ranges_member = "weir.ranges";  // of a manifest list's metadata; a summary's has that file's URI
constexpr std::array manifest_prefixes{"manifest-", "mixed-", "replaced-"};  // by ManifestKind, without a catalog

static_assert(manifest_prefixes.size() == manifests_of_snapshot_max);

// Returns a row's partition and offset as text. The rows of other programs have neither.
std::string place_text(const parquet::PlainValue& partition, const parquet::PlainValue& offset) {
    return partition && offset ? place_of(plain_integer(*partition), plain_integer(*offset)) : "NULL";
}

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

TargetType named_meaning_of(const parquet::Field& field) {
    TargetType type = meaning_of(field);
    type.name = iceberg_type(field);
    return type;
}

std::string key_text(const parquet::Field& field, const parquet::PlainValue& value) {
    if (!value) return "NULL";
    if (field.type == parquet::Type::uuid) return record::uuid_of_text(to_hex(*value)).value_or("");
    if (parquet::physical_of(field.type) >= parquet::Physical::bytes) return in_sql_quotes(*value, '\'');
    if (field.type == parquet::Type::timestamp_us) return record::format_rfc3339(plain_time_ms(field, *value));
    if (field.type != parquet::Type::real) return std::to_string(plain_integer(*value));
    std::string text;
    append_real(text, std::bit_cast<double>(plain_integer(*value)));
    return text;
}

}  // namespace

IcebergTable::IcebergTable(const Sink& sink)
    : sink_(sink),
      catalog_(sink.connection.kind == connection::Kind::iceberg ? std::make_unique<CatalogTable>(sink) : nullptr),
      store_(catalog_ ? nullptr : file_store(sink.connection, sink.on_retry)),
      folder_(sink.target + "/metadata/"),
      data_folder_(sink.target + "/data/"),
      table_(TableMetadata::of_new_table(place())) {}

std::string IcebergTable::place() const {
    return catalog_ ? sink_.target : store_->uri(sink_.target);
}

std::string IcebergTable::path_of(const std::string& uri) const {
    return (catalog_ ? catalog_->path_of(uri) : std::nullopt).value_or(folder_ + name_of(uri));
}

Error IcebergTable::unusable(const std::string& why, Errc code) const {
    return make_error(code, "the Iceberg table ", place(), ' ', why);
}

Status IcebergTable::commit_or_remove(std::vector<std::string> data_paths, const std::function<Status()>& work) {
    if (!catalog_) return guarded(work);
    new_paths_ = std::move(data_paths);
    const std::int64_t before = catalog_->possible_commits();
    Status done = guarded(work);
    const std::vector<std::string> paths = std::exchange(new_paths_, {});
    if (done || catalog_->possible_commits() != before) return done;
    for (const std::string& path : paths)
        if (!store().remove(path)) break;  // the commit's own error says more
    return done;
}

Error IcebergTable::busy() const {
    return unusable("is changed by others so often that the sink cannot commit", Errc::conflict);
}

std::string IcebergTable::warning(const std::string& own) const {
    std::vector<std::string> all{store_warning_,   snapshots_warning_, expired_files_.warning(), own, names_warning_,
                                 dropped_warning_, types_warning_};
    std::erase(all, "");
    return join_with(all, "; ");
}

std::string IcebergTable::position_property() const {
    return concat(position_member, '.', sink_.epoch);
}

std::string IcebergTable::run_property() const {
    return concat("weir.run.", sink_.id, '.', sink_.log);
}

std::string IcebergTable::ranges_path(const std::string& list_uri) const {
    const std::string name = list_uri.substr(list_uri.rfind('/') + 1);
    return concat(folder_, "ranges-of-", name.substr(0, name.rfind('.')), ".txt");
}

Result<std::optional<std::string>> IcebergTable::read_version(std::int64_t version) {
    Result<VersionFiles::File> file = VersionFiles(store(), folder_).read(version);
    if (file) return std::optional(std::move(file.value().text));
    if (file.error().code == Errc::not_found) return std::optional<std::string>();
    return file.error().code == Errc::corrupt ? unusable("has a " + file.error().detail) : file.error();
}

Result<std::vector<Manifest>> IcebergTable::read_list(const std::string& uri) {
    auto read = decode_manifest_list(TRY(store().get(path_of(uri))));
    if (!read) return unusable(concat("has a manifest list that cannot be read, ", uri, ": ", read.error().detail));
    return read;
}

Result<std::optional<std::string>> IcebergTable::read_from_folder() {
    const VersionFiles::Range listed = TRY(VersionFiles(store(), folder_).list());
    version_ = listed.newest;
    oldest_ = listed.oldest;
    if (version_ == 0) {
        TRY(store().list(folder_ + '0', [this](const StoredFile& file) -> Status {
            if (!file.path.ends_with(".metadata.json")) return {};
            return unusable(
                "belongs to a catalog, which would not see the sink's commits. Write through a connection to that "
                "catalog, or use another target");
        }));
        return std::optional<std::string>();
    }
    std::optional<std::string> text = TRY(read_version(version_));
    if (!text) return busy();
    return text;
}

Result<std::optional<std::string>> IcebergTable::read_from_catalog() {
    std::optional<std::string> text = TRY(catalog_->load());
    if (!text) return text;
    version_++;
    const TableMetadata loaded(*text);
    const auto folder_of = [&](const std::string& part) -> Result<std::string> {
        std::string uri = loaded.property(concat("write.", part, ".path"));
        const bool is_set = !uri.empty();
        if (!is_set) uri = loaded.location();
        uri.erase(uri.find_last_not_of('/') + 1);
        if (const auto path = catalog_->path_of(is_set ? uri : concat(uri, '/', part))) return *path + '/';
        return unusable(concat("has its ", part, " in ", uri, ", which is not in ", uri_of("")));
    };
    folder_ = TRY(folder_of("metadata"));
    data_folder_ = TRY(folder_of("data"));
    return text;
}

Status IcebergTable::read_newest_version() {
    checked_us_ = clock_.elapsed_us();
    std::optional<std::string> text = TRY(catalog_ ? read_from_catalog() : read_from_folder());
    manifests_.clear();
    if (!text) {
        table_ = TableMetadata::of_new_table(place());
        oldest_ = 1;
        position_.clear();
        return {};
    }
    text_ = std::move(*text);
    table_ = TableMetadata(text_);
    if (const Status usable = table_.check(catalog_ ? table_.location() : place()); !usable)
        return unusable(usable.error().detail);
    if (const std::string list = table_.current_list(); !list.empty()) manifests_ = TRY(read_list(list));
    forget_empty_manifests();
    if (leading_number<std::uint64_t>(table_.property(run_property())) > sink_.run) return superseded();
    position_ = table_.property(position_property());
    return {};
}

Result<bool> IcebergTable::follow_renames() {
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
    std::vector<std::string> added, dropped;
    for (std::size_t c = choices.size(); c < fields_.size(); c++)
        added.push_back(fields_[c].name);
    known_.emplace(sink_, choices, added);
    if (version_ == 0) known_->forget();
    const TableColumns present = table_.columns();
    const std::vector<FoundColumn> found = known_->find_by_number(present);
    const FollowedNames followed = follow_names(sink_, choices, present.names(), note, true, found);
    for (std::size_t c = 0; c < fields_.size(); c++) {
        parquet::Field& field = fields_[c];
        field.name = c < choices.size() ? followed.names[c] : found[c].name.empty() ? field.name : found[c].name;
        if (!found[c].is_removed) continue;
        const bool places_rows =
            c >= choices.size() || c == sink_.relation.time_column || std::ranges::count(sink_.relation.key, c) > 0;
        if (places_rows || (sink_.is_lossless && c + record_column_names.size() >= choices.size()))
            return unusable(concat("no longer has the column ", field.name,
                                   places_rows ? ", which places the sink's rows" : ", which LOSSLESS needs",
                                   ". Add it again with the type ", iceberg_type(field), ", then use RESUME SINK ",
                                   sink_.name));
        field.id = left_out_id;
        dropped.push_back(field.name);
    }
    dropped_warning_ = dropped.empty() ? ""
                                       : concat("the table has no column for ", join_with(dropped, ", "),
                                                ", so these values are left out. To write them, add the columns again");
    names_warning_ = old_names_warning(choices, followed.names);
    table_.rename_columns(followed.renames);
    if (followed.note != note) table_.set_property(property, followed.note);
    return followed.note != note;
}

void IcebergTable::remember_columns() {
    std::vector<std::string> names;
    names.reserve(fields_.size());
    for (const parquet::Field& field : fields_)
        names.push_back(field.name);
    if (known_) known_->remember(table_.columns(), names);
}

Result<bool> IcebergTable::match_schema() {
    Result<bool> is_changed = table_.match_schema(sink_, fields_);
    if (!is_changed) return unusable(is_changed.error().detail);
    types_warning_.clear();
    for (std::size_t c = 0; c < sink_.relation.columns.size(); c++) {
        if (fields_[c].id == left_out_id) continue;
        const Result<std::string> doubt =
            check_pair(sink_, sink_.relation.columns[c], fields_[c].name, named_meaning_of(fields_[c]));
        if (!doubt) return unusable(doubt.error().detail);
        if (types_warning_.empty()) types_warning_ = doubt.value();
    }
    return is_changed;
}

bool IcebergTable::is_rolled_back() const {
    return table_.has_undone(position_member, position_);
}

bool IcebergTable::is_own(const Manifest& manifest, ManifestKind kind) {
    const std::string name = name_of(manifest.uri);
    return name.starts_with(manifest_prefixes.at(static_cast<std::size_t>(kind))) ||
           name == manifest_name_in_catalog(manifest.snapshot, static_cast<int>(kind));
}

Result<std::string> IcebergTable::read_ranges() {
    const std::string uri = table_.newest_summary(ranges_member);
    if (uri.empty()) return std::string();
    Result<std::string> bytes = store().get(path_of(uri));
    if (!bytes && bytes.error().code == Errc::not_found) return std::string();
    if (!bytes || uri != table_.current_list()) return bytes;  // of ranges_path()
    AvroFile list = TRY(AvroFile::open(bytes.value()));
    return std::string(list.metadata[ranges_member]);
}

// The hint has just been written, so a store that obeys If-None-Match does not take it again.
Status IcebergTable::check_store() {
    if (sink_.connection.kind != connection::Kind::s3) return {};
    const Status again =
        store().put(VersionFiles(store(), folder_).hint_path(), std::to_string(version_), FileStore::Put::if_absent);
    if (!again && again.error().code == Errc::already_exists) return {};
    if (!again && again.error().code != Errc::unsupported) return again.error();
    store_warning_ = concat("the store ", again ? "ignores" : "refuses",
                            " If-None-Match, so a commit can overwrite another one after a failover, or if another "
                            "program writes to the table. Use another store",
                            is_keyed() ? "" : ", or FORMAT PARQUET");
    return {};
}

// The text is compared too: on a local disk, Hadoop's commit can replace one that came just before it.
Result<bool> IcebergTable::is_current() {
    checked_us_ = clock_.elapsed_us();
    if (catalog_) return !text_.empty() && TRY(catalog_->load()) == text_;
    if (text_.empty() || TRY(read_version(version_)) != text_) return false;
    return !TRY(read_version(version_ + 1));
}

// The metadata is not trusted to stay within the table's folder.
Result<std::string> IcebergTable::data_path_of(const std::string& uri) const {
    if (const auto in_store = catalog_ ? catalog_->path_of(uri) : std::nullopt) return *in_store;
    const std::string plain = plain_uri(uri), path = plain.substr(std::min(plain.size(), uri_of("").size()));
    if (!catalog_ && plain.starts_with(place() + '/') && check_path(path)) return path;
    return unusable("has a file outside its folder, " + uri, Errc::io);
}

Status IcebergTable::read_file(const OwnFile& file, const OnPlainRow& on_row) {
    return read_data_file(store(), {TRY(data_path_of(file.uri)), "", file.size}, sink_.scratch_dir, fields_, on_row);
}

OnPlainRow IcebergTable::shower(std::int64_t from_ms, const OnContent& on_row) const {
    return [this, from_ms, &on_row](std::span<const parquet::PlainValue> values) -> Status {
        const Relation& relation = sink_.relation;
        const std::size_t own = relation.columns.size(), time = time_field_of(sink_, fields_);
        if (from_ms != INT64_MIN && plain_time_ms(fields_[time], values[time].value_or("")) < from_ms) return {};
        std::string key, content;
        for (std::size_t c = 0; c < values.size(); c++)
            if (const auto& value = values[c]) WireWriter(content += std::to_string(c)).bytes(*value);
        for (const std::size_t c : relation.key)
            key += (key.empty() ? "" : ", ") + key_text(fields_[c], values[c]);
        if (relation.kind == Relation::Kind::events) key = place_text(values[own], values[own + 1]);
        return on_row(key, content);
    };
}

bool IcebergTable::has_delete_files() const {
    return std::ranges::any_of(manifests_, [](const Manifest& one) { return one.content != 0; });
}

Result<std::vector<OwnFile>> IcebergTable::files_in(const Manifest& manifest) {
    auto files = decode_own_manifest(TRY(store().get(path_of(manifest.uri))));
    if (files && std::ssize(files.value()) == manifest.added_files + manifest.existing_files) return files;
    return unusable("has a damaged manifest: " + manifest.uri);
}

Status IcebergTable::put_manifest(ManifestWriter& manifest, ManifestKind kind) {
    if (manifest.empty()) return {};
    const Manifest& listed = manifest.listed();
    const std::string path = folder_ + (catalog_ ? manifest_name_in_catalog(listed.snapshot, static_cast<int>(kind))
                                                 : concat(manifest_prefixes.at(static_cast<std::size_t>(kind)),
                                                          listed.sequence, '-', listed.snapshot, ".avro"));
    TRY(store().put(path, manifest.finish(uri_of(path), table_.manifest_metadata(listed.spec))));
    if (catalog_) new_paths_.push_back(path);
    manifests_.push_back(manifest.listed());
    return {};
}

void IcebergTable::forget_empty_manifests(std::int64_t but_of_snapshot) {
    std::erase_if(manifests_, [but_of_snapshot](const Manifest& one) {
        return one.added_files + one.existing_files == 0 && one.snapshot != but_of_snapshot;
    });
}

// This is a commit of its own, so rows also reach a catalog that allows no expiry.
void IcebergTable::expire_in_catalog() {
    const std::size_t count = table_.snapshot_count();
    if (count > catalog_snapshots_max && (text_.empty() || clock_.wall_ms() < next_expiry_ms_)) return;
    snapshots_warning_ = count <= many_snapshots ? ""
                                                 : "the table has over 1,000 snapshots, which each commit reads. Let "
                                                   "the catalog expire them, or raise EVERY";
    if (count <= catalog_snapshots_max) return;
    const TableMetadata::Expired expired = table_.expire_snapshots(clock_.wall_ms(), position_member);
    if (expired.gone.empty()) return;
    ExpiredFiles::add_note(table_, expired);
    if (const Result<bool> published = publish(); !published) {
        snapshots_warning_ = "old snapshots were not expired, so let the catalog do that: " + published.error().detail;
        next_expiry_ms_ = clock_.wall_ms() + failed_expiry_pause_ms;
    }
}

// Notes the metadata files that only the expired snapshots had.
Status IcebergTable::expire_snapshots() {
    const TableMetadata::Expired expired = table_.expire_snapshots(clock_.wall_ms());
    snapshots_warning_ = table_.snapshot_count() <= many_snapshots
                             ? ""
                             : "the table has over 1,000 snapshots, which each commit writes again. Check its "
                               "properties gc.enabled and history.expire.*, or raise EVERY";
    if (expired.gone.empty()) return {};
    std::set<std::string> unused(expired.gone.begin(), expired.gone.end());
    for (const std::string& list : expired.gone) {
        if (is_keyed()) unused.insert(uri_of(ranges_path(list)));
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
    if (is_keyed()) table_.set_property(expired_time_property, std::to_string(expired.newest_ms));
    return {};
}

// The catalog chooses the place of a new table, and the ids of its fields.
Result<bool> IcebergTable::publish_in_catalog() {
    if (version_ == 0) {
        TRY(catalog_->create(table_));
        return false;
    }
    CatalogTable::Outcome outcome = TRY(catalog_->commit(table_));
    if (!outcome.is_committed) return false;
    version_++;
    if (outcome.metadata.empty()) return true;
    TableMetadata committed(outcome.metadata);
    if (committed.current_list() != table_.current_list()) return true;  // manifests_ is outdated, and is read again
    if (committed.property(position_property()) != table_.property(position_property()))
        return unusable("is in a catalog that does not keep table properties, so a restart would repeat its rows");
    table_ = std::move(committed);
    text_ = std::move(outcome.metadata);
    return true;
}

Result<bool> IcebergTable::publish() {
    text_.clear();
    if (catalog_) return publish_in_catalog();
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
Result<bool> IcebergTable::create_version(const std::string& text) {
    const std::string path = VersionFiles(store(), folder_).path(version_ + 1);
    const Status created = store().put(path, text, FileStore::Put::if_absent);
    if (created) return true;
    // The response to an earlier attempt may have been lost.
    if (created.error().code == Errc::already_exists) return TRY(read_version(version_ + 1)) == text;
    if (created.error().code != Errc::unsupported) return created.error();
    if (TRY(read_version(version_ + 1))) return false;
    TRY(store().put(path, text));  // check_store() warns of this
    return true;
}

Status IcebergTable::write_hint() {
    if (catalog_) return {};
    return store().put(VersionFiles(store(), folder_).hint_path(), std::to_string(version_));
}

// Hadoop keeps a checksum beside each local file that it writes, and would refuse our next hint.
Status IcebergTable::remove_hint_checksum() {
    if (sink_.connection.kind != connection::Kind::folder) return {};
    return store().remove(folder_ + ".version-hint.text.crc");
}

void IcebergTable::shut_out_older_runs() {
    table_.set_property(run_property(), std::to_string(sink_.run));
}

Result<bool> IcebergTable::commit_snapshot(std::int64_t snapshot, Json summary, std::string position,
                                           std::optional<std::string> ranges) {
    text_.clear();
    const std::string list = catalog_ ? folder_ + list_name_in_catalog(snapshot)
                                      : concat(folder_, "snap-", table_.next_sequence(), '-', snapshot, ".avro");
    std::map<std::string, std::string> of_list;
    if (ranges) {
        of_list[ranges_member] = std::move(*ranges);
        summary[ranges_member] = uri_of(list);
    }
    TRY(store().put(list, encode_manifest_list(manifests_, std::move(of_list))));
    if (catalog_) new_paths_.push_back(list);
    forget_empty_manifests();
    std::int64_t files = 0, rows = 0;
    for (const Manifest& one : manifests_) {
        if (one.content != 0) continue;
        files += one.added_files + one.existing_files;
        rows += one.added_rows + one.existing_rows;
    }
    summary["total-data-files"] = std::to_string(files);
    summary["total-records"] = std::to_string(rows);
    summary[position_member] = position;
    table_.add_snapshot(snapshot, uri_of(list), std::move(summary), clock_.wall_ms());
    table_.set_property(position_property(), position);
    if (cleaned_ > 0) table_.set_property(cleaned_property, std::to_string(cleaned_));
    shut_out_older_runs();
    if (catalog_)
        expired_files_.update_notes(table_, clock_.wall_ms());
    else
        TRY(expire_snapshots());
    if (!TRY(publish())) return false;
    position_ = std::move(position);
    if (catalog_) expire_in_catalog();
    return true;
}

// Without partitions, the rows make one file and keep their order.
Status IcebergTable::describe(std::span<const Row> rows, MeaningCheck& check, const OnContent& on_row) {
    const std::vector<Column>& columns = sink_.relation.columns;
    std::vector<TargetType> meanings;
    for (std::size_t c = 0; c < columns.size(); c++) {
        meanings.push_back(named_meaning_of(fields_[c]));
        if (fields_[c].id == left_out_id) check.note_uncompared(columns[c], "the table lacks it");
    }
    bool agrees = true;
    const OnContent on_content = [&](std::string_view key, std::string_view content) {
        return agrees ? on_row(key, content) : on_row(key, concat(content, wrong_meaning_mark));
    };
    const OnPlainRow show = shower(INT64_MIN, on_content);
    auto row = rows.begin();
    const auto check_and_show = [&](std::span<const parquet::PlainValue> values) {
        agrees = true;
        for (std::size_t c = 0; c < columns.size(); c++) {
            if (fields_[c].id == left_out_id) continue;
            // The value did not fit its column, so the lossless sink wrote NULL.
            if (sink_.is_lossless && !values[c] && row->values[c].type != store::ValueType::null) continue;
            const auto read = values[c] ? std::optional(read_value(fields_[c], *values[c])) : std::nullopt;
            agrees = check.agrees(columns[c], row->values[c], meanings[c], read) && agrees;
        }
        ++row;
        return show(values);
    };
    DataFiles files(sink_, fields_, PartitionSpec());
    TRY(files.add(rows));
    for (const DataFile& file : files.take())
        TRY(read_data_file(file.bytes, fields_, check_and_show));
    return {};
}

Status IcebergTable::scan(std::int64_t from_ms, const OnContent& on_row) {
    if (has_delete_files()) return unusable("has delete files, which are not read. Compact it first", Errc::io);
    for (const Manifest& manifest : manifests_) {
        for (const OwnFile& file : TRY(decode_live_files(TRY(store().get(path_of(manifest.uri))))))
            TRY(read_file(file, shower(from_ms, on_row)));
    }
    return {};
}

// A row that a delete file has removed still counts, because somebody has deleted it on purpose.
Status IcebergTable::scan_places(const OnContent& on_row) {
    const std::size_t own = sink_.relation.columns.size();
    const auto show = [&on_row](std::span<const parquet::PlainValue> values) {
        return on_row(place_text(values[0], values[1]), "");
    };
    for (const Manifest& manifest : manifests_) {
        if (manifest.content != 0) continue;
        for (const OwnFile& file : TRY(decode_live_files(TRY(store().get(path_of(manifest.uri)))))) {
            const StoredFile stored{TRY(data_path_of(file.uri)), "", file.size};
            TRY(read_data_file(store(), stored, sink_.scratch_dir, {fields_.at(own), fields_.at(own + 1)}, show));
        }
    }
    return {};
}

// The snapshot that replaced these files has expired. A tag may still have them, and so may the table after a rollback.
// Changing rows replace files all the time, so there a tag keeps only its own.
Status IcebergTable::remove_replaced_files(const std::string& manifest_uri) {
    const Result<std::string> bytes = store().get(path_of(manifest_uri));
    if (!bytes && bytes.error().code != Errc::not_found) return bytes.error();
    const auto replaced = decode_own_manifest(bytes ? bytes.value() : "");
    const std::optional<std::vector<std::string>> tagged = table_.tagged_lists();
    if (!replaced || !tagged || (!tagged->empty() && !is_keyed())) return {};
    std::set<std::string> unused;
    for (const OwnFile& file : replaced.value())
        unused.insert(file.uri);
    std::vector<Manifest> needed = manifests_;
    for (const std::string& list : *tagged)
        for (const Manifest& manifest : TRY(read_list(list)))
            if (manifest.added_files + manifest.existing_files > 0) needed.push_back(manifest);
    for (const Manifest& manifest : needed) {
        const std::string entries = TRY(store().get(path_of(manifest.uri)));
        const auto own = decode_own_manifest(entries), live = own ? own : decode_live_files(entries);
        if (!live) return {};
        for (const OwnFile& file : live.value())
            unused.erase(file.uri);
    }
    for (const std::string& uri : unused)
        if (const auto path = data_path_of(uri)) TRY(store().remove(path.value()));
    return {};
}

// Removes the files that were no longer needed from that version on.
Status IcebergTable::remove_expired_files(const TableMetadata& of_version) {
    const std::string files = table_.allows_gc() ? of_version.property(expired_files_property) : "";
    for (const Json& uri : Json::parse(files.empty() ? "[]" : files)) {
        if (path_of(uri).starts_with(folder_ + "replaced-")) TRY(remove_replaced_files(uri));
        TRY(store().remove(path_of(uri)));
    }
    return {};
}

// Metadata with uncommitted changes may have a note that the catalog has not confirmed, so it must be read again first.
bool IcebergTable::may_have_files_to_delete() {
    return catalog_ && (text_.empty() || expired_files_.is_due(table_, clock_.wall_ms()));
}

void IcebergTable::delete_files_in_catalog() {
    const std::int64_t until_us = clock_.monotonic_us() + deleting_us_max;
    for (std::int64_t now_ms = clock_.wall_ms();
         catalog_ && !text_.empty() && expired_files_.is_due(table_, now_ms) && clock_.monotonic_us() < until_us;
         now_ms = clock_.wall_ms())
        expired_files_.delete_next(*catalog_, table_, {folder_, data_folder_}, now_ms);
}

// Each call of these two takes several versions, to catch up.
Status IcebergTable::remove_replaced_rows() {
    if (catalog_) return {};
    cleaned_ = std::max({cleaned_, oldest_ - 1, leading_number<std::int64_t>(table_.property(cleaned_property))});
    for (int left = 4; left > 0 && cleaned_ < version_ && clock_.wall_ms() >= next_cleaning_ms_; left--) {
        if (const std::optional<std::string> text = TRY(read_version(cleaned_ + 1))) {
            const TableMetadata next(*text);
            next_cleaning_ms_ =
                leading_number<std::int64_t>(next.property(expired_time_property)) + replaced_rows_kept_ms;
            if (clock_.wall_ms() < next_cleaning_ms_) break;
            TRY(remove_expired_files(next));
        }
        cleaned_++;
    }
    return {};
}

Status IcebergTable::remove_old_versions() {
    if (catalog_) return {};
    for (int left = 4; left > 0 && oldest_ < version_ && clock_.wall_ms() >= next_removal_ms_; left--) {
        if (const std::optional<std::string> text = TRY(read_version(oldest_ + 1))) {  // others remove them too
            const TableMetadata next(*text);
            next_removal_ms_ = next.updated_ms() + metadata_kept_ms;
            if (clock_.wall_ms() < next_removal_ms_) break;
            if (oldest_ >= cleaned_) TRY(remove_expired_files(next));
        }
        for (const bool is_gzip : {false, true})
            TRY(store().remove(VersionFiles(store(), folder_).path(oldest_, is_gzip)));
        oldest_++;
    }
    return {};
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

}  // namespace weir::adapters
