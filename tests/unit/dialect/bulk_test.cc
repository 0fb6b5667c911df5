#include "dialect/bulk.h"

#include "shown.h"

#include <catch2/catch_test_macros.hpp>

#include <utility>

using namespace weir;

namespace {

std::string bulk_text(Result<dialect::Bulk> read) {
    if (!read) return errc_name(read.error().code);
    std::string out;
    for (const dialect::BulkItem& item : read.value().items)
        out += std::string(item.action) + ' ' + std::to_string(item.part) + ':' + std::to_string(item.line) + ' ';
    for (record::Translated& part : read.value().parts) {
        out += '[' + part.stream + ']';
        out += dialect::test::shown(std::move(part));
    }
    return out;
}

}  // namespace

TEST_CASE("bulk: an index loses its date and version") {
    const auto f = [](std::string_view index, std::string_view want) {
        CHECK(dialect::stream_of_index(index) == want);
    };
    f("filebeat-9.1.0", "filebeat");
    f("filebeat-7.17.0-2026.03.05-000001", "filebeat");
    f("logs_2026-03-05", "logs");
    f("logs-2026.03", "logs");
    f("logs-20260305", "logs");
    f("web-01-2026-03", "web-01");
    for (const std::string_view kept :
         {"", "shop-1", "shop-2026", "api-1.2", "host-10.0.0.1", "id-123456", "2026.03.05"})
        f(kept, kept);
}

TEST_CASE("bulk: documents go to the streams of their actions") {
    const auto f = [](std::string_view body, std::string_view want) {
        CHECK(bulk_text(dialect::read_bulk(body, "d", 200)) == want);
    };
    f("", "");
    f("{\"index\":{}}\n{\"a\":1}\n\n{\"index\":{}}\n7", "index 0:0 index 0:1 [d]{\"a\":1}\n7\n");
    f(R"({"create": {"_type":"x","_id":"a\"\u00e4\ud83d\ude00\ud83d","_index":"e-2026.03.05","n":{"_id":1}}})"
      "\r\n {\"a\":1}\n"
      R"({"index":{"_id":5,"_index":null}})"
      "\n{ }\n"
      R"({"index":{"_index":"e-2026.03.06"}})"
      "\n{}\n",
      "create 0:0 index 1:0 index 0:1 [e]{\"_id\":\"a\\\"\u00e4\U0001F600\uFFFD\",\"a\":1}\n{}\n[d]{\"_id\":\"5\" }\n");
    f("{\"delete\":{}}\n{\"update\":{}}\n{}\n{\"index\":{}}\n",
      "delete 0:0 update 0:1 index 0:2 [d]\n\n\ndead 0: {\"delete\":{}}\ndead 1: {\"update\":{}}\n{}\n"
      "dead 2: {\"index\":{}}\n");
    for (const std::string_view action : {"{}", "x", "{\"a\":{}}", "{\"index\":{\"_id\":{}}}", "{\"index\":{}} x"})
        f(action, "invalid_argument");
    f("{\"index\":{}}\n" + std::string(150, '1') + "\n{\"index\":{\"_index\":\"e\"}}\n" + std::string(150, '1'),
      "too_large");
}

// limit: Sending: streams in one Elasticsearch
TEST_CASE("bulk: the number of streams is limited") {
    std::string body;
    for (std::size_t i = 0; i <= dialect::bulk_streams_max; ++i) {
        CHECK(dialect::read_bulk(body, "", 10'000));
        body += "{\"index\":{\"_index\":\"s" + std::to_string(i) + "\"}}\n{}\n";
    }
    CHECK(bulk_text(dialect::read_bulk(body, "", 10'000)) == "too_large");
}

TEST_CASE("bulk: a single document may have several lines") {
    CHECK(bulk_text(dialect::read_document("{\n\"a\":1}\n", "d", "7", 99)) ==
          "index 0:0 [d]{\"_id\":\"7\", \"a\":1} \n");
    CHECK(bulk_text(dialect::read_document("{}\n{}", "d", "", 99)) == "index 0:0 [d]\ndead 0: {}\n{}\n");
}
