#include "definitions/catalog_kind.h"
#include "fakes.h"

#include <catch2/catch_test_macros.hpp>

using namespace weir;
using namespace weir::http::test;

namespace {

const std::string json_type_field = "Content-Type: application/json\r\n";

}  // namespace

TEST_CASE("Saved queries, all and one") {
    Door door;
    const auto saved = [](std::string sql, std::string description, std::int64_t created_ms) {
        apply::CatalogObject object{{std::move(sql), std::move(description)}, created_ms, 2 * created_ms};
        object.body.resize(apply::find_catalog_kind("query")->members.size());
        return std::make_shared<const apply::CatalogObject>(std::move(object));
    };
    door.catalog.set_objects({{{"query", "b"}, saved("SELECT \"x\"", "", 1000)},
                              {{"query", "a.b"}, saved("SELECT 1", "it's one", 0)},
                              {{"other", "c"}, saved("SELECT 2", "", 0)}});
    const std::string a =
        "{\"name\":\"a.b\",\"sql\":\"SELECT 1\",\"description\":\"it's one\","
        "\"created_at\":\"1970-01-01T00:00:00.000Z\",\"updated_at\":\"1970-01-01T00:00:00.000Z\"}";
    const std::string b =
        "{\"name\":\"b\",\"sql\":\"SELECT \\\"x\\\"\",\"description\":\"\","
        "\"created_at\":\"1970-01-01T00:00:01.000Z\",\"updated_at\":\"1970-01-01T00:00:02.000Z\"}";
    CHECK(door.ask(request("GET", "/v1/queries")).body == "{\"queries\":[" + a + "," + b + "]}\n");
    CHECK(door.ask(request("GET", "/v1/queries/a%2Eb")).body == a + "\n");
    CHECK(door.ask(request("GET", "/v1/queries/A.b")).status == 404);
    CHECK(has(door.ask(request("GET", "/v1/queries/it's")).body, "there is no saved query it's"));
    CHECK(door.ask(request("GET", "/v1/queries?x=1")).status == 400);
    const Response wrong = door.ask(request("POST", "/v1/queries/a", json_type_field, "{}"));
    CHECK(wrong.status == 405);
    CHECK(wrong.field("Allow") == "GET, HEAD, PUT, DELETE");
    door.catalog.shard.is_ready = false;
    CHECK(door.ask(request("GET", "/v1/queries")).status == 503);
    CHECK(door.ask(request("GET", "/v1/queries/none")).status == 503);
}

TEST_CASE("What a request to save or drop a query may say") {
    Door door;
    const auto f = [&](const std::string& bytes, int status, std::string_view part) {
        const Response r = door.ask(bytes);
        INFO(bytes.substr(0, 200) << "\n" << r.body);
        CHECK(r.status == status);
        CHECK(has(r.body, part));
    };
    const auto put = [&](std::string_view body) {
        return request("PUT", "/v1/queries/q",
                       json_type_field + "Content-Length: " + std::to_string(body.size()) + "\r\n", "")
            .append(body);
    };
    f(put(R"({"sql":"SELECT 1","description":"\u00e4"})"), 200, "{\"name\":\"q\",\"applied_index\":\"0:25\"}");
    f(put(R"({"sql":"SELECT 2"})"), 200, "0:25");
    REQUIRE(door.catalog.saved.size() == 2);
    CHECK(door.catalog.saved[0].name == "q");
    CHECK(door.catalog.saved[0].body[0] == "SELECT 1");
    CHECK(door.catalog.saved[0].body[1] == "\xc3\xa4");
    CHECK(door.catalog.saved[1].body[1].empty());
    f(put("SELECT 1"), 400, "must be a JSON object");
    f(put("[]"), 400, "must be a JSON object");
    f(put("{}"), 400, "needs sql");
    f(put(R"({"sql":1})"), 400, "sql must be a string");
    f(put(R"({"sql":"SELECT 1","owner":"me"})"), 400, "unknown member owner");
    f(put(R"({"sql":"\u0000"})"), 400, "NUL");
    f(put("{\"sql\":\"\xff\"}"), 400, "ill-formed UTF-8");
    f(put(R"({"sql":"SELECT 1","sql":"SELECT 2"})"), 400, "member sql is there twice");
    f(put(std::string(100'000, '[')), 400, "deeper");
    f(put("{\"sql\":\"" + std::string(600'000, 'x') + "\"}"), 413, "too_large");
    // An admin who runs it by its name would run it as an admin.
    f(put(R"({"sql":"drop stream m"})"), 400,
      "may only read (SELECT, WITH, VALUES, EXPLAIN, SHOW): drop is not a read-only statement");
    f(put(R"({"sql":"SELECT 1; /* ; */ FLUSH v"})"), 400, "FLUSH is not a read-only statement");
    f(put(R"({"sql":"DELETE FROM m"})"), 400, "DELETE needs WHERE");
    f(put(R"({"sql":"SELEKT 1"})"), 400, "SELEKT");
    CHECK(door.catalog.saved.size() == 2);
    f(put(R"({"sql":"SHOW STREAMS; EXPLAIN SELECT 1;"})"), 200, "0:25");
    f(request("PUT", "/v1/queries/-bad", json_type_field + "Content-Length: 2\r\n", "") + "{}", 400,
      "invalid_argument");
    f(request("DELETE", "/v1/queries/q"), 200, "{\"name\":\"q\",\"applied_index\":\"0:26\"}");
    f(request("DELETE", "/v1/queries/absent"), 404, "not_found");
    f(request("DELETE", "/v1/queries/-bad"), 404, "there is no saved query -bad");
    door.catalog.shard.is_disk_full = true;
    f(put(R"({"sql":"SELECT 1"})"), 503, "\"code\":\"disk_full\"");
    f(request("DELETE", "/v1/queries/q"), 200, "0:26");
}
