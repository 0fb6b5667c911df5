// An Iceberg table (format version 2) without a catalog: append only, partitioned by day.
//
//   TARGET/data/day=2026-01-31/*.parquet
//   TARGET/metadata/vN.metadata.json     a commit is the creation of the next one, if it is absent
//   TARGET/metadata/version-hint.text    N; readers trust it, so every start repairs it
//
// The position is part of the commit, so each row is in the table once. Old metadata files are removed oldest first,
// and only after a day: a run that wakes up late finds either the next name taken, or its own version gone.
#include "base/encodings.h"
#include "base/number_text.h"
#include "base/wire.h"
#include "os/clock.h"
#include "target/file_store.h"
#include "target/files/data_file.h"
#include "target/files/manifests.h"
#include "target/sinks/sinks.h"

#include <nlohmann/json.hpp>

#include <algorithm>
#include <utility>

namespace weir::target {
namespace {

constexpr std::size_t snapshots_kept = 50;
constexpr std::size_t small_manifests_max = 16;  // then they are merged
constexpr std::int64_t small_manifest_bytes = 2 << 20;
constexpr std::int64_t metadata_kept_ms = 86'400'000;
constexpr std::int64_t commit_us_max = 60'000'000;

// Properties of the table, and members of a snapshot's summary.
constexpr const char* expired_files_property = "weir.expired-files";  // no longer needed from this version on
constexpr const char* merged_manifests_member = "weir.merged-manifests";
constexpr const char* position_member = "weir.position";

const char* iceberg_type(parquet::Type type) {
    using enum parquet::Type;
    return type == boolean        ? "boolean"
           : type == int32        ? "int"
           : type == int64        ? "long"
           : type == real         ? "double"
           : type == timestamp_us ? "timestamptz"
           : type == blob         ? "binary"
                                  : "string";
}

std::string random_uuid() {
    std::string bytes;
    WireWriter(bytes).u64(os::random_u64());
    WireWriter(bytes).u64(os::random_u64());
    std::string uuid = to_hex(bytes);
    uuid[12] = '4';
    uuid[16] = '8';
    for (const std::size_t at : {20U, 16U, 12U, 8U})
        uuid.insert(at, "-");
    return uuid;
}

class IcebergTarget final : public Target {
  public:
    explicit IcebergTarget(const Sink& sink)
        : sink_(sink),
          store_(file_store(sink.connection)),
          folder_(sink.target + "/metadata/"),
          fields_(fields_of(sink.relation, sink.format)) {}

    Result<std::optional<Position>> begin() override {
        TRY(guarded([this] { return open_table(); }));
        files_ = std::make_unique<DataFiles>(sink_, fields_);
        return stored_position(position_);
    }

    Status write(const Batch& batch) override { return files_->add(batch.rows); }
    bool is_full() const override { return files_->is_full(); }
    Status commit(const std::string& id, const Position& after) override {
        return guarded([&] { return append(id, after); });
    }

  private:
    using Json = nlohmann::json;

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
    std::string version_path(std::int64_t version) const {
        return folder_ + 'v' + std::to_string(version) + ".metadata.json";
    }
    std::string path_of(const std::string& uri) const { return folder_ + uri.substr(uri.rfind('/') + 1); }
    std::string position_property() const { return std::string(position_member) + '.' + sink_.epoch; }

    Status open_table() {
        TRY(store_->list(folder_ + 'v', [this](const StoredFile& file) {
            const std::int64_t version =
                leading_number<std::int64_t>(std::string_view(file.path).substr(folder_.size() + 1));
            if (file.path != version_path(version)) return Status();
            version_ = std::max(version_, version);
            oldest_ = std::min(oldest_, version);
            return Status();
        }));
        if (version_ == 0) {
            create_table();
            oldest_ = 1;
        } else {
            table_ = Json::parse(TRY(store_->get(version_path(version_))));
            TRY(read_manifests());
        }
        position_ = table_.at("properties").value(position_property(), "");
        const bool is_changed = TRY(match_schema());
        return is_changed ? publish() : write_hint();
    }

    void create_table() {
        table_ =
            Json::parse(R"({"format-version": 2, "last-sequence-number": 0, "last-updated-ms": 0, "last-column-id": 0,
            "current-schema-id": -1, "schemas": [], "default-spec-id": 0, "last-partition-id": 1000,
            "default-sort-order-id": 0, "sort-orders": [{"order-id": 0, "fields": []}], "properties": {},
            "current-snapshot-id": -1, "snapshots": [], "snapshot-log": [], "refs": {}})");
        table_["table-uuid"] = random_uuid();
        table_["location"] = store_->uri(sink_.target);
    }

    Status read_manifests() {
        if (table_.at("location") != store_->uri(sink_.target)) return unusable("was moved here from another place");
        const Json& snapshots = table_.at("snapshots");
        if (snapshots.empty()) return {};
        auto read = decode_manifest_list(TRY(store_->get(path_of(snapshots.back().at("manifest-list")))));
        if (!read || snapshots.back().at("snapshot-id") != table_.at("current-snapshot-id"))
            return unusable("was changed by another program; only sinks may write to it");
        manifests_ = std::move(read).value();
        return {};
    }

    // Gives the fields their ids, by name. True: the table got a new schema.
    Result<bool> match_schema() {
        Json columns = table_.at("schemas").empty() ? Json::array() : table_.at("schemas").back().at("fields");
        const std::size_t known = columns.size();
        for (parquet::Field& field : fields_) {
            const auto at = std::find_if(columns.begin(), columns.end(),
                                         [&](const Json& one) { return one.at("name") == field.name; });
            if (at != columns.end() && at->at("type") != iceberg_type(field.type))
                return unusable("has another type in the column " + field.name);
            if (at != columns.end()) {
                field.id = at->at("id");
                continue;
            }
            field.id = table_.at("last-column-id").get<std::int32_t>() + 1;
            table_["last-column-id"] = field.id;
            columns.push_back(
                {{"id", field.id}, {"name", field.name}, {"required", false}, {"type", iceberg_type(field.type)}});
        }
        const parquet::Field& time = fields_[sink_.relation.time_column.value_or(fields_.size() - 1)];
        const Json day{{"name", "_day"}, {"transform", "day"}, {"source-id", time.id}, {"field-id", 1000}};
        const Json specs = Json::array({Json{{"spec-id", 0}, {"fields", Json::array({day})}}});
        if (table_.value("partition-specs", specs) != specs)
            return unusable("is not partitioned by the day of " + time.name);
        table_["partition-specs"] = specs;
        if (columns.size() == known) return false;
        const int id = table_.at("current-schema-id").get<int>() + 1;
        table_["schemas"].push_back({{"type", "struct"}, {"schema-id", id}, {"fields", std::move(columns)}});
        table_["current-schema-id"] = id;
        return true;
    }

    Status append(const std::string& id, const Position& after) {
        const auto snapshot = static_cast<std::int64_t>(os::random_u64() >> 1);
        const std::int64_t sequence = table_.at("last-sequence-number").get<std::int64_t>() + 1;
        const std::string name = std::to_string(sequence) + '-' + std::to_string(snapshot);  // no other run has it
        ManifestWriter manifest(snapshot, sequence);
        for (DataFile& file : files_->take()) {
            const std::string path =
                sink_.target + "/data/" + file.folder() + '/' + id + '-' + std::to_string(sink_.run) + ".parquet";
            manifest.add(file, store_->uri(path), fields_);
            TRY(store_->put(path, std::move(file.bytes)));
        }
        const Json merged = TRY(merge_small_manifests(manifest));
        const std::string manifest_path = folder_ + "manifest-" + name + ".avro",
                          list_path = folder_ + "snap-" + name + ".avro";
        TRY(store_->put(manifest_path,
                        manifest.finish(store_->uri(manifest_path),
                                        {{"schema", table_.at("schemas").back().dump()},
                                         {"schema-id", table_.at("current-schema-id").dump()},
                                         {"partition-spec", table_.at("partition-specs").at(0).at("fields").dump()},
                                         {"partition-spec-id", "0"},
                                         {"content", "data"}})));
        manifests_.push_back(manifest.listed());
        TRY(store_->put(list_path, encode_manifest_list(manifests_)));

        Json summary = totals();
        summary[position_member] = table_["properties"][position_property()] = after.text();
        if (!merged.empty()) summary[merged_manifests_member] = merged.dump();
        add_snapshot({{"snapshot-id", snapshot},
                      {"sequence-number", sequence},
                      {"manifest-list", store_->uri(list_path)},
                      {"schema-id", table_.at("current-schema-id")},
                      {"summary", std::move(summary)}});
        TRY(publish());
        return remove_old_versions();
    }

    // Returns those that `manifest` takes the place of.
    Result<Json> merge_small_manifests(ManifestWriter& manifest) {
        const auto is_small = [](const Manifest& one) { return one.bytes < small_manifest_bytes; };
        Json merged = Json::array();
        if (static_cast<std::size_t>(std::ranges::count_if(manifests_, is_small)) < small_manifests_max) return merged;
        for (const Manifest& one : manifests_) {
            if (!is_small(one)) continue;
            const std::string bytes = TRY(store_->get(path_of(one.uri)));
            if (!manifest.merge(one, bytes)) return unusable("has a damaged manifest: " + one.uri);
            merged.push_back(one.uri);
        }
        std::erase_if(manifests_, is_small);
        return merged;
    }

    Json totals() const {
        std::int64_t files = 0, rows = 0;
        for (const Manifest& one : manifests_) {
            files += one.added_files + one.existing_files;
            rows += one.added_rows + one.existing_rows;
        }
        return {{"operation", "append"},
                {"added-data-files", std::to_string(manifests_.back().added_files)},
                {"added-records", std::to_string(manifests_.back().added_rows)},
                {"total-data-files", std::to_string(files)},
                {"total-records", std::to_string(rows)}};
    }

    std::int64_t next_time_ms() { return std::max(clock_.wall_ms(), table_.at("last-updated-ms").get<std::int64_t>()); }

    void add_snapshot(Json snapshot) {
        Json &snapshots = table_.at("snapshots"), &history = table_.at("snapshot-log");
        snapshot["timestamp-ms"] = table_["last-updated-ms"] = next_time_ms();
        if (!snapshots.empty()) snapshot["parent-snapshot-id"] = table_.at("current-snapshot-id");
        table_["current-snapshot-id"] = snapshot["snapshot-id"];
        table_["last-sequence-number"] = snapshot["sequence-number"];
        table_["refs"]["main"] = {{"snapshot-id", snapshot["snapshot-id"]}, {"type", "branch"}};
        history.push_back({{"snapshot-id", snapshot["snapshot-id"]}, {"timestamp-ms", snapshot["timestamp-ms"]}});
        snapshots.push_back(std::move(snapshot));
        if (snapshots.size() <= snapshots_kept) return;
        // The manifests that the oldest snapshot merged belong only to snapshots before it, which have expired.
        Json expired = Json::parse(snapshots.at(0).at("summary").value(merged_manifests_member, "[]"));
        expired.push_back(snapshots.at(0).at("manifest-list"));
        table_["properties"][expired_files_property] = expired.dump();
        snapshots.erase(0);
        history.erase(0);
    }

    Status publish() {
        const std::int64_t began_us = clock_.elapsed_us();
        if (version_ > 0) TRY(store_->get(version_path(version_)));
        table_["last-updated-ms"] = next_time_ms();
        std::string text = table_.dump();
        if (clock_.elapsed_us() - began_us > commit_us_max)
            return Error{Errc::io, "an Iceberg commit took over a minute"};
        const Status created = store_->put(version_path(version_ + 1), std::move(text), FileStore::Put::if_absent);
        if (!created) return created.error().code == Errc::already_exists ? superseded() : created.error();
        version_++;
        return write_hint();
    }

    Status write_hint() { return store_->put(folder_ + "version-hint.text", std::to_string(version_)); }

    // A version goes a day after the next one took its place. Two at a time, to catch up.
    Status remove_old_versions() {
        for (int left = 2; left > 0 && oldest_ < version_ && clock_.wall_ms() >= next_removal_ms_; left--) {
            const Json next = Json::parse(TRY(store_->get(version_path(oldest_ + 1))));
            next_removal_ms_ = next.at("last-updated-ms").get<std::int64_t>() + metadata_kept_ms;
            if (clock_.wall_ms() < next_removal_ms_) break;
            for (const Json& uri : Json::parse(next.at("properties").value(expired_files_property, "[]")))
                TRY(store_->remove(path_of(uri)));
            TRY(store_->remove(version_path(oldest_++)));
        }
        return {};
    }

    const Sink& sink_;
    const std::unique_ptr<FileStore> store_;
    const std::string folder_;  // of the metadata
    std::vector<parquet::Field> fields_;
    os::RealClock clock_;
    std::unique_ptr<DataFiles> files_;
    Json table_;                       // the metadata of version_
    std::vector<Manifest> manifests_;  // of its current snapshot
    std::int64_t version_ = 0, oldest_ = INT64_MAX;
    std::int64_t next_removal_ms_ = 0;
    std::string position_;
};

}  // namespace

std::unique_ptr<Target> iceberg_target(const Sink& sink) {
    return std::make_unique<IcebergTarget>(sink);
}

}  // namespace weir::target
