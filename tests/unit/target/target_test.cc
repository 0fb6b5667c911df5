#include "target/target.h"

#include "support/ok.h"
#include "support/temp_dir.h"
#include "target/file_store.h"
#include "target/files/manifests.h"
#include "target/values.h"

#include <catch2/catch_test_macros.hpp>

#include <filesystem>
#include <set>
#include <string>

namespace weir::target {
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

    test::TempDir dir;
    Sink sink;
    std::unique_ptr<FileStore> files;
};

TEST_CASE("a position is read back as it was, and damage is noticed") {
    for (const Position& position : {Position(), Position{"0.7:12:3", 5, 4, 1}})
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

TEST_CASE("an Iceberg table with other metadata stops the sink") {
    const FolderSink folder(FileFormat::iceberg);
    for (const char* text : {"", "[]", R"({"location": 1})"}) {
        test::ok(folder.files->put("t/metadata/v1.metadata.json", text));
        CHECK(make_target(folder.sink)->begin().error().code == Errc::unsupported);
    }
}

}  // namespace
}  // namespace weir::target
