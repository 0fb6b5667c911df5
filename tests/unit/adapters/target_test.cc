#include "adapters/target.h"

#include "adapters/file_store.h"
#include "adapters/files/avro_file.h"
#include "adapters/files/manifests.h"
#include "adapters/files/s3_keys.h"
#include "adapters/files/table_files.h"
#include "adapters/files/table_metadata.h"
#include "adapters/values.h"
#include "base/wire.h"
#include "support/ok.h"
#include "support/temp_dir.h"

#include <catch2/catch_test_macros.hpp>
#include <nlohmann/json.hpp>

#include <filesystem>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

namespace weir::adapters {
namespace {

// A sink of a stream with one column, into a folder of its own.
struct FolderSink {
    explicit FolderSink(FileFormat format) {
        sink.connection = test::ok(connection::make_connection("c", "file://" + dir.path()));
        sink.target = "t";
        sink.format = format;
        sink.relation.columns = {{"n", Type::integer}};
        sink.epoch = "e";
        files = file_store(sink.connection);
    }

    static Status commit(Target& target, std::int64_t number) {
        const store::Value value = store::Value::of(number);
        Row row;
        row.values = &value;
        TRY(target.write({{&row, 1}, "", {}}));
        return target.commit(std::to_string(number), {"c", number, number, 0});
    }

    std::set<std::string> list(const std::string& prefix) const {
        std::set<std::string> paths;
        test::ok(files->list(prefix, [&paths](const StoredFile& file) {
            paths.insert(file.path);
            return Status();
        }));
        return paths;
    }

    static std::string version_path(int number) { return "t/metadata/v" + std::to_string(number) + ".metadata.json"; }
    int version() const { return std::stoi(test::ok(files->get("t/metadata/version-hint.text"))); }
    nlohmann::json table() const { return nlohmann::json::parse(test::ok(files->get(version_path(version())))); }
    void commit_as_other(const nlohmann::json& table) const {
        test::ok(files->put(version_path(version() + 1), table.dump()));
    }
    std::vector<Manifest> manifests_of(const nlohmann::json& snapshot) const {
        const std::string uri = snapshot.at("manifest-list");
        return test::ok(decode_manifest_list(test::ok(files->get(uri.substr(files->uri("").size())))));
    }

    test::TempDir dir;
    Sink sink;
    std::unique_ptr<FileStore> files;
};

TEST_CASE("the catalog finds a table's version by its hint, and by a listing if the hint is of no use") {
    FolderSink lake(FileFormat::iceberg);
    const auto load = [&lake] { return load_iceberg_table(lake.sink.connection, "t"); };
    const auto location = [&load] {
        return nlohmann::json::parse(test::ok(load())).at("metadata-location").get<std::string>();
    };
    CHECK(load().error().code == Errc::not_found);
    for (const std::string version : {"9", "10"})
        REQUIRE(lake.files->put("t/metadata/v" + version + ".metadata.json", "{}"));
    CHECK(location() == lake.files->uri("t/metadata/v10.metadata.json"));
    for (const std::string hint : {"", "3", "9\n"}) {
        REQUIRE(lake.files->put("t/metadata/version-hint.text", hint));
        CHECK(location().ends_with(hint == "9\n" ? "/v9.metadata.json" : "/v10.metadata.json"));
    }
    REQUIRE(lake.files->put("t/metadata/v9.metadata.json", "{"));
    CHECK(load().error().code == Errc::corrupt);
}

TEST_CASE("readers of a bucket at Amazon get its region, and neither an endpoint nor the sink's key") {
    connection::Connection bucket = test::ok(connection::make_connection("c", "s3://id@bucket?region=eu-west-1"));
    bucket.secret = "secret";
    CHECK(nlohmann::json(s3_reader_settings(bucket)).dump() ==
          R"({"client.region":"eu-west-1","s3.path-style-access":"false","s3.region":"eu-west-1"})");
}

TEST_CASE("a position is read back as it was, and damage is noticed") {
    for (const Position& position : {Position(), Position{"0.7:12:3", 5, 4, 1}, Position{"", 5, 4, 1, 9}})
        CHECK(Position::parse(position.text()) == position);
    for (const char* text : {"", "1 2 3", "1 2 3 c", "1 2 @c", "1 2 3 @c d"})
        CHECK_FALSE(Position::parse(text));
}

TEST_CASE("values keep their digits and their types in JSON") {
    const auto json = [](Type type, const store::Value& value) {
        std::string out;
        append_json(out, type, value);
        return out;
    };
    CHECK(json(Type::integer, store::Value::of(INT64_MAX)) == "9223372036854775807");
    CHECK(json(Type::real, store::Value::of(1.0)) == "1.0");
    CHECK(json(Type::boolean, store::Value::of(std::int64_t{1})) == "true");
    CHECK(json(Type::timestamp, store::Value::of(std::int64_t{1})) == "\"1970-01-01T00:00:00.001Z\"");
    CHECK(json(Type::json, store::Value::of(std::string_view("{\n}"))) == "{ }");
    CHECK(json(Type::json, store::Value::of(std::string_view("{"))) == "\"{\"");
    CHECK(json(Type::blob, store::Value::of_blob("f")) == "\"Zg==\"");
}

TEST_CASE("a target stays within its folder") {
    for (const char* path : {"", "/a", "a/", "..", "a/../b", "./a", "a//b", "a\nb"})
        CHECK_FALSE(check_path(path));
    CHECK(check_path("a/b..c/*.csv"));

    const FolderSink inside(FileFormat::parquet), outside(FileFormat::parquet);
    test::ok(outside.files->put("file", "x"));
    std::filesystem::create_symlink(outside.dir.path(), inside.dir.path() + "/link");
    std::filesystem::create_symlink(outside.dir.path() + "/file", inside.dir.path() + "/file");
    CHECK_FALSE(inside.files->put("link/new", "x"));
    CHECK_FALSE(inside.files->get("link/file"));
    CHECK_FALSE(inside.files->get("file"));
    CHECK(inside.list("").empty());
    CHECK(outside.files->put("file", "y", FileStore::Put::if_absent).error().code == Errc::already_exists);
    CHECK(outside.list("") == std::set<std::string>{"file"});
}

TEST_CASE("of two runs on one Iceberg table only one commits, and the next goes on from there") {
    const FolderSink folder(FileFormat::iceberg);
    const auto old_run = make_target(folder.sink), new_run = make_target(folder.sink);
    CHECK_FALSE(test::ok(old_run->begin()));
    CHECK_FALSE(test::ok(new_run->begin()));
    test::ok(FolderSink::commit(*new_run, 1));
    CHECK(FolderSink::commit(*old_run, 2).error().code == Errc::conflict);
    test::ok(folder.files->put("t/metadata/version-hint.text", "1"));
    CHECK(test::ok(make_target(folder.sink)->begin()) == Position{"c", 1, 1, 0});
    CHECK(test::ok(folder.files->get("t/metadata/version-hint.text")) == "2");
}

TEST_CASE("Iceberg's metadata stops growing, and old files go after a day") {
    const FolderSink folder(FileFormat::iceberg);
    auto target = make_target(folder.sink);
    test::ok(target->begin());
    constexpr int commits = 56;
    for (int number = 1; number < commits; number++)
        test::ok(FolderSink::commit(*target, number));
    const auto version = [](int number) { return "t/metadata/v" + std::to_string(number) + ".metadata.json"; };
    CHECK(folder.list("t/metadata/v").size() == commits + 1);
    CHECK(test::ok(folder.files->get(version(commits))).find("\"sequence-number\":5,") == std::string::npos);

    // As if versions 52 to 54 were of long ago, and those before them gone.
    for (int number = 1; number < 52; number++)
        test::ok(folder.files->remove(version(number)));
    for (const int number : {53, 54}) {
        std::string text = test::ok(folder.files->get(version(number)));
        text.erase(text.find("updated-ms\":") + 13, 3);
        test::ok(folder.files->put(version(number), text));
    }
    target = make_target(folder.sink);
    test::ok(target->begin());
    test::ok(FolderSink::commit(*target, commits));
    CHECK(*folder.list("t/metadata/v5").begin() == version(54));
    CHECK(folder.list("t/metadata/snap-2-").empty());
    CHECK(folder.list("t/metadata/snap-4-").size() == 1);

    const std::string list = *folder.list("t/metadata/snap-" + std::to_string(commits) + '-').begin();
    const std::string bytes = test::ok(folder.files->get(list));
    const std::vector<Manifest> manifests = test::ok(decode_manifest_list(bytes));
    CHECK(manifests.size() <= 16);
    std::int64_t rows = 0;
    for (const Manifest& manifest : manifests)
        rows += manifest.added_rows + manifest.existing_rows;
    CHECK(rows == commits);
    CHECK(encode_manifest_list(manifests) == bytes);
    for (std::size_t size = 0; size < bytes.size(); size++) {
        const auto cut = decode_manifest_list(bytes.substr(0, size));
        REQUIRE((!cut || cut.value().size() < manifests.size()));
    }
}

TEST_CASE("files that a merge has replaced go a day after its snapshot, unless a tag may need them") {
    for (const bool has_tag : {false, true}) {
        const FolderSink folder(FileFormat::iceberg);
        auto target = make_target(folder.sink);
        test::ok(target->begin());
        for (const int number : {1, 2})
            test::ok(FolderSink::commit(*target, number));
        test::ok(target->maintain());
        nlohmann::json table = folder.table();
        CHECK(table["snapshots"].back()["summary"]["operation"] == "replace");
        if (has_tag) table["refs"]["audit"] = {{"snapshot-id", table["snapshots"][0]["snapshot-id"]}, {"type", "tag"}};
        folder.commit_as_other(table);
        for (int number = 3; number < 53; number++)
            test::ok(FolderSink::commit(*target, number));
        CHECK(folder.list("t/data/").size() == 53);

        table = folder.table();
        table["last-updated-ms"] = 0;
        test::ok(folder.files->put(FolderSink::version_path(folder.version()), table.dump()));
        for (int number = 1; number < folder.version() - 1; number++)
            test::ok(folder.files->remove(FolderSink::version_path(number)));
        target = make_target(folder.sink);
        test::ok(target->begin());
        test::ok(FolderSink::commit(*target, 53));
        CHECK(folder.list("t/data/").size() == (has_tag ? 54 : 52));
        int rows = 0;
        test::ok(target->scan(INT64_MIN, [&rows](std::string_view, std::string_view) { return rows++, Status(); }));
        CHECK(rows == 53);
    }
}

// Makes one file of the number `n` the only one of a table whose rows change.
void commit_only_row(Target& target, std::int64_t n) {
    const store::Value value = store::Value::of(n);
    Row row;
    row.values = &value;
    test::ok(target.write({{&row, 1}, "", {}}));
    CHECK(test::ok(target.replace_range("", after_all_keys, {"01", 1, 8})));
    test::ok(target.commit("", {"", 0, n, 0}));
}

TEST_CASE("a file of changed rows goes when its snapshot has expired and is an hour old, unless a tag has it") {
    FolderSink folder(FileFormat::iceberg);
    folder.sink.relation.kind = Relation::Kind::keyed;
    auto target = make_target(folder.sink);
    test::ok(target->begin());
    commit_only_row(*target, 1);
    nlohmann::json table = folder.table();
    table["refs"]["audit"] = {{"snapshot-id", table["current-snapshot-id"]}, {"type", "tag"}};
    table["properties"]["history.expire.max-snapshot-age-ms"] = "0";
    folder.commit_as_other(table);
    for (int n = 2; n <= 6; n++) {
        commit_only_row(*target, n);
        test::ok(target->maintain());
    }
    CHECK(folder.table()["snapshots"].size() == 2);
    CHECK(folder.list("t/data/").size() == 6);

    for (int number = 5; number <= folder.version(); number++) {
        table = nlohmann::json::parse(test::ok(folder.files->get(FolderSink::version_path(number))));
        table["properties"]["weir.expired-at-ms"] = "1";
        test::ok(folder.files->put(FolderSink::version_path(number), table.dump()));
    }
    target = make_target(folder.sink);
    test::ok(target->begin());
    test::ok(target->maintain());
    // The tag has the first file, and the current snapshot still lists the fifth as deleted.
    std::string numbers;
    for (const std::string& path : folder.list("t/data/"))
        numbers += path.at(7);
    CHECK(numbers == "156");
    CHECK(folder.list("t/metadata/snap-").size() == 2);
}

TEST_CASE("a new run removes the files of changed rows that an older one has not committed, and shuts it out") {
    FolderSink folder(FileFormat::iceberg);
    folder.sink.relation.kind = Relation::Kind::keyed;
    Sink later = folder.sink;
    later.run++;
    const auto old_run = make_target(folder.sink), new_run = make_target(later);
    test::ok(old_run->begin());
    const store::Value value = store::Value::of(std::int64_t{1});
    Row row;
    row.values = &value;
    test::ok(old_run->write({{&row, 1}, "", {}}));
    test::ok(old_run->replace_range("", after_all_keys, {"01", 1, 8}));
    CHECK(folder.list("t/data/").size() == 1);
    test::ok(new_run->begin());
    CHECK(folder.list("t/data/").empty());
    CHECK(old_run->commit("", {}).error().code == Errc::conflict);
    commit_only_row(*new_run, 2);
}

TEST_CASE("only small files of finished days are merged, and a large one not for a few rows") {
    const auto chosen = [](const std::vector<std::pair<int, std::int64_t>>& days_and_sizes) {
        std::vector<OwnFile> files(days_and_sizes.size());
        for (std::size_t at = 0; at < files.size(); at++)
            std::tie(files[at].partition.emplace_back(), files[at].size) = days_and_sizes[at];
        return choose_small_files(files, 10).size();
    };
    CHECK(chosen({{9, 1}, {9, 1}, {8, 1}, {10, 1}, {10, 1}}) == 2);
    CHECK(chosen({{9, 1}, {9, 20 << 20}}) == 0);
    CHECK(chosen({{9, 20 << 20}, {9, 20 << 20}, {9, 20 << 20}, {8, 30 << 20}, {8, 30 << 20}}) == 2);
    CHECK(chosen({1440, {9, 1}}) == 256);
}

TEST_CASE("a program's keys are renewed before they expire, and serve while it fails") {
    const FolderSink folder(FileFormat::parquet);
    const auto prints = [&folder](const std::string& id, const std::string& hour) {
        test::ok(folder.files->put("keys", R"({"Version": 1, "SecretAccessKey": "s", "AccessKeyId": ")" + id +
                                               R"(", "Expiration": "1970-01-01T)" + hour + R"(:00:00Z"})"));
    };
    connection::Connection bucket;
    bucket.credential_process = {"/bin/cat", folder.dir.path() + "/keys"};
    S3KeySource source{AwsSettings(bucket)};
    const auto id_at = [&source](std::int64_t minute) { return test::ok(source.keys(minute * 60'000)).id; };
    prints("first", "01");
    CHECK(id_at(0) == "first");
    prints("second", "02");
    CHECK(id_at(54) == "first");
    CHECK(id_at(55) == "second");
    test::ok(folder.files->remove("keys"));
    CHECK(id_at(119) == "second");
    CHECK_FALSE(source.keys(7'200'000));
}

TEST_CASE("an Iceberg sink goes on after another program's commit, and keeps what that wrote") {
    const FolderSink folder(FileFormat::iceberg);
    const auto target = make_target(folder.sink);
    test::ok(target->begin());
    test::ok(FolderSink::commit(*target, 1));

    nlohmann::json table = folder.table(), snapshot = table["snapshots"][0];
    Manifest theirs = folder.manifests_of(snapshot).at(0), emptied = theirs;
    theirs.uri = folder.files->uri("t/metadata/theirs-m0.avro");
    theirs.spec = theirs.deleted_files = 1;
    theirs.partitions = {{true}, {false, "a", "b"}};
    emptied.added_files = 0;
    test::ok(folder.files->put("t/metadata/theirs.avro", encode_manifest_list({theirs, emptied})));
    snapshot.update({{"snapshot-id", 7}, {"manifest-list", folder.files->uri("t/metadata/theirs.avro")}});
    table["snapshots"].insert(table["snapshots"].begin(), snapshot);
    table.update({{"current-snapshot-id", 7}, {"last-sequence-number", 2}, {"unknown", true}});
    folder.commit_as_other(table);

    for (int number = 2; number < 20; number++)  // ours are merged meanwhile
        test::ok(FolderSink::commit(*target, number));
    table = folder.table();
    CHECK(table["unknown"] == true);
    CHECK(table["snapshots"][2]["parent-snapshot-id"] == 7);
    CHECK(table["snapshots"][2]["sequence-number"] == 3);
    CHECK(table["snapshots"].back()["summary"]["total-records"] == "19");
    CHECK(folder.manifests_of(table["snapshots"].back()).size() == 3);
    CHECK(folder.manifests_of(table["snapshots"].back()).at(0) == theirs);

    table["format-version"] = 3;
    folder.commit_as_other(table);
    CHECK(FolderSink::commit(*target, 20).error().code == Errc::unsupported);
}

TEST_CASE("an Iceberg commit that another program has overwritten is written again") {
    const FolderSink folder(FileFormat::iceberg);
    const auto target = make_target(folder.sink);
    test::ok(target->begin());
    test::ok(FolderSink::commit(*target, 1));
    const nlohmann::json before = folder.table();
    test::ok(FolderSink::commit(*target, 2));
    test::ok(folder.files->put(FolderSink::version_path(folder.version()), before.dump()));
    CHECK(FolderSink::commit(*target, 3).error().code == Errc::conflict);
    CHECK(test::ok(make_target(folder.sink)->begin()) == Position{"c", 1, 1, 0});
}

TEST_CASE("an Iceberg run of an earlier epoch cannot commit after a later run") {
    const FolderSink folder(FileFormat::iceberg);
    Sink resumed = folder.sink;
    resumed.epoch = "f";
    resumed.run++;
    const auto old_run = make_target(folder.sink), new_run = make_target(resumed);
    test::ok(old_run->begin());
    test::ok(new_run->begin());
    test::ok(FolderSink::commit(*new_run, 1));
    CHECK(FolderSink::commit(*old_run, 2).error().code == Errc::conflict);
}

TEST_CASE("a tagged Iceberg snapshot does not expire, and neither do its manifests") {
    const FolderSink folder(FileFormat::iceberg);
    const auto target = make_target(folder.sink);
    test::ok(target->begin());
    test::ok(FolderSink::commit(*target, 1));
    nlohmann::json table = folder.table();
    const nlohmann::json tagged = table["snapshots"][0];
    table["refs"]["audit"] = {{"snapshot-id", tagged["snapshot-id"]}, {"type", "tag"}};
    folder.commit_as_other(table);
    for (int number = 2; number <= 66; number++)  // then the last snapshot before the first merge has expired
        test::ok(FolderSink::commit(*target, number));
    table = folder.table();
    CHECK(table["snapshots"].size() == 51);
    CHECK(table["snapshots"][0] == tagged);
    CHECK(table["snapshot-log"].size() == 50);
    const std::string unused = table["properties"]["weir.expired-files"];
    CHECK(nlohmann::json::parse(unused).size() == 16);  // its list, and the manifests 2 to 16
    CHECK(unused.find("manifest-1-") == std::string::npos);
}

TEST_CASE("an Iceberg table's properties and branches decide which snapshots expire") {
    // Snapshot N is N seconds old, and is the parent of the next younger one.
    const auto kept = [](const nlohmann::json& properties, const nlohmann::json& branch = nullptr) {
        TableMetadata made = TableMetadata::of_new_table("t");
        for (std::int64_t age = 100; age > 0; age--)
            made.add_snapshot(age, "list", {}, (100 - age) * 1000);
        nlohmann::json json = nlohmann::json::parse(made.text(0));
        json["properties"] = properties;
        if (!branch.is_null()) (json["refs"]["work"] = branch).update({{"type", "branch"}, {"snapshot-id", 80}});
        TableMetadata table(json.dump());
        while (!table.expire_snapshots(100'000).gone.empty()) {
        }
        return table.snapshot_count();
    };
    const char *age = "history.expire.max-snapshot-age-ms", *count = "history.expire.min-snapshots-to-keep";
    CHECK(kept({{"gc.enabled", "true"}}) == 50);
    CHECK(kept({{"gc.enabled", "false"}, {age, "1"}}) == 100);
    CHECK(kept({{age, "70500"}}) == 70);
    CHECK(kept({{age, "1"}}) == 1);
    CHECK(kept({{age, "1"}, {count, "5"}}) == 5);
    CHECK(kept({{count, "60"}}) == 60);
    CHECK(kept({{count, "5"}}) == 50);
    CHECK(kept({{age, "1"}}, {{"min-snapshots-to-keep", 3}}) == 4);
    CHECK(kept({{age, "1"}}, {{"max-snapshot-age-ms", 89'500}}) == 11);
}

TEST_CASE("a restart does not put off an Iceberg sink's merges") {
    FolderSink folder(FileFormat::iceberg);
    folder.sink.every_ms = 60'000;
    const auto restart_and_maintain = [&folder] {
        const auto target = make_target(folder.sink);
        test::ok(target->begin());
        test::ok(FolderSink::commit(*target, folder.version()));
        test::ok(target->maintain());
        return folder.table()["snapshots"].back()["summary"]["operation"].get<std::string>();
    };
    CHECK(restart_and_maintain() == "append");
    CHECK(restart_and_maintain() == "append");
    nlohmann::json table = folder.table();
    std::string& ended = table["properties"]["weir.merged-at-ms"].get_ref<std::string&>();
    ended = std::to_string(std::stoll(ended) - 3'600'000);
    folder.commit_as_other(table);
    CHECK(restart_and_maintain() == "replace");
}

TEST_CASE("a manifest list is read by field id, in any order, and from compressed blocks") {
    nlohmann::json fields = {{{"name", "path"}, {"type", "string"}, {"field-id", 500}}};
    AvroOut record;
    record.bytes("m.avro");
    for (const int id : {520, 517, 516, 515, 514, 513, 512, 506, 505, 504, 503, 502, 501}) {
        fields.push_back({{"name", 'f' + std::to_string(id)}, {"type", "long"}, {"field-id", id}});
        record.number(id);
    }
    const std::string records = record.out + record.out, sync(16, 's');
    std::string stored = "\x01";  // DEFLATE's last block, not compressed
    stored += bytes_of(le16(static_cast<std::uint16_t>(records.size())));
    stored += bytes_of(le16(static_cast<std::uint16_t>(~records.size())));
    AvroOut file{"Obj\x01"};
    file.number(2).bytes("avro.codec").bytes("deflate").bytes("avro.schema");
    file.bytes(nlohmann::json{{"type", "record"}, {"name", "r"}, {"fields", fields}}.dump()).number(0).out += sync;
    file.number(2).bytes(stored + records).out += sync;
    const Manifest want{"m.avro", 501, 502, 517, 515, 516, 503, 504, 505, 506, 512, 513, 514, std::nullopt};
    CHECK(test::ok(decode_manifest_list(file.out)) == std::vector{want, want});
}

TEST_CASE("no column of a file has a name that means something else to its readers") {
    const auto names = [](FileFormat format, Format created_in, const std::vector<std::string>& first,
                          const std::string& later, const std::string& in_table = "") {
        Sink sink;
        sink.format = format;
        sink.created_in = created_in;
        sink.first_columns = first;
        for (const std::string& name : first)
            sink.relation.columns.push_back({name});
        sink.relation.columns.push_back({later});
        const auto fields = fields_of(sink, [&](const std::string& name) { return name == in_table; });
        const std::vector<store::Value> values(fields.size());
        Row row;
        row.values = values.data();
        DataFiles files(sink, fields);
        test::ok(files.add({&row, 1}));
        std::string all = files.take().at(0).folder;
        for (const parquet::Field& field : fields)
            all += ' ' + field.name;
        return all;
    };
    using enum FileFormat;
    CHECK(names(parquet, Format::v4, {"a"}, "b") == "day=1970-01-01 a b _partition _offset _time");
    CHECK(names(parquet, Format::v4, {"Day"}, "b") == "event_day=1970-01-01 Day b _partition _offset _time");
    CHECK(
        names(parquet, Format::v4, {"day", "event_day"}, "b").starts_with("event_event_day=1970-01-01 day event_day"));
    CHECK(names(parquet, Format::v4, {"_time"}, "day") == "day=1970-01-01 _own_time _own_day _partition _offset _time");
    CHECK(names(parquet, Format::v3, {"day"}, "b") == "day=1970-01-01 day b _partition _offset _time");
    CHECK(names(iceberg, Format::v4, {"_file", "_own_file"}, "_day") ==
          "day=1970-01-01 _own_own_file _own_file _own_day _stream_partition _offset _time");
    CHECK(names(iceberg, Format::v4, {}, "a", "_partition") == "day=1970-01-01 a _partition _offset _time");
    CHECK(names(iceberg, Format::v3, {}, "a") == "day=1970-01-01 a _partition _offset _time");
    CHECK(names(iceberg, Format::v3, {}, "a", "_stream_partition") ==
          "day=1970-01-01 a _stream_partition _offset _time");
}

TEST_CASE("partition values are those of Iceberg's specification") {
    const auto f = [](const char* transform, parquet::Type type, auto value) {
        return PartitionField::of(transform, type).value().apply(store::Value::of(value));
    };
    using enum parquet::Type;
    CHECK(f("bucket[2147483647]", int32, std::int64_t{34}) == PartitionValue(2'017'239'379));
    CHECK(f("bucket[2147483647]", text, "iceberg") == PartitionValue(1'210'000'089));
    CHECK(f("truncate[10]", int64, std::int64_t{-1}) == PartitionValue(-10));
    CHECK(f("truncate[2]", text, "éüa") == PartitionValue("éü"));
    for (const char* transform : {"year", "month", "day", "hour"})
        CHECK(f(transform, timestamp_us, std::int64_t{-1}) == PartitionValue(-1));
    for (const char* transform : {"bucket[0]", "bucket", "day", "zorder"})
        CHECK_FALSE(PartitionField::of(transform, int64));
}

TEST_CASE("a manifest gets the defaults of its fields") {
    FolderSink folder(FileFormat::iceberg);
    for (const int number : {1, 2}) {
        const auto target = make_target(folder.sink);
        test::ok(target->begin());
        test::ok(FolderSink::commit(*target, number));
        const std::string path = *folder.list(concat("t/metadata/manifest-", number)).begin();
        CHECK(test::ok(folder.files->get(path)).find(R"("default":null)") != std::string::npos);
        test::ok(target->maintain());
    }
    CHECK(folder.table()["snapshots"].back()["summary"]["deleted-data-files"] == "2");
}

TEST_CASE("an Iceberg table with other metadata stops the sink") {
    const FolderSink folder(FileFormat::iceberg);
    for (const char* text : {"", "[]", R"({"location": 1})"}) {
        test::ok(folder.files->put("t/metadata/v1.metadata.json", text));
        CHECK(make_target(folder.sink)->begin().error().code == Errc::unsupported);
    }
}

}  // namespace
}  // namespace weir::adapters
