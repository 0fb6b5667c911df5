#include "connect/detail/dead_letter.h"

#include "support/ok.h"

#include <catch2/catch_test_macros.hpp>

#include <memory>
#include <string>

namespace weir::connect {
namespace {

TEST_CASE("a dead letter keeps any bytes, and tells an empty key from none") {
    DeadLetter letter;
    letter.key = "";
    letter.json = std::string("\xff\0", 2);
    letter.offset = INT64_MAX;
    letter.values["r"] = {store::ValueType::real, 0, 0.1, {}};
    const std::string text = encode_dead_letter(letter);
    const DeadLetter read = test::ok(decode_dead_letter(text));
    CHECK((read.key == "" && !read.value && read.json == letter.json && read.offset == INT64_MAX));
    CHECK(read.values.at("r").real == 0.1);
    CHECK_FALSE(decode_dead_letter(text.substr(0, text.size() - 4)));
}

TEST_CASE("a dead letter has the bytes that earlier versions stored") {
    const DeadLetter letter{1, "e",  "o", "p",          2,    -3,  4,
                            5, true, "k", std::nullopt, "{}", "h", {{"c", {store::ValueType::real, 6, 0.5, "t"}}}};
    const std::string golden =
        "AQAAAAAAAAABAAAAZQEAAABvAQAAAHACAAAAAAAAAP3///"
        "8EAAAAAAAAAAUAAAAAAAAAAQEBAAAAawACAAAAe30BAAAAaAEAAABjAgYAAAAAAAAAAAAAAAAA4D8BAAAAdA==";
    CHECK(encode_dead_letter(letter) == golden);
    CHECK(encode_dead_letter(test::ok(decode_dead_letter(golden))) == golden);
}

TEST_CASE("dead letters are limited for each sink and for all") {
    apply::ObjectMap objects;
    const auto sink_of = [&objects](const std::string& id, std::size_t count, std::size_t bytes) {
        const auto object = std::make_shared<apply::CatalogObject>(
            apply::CatalogObject{Revised{1, id, std::string(bytes, 'x')}.body()});
        for (std::size_t number = 1; number <= count; number++)
            objects.put({{dead_letter_kind, state_name(id, std::to_string(number))}, object});
        Definition sink;
        sink.id = id;
        return sink;
    };
    CHECK(check_room_for_letter(objects, sink_of("a", dead_letters_max - 1, 1)));
    CHECK_FALSE(check_room_for_letter(objects, sink_of("a", dead_letters_max, 1)));
    CHECK_FALSE(check_room_for_letter(objects, sink_of("b", 16, dead_letter_bytes_max / 16)));
    Definition third = sink_of("c", 11, 1);
    CHECK(check_room_for_letter(objects, third));
    sink_of("d", dead_letters_max, 1);
    CHECK_FALSE(check_room_for_letter(objects, third));
    third.discard_until = 8;
    CHECK(dead_letters_of(objects, third).size() == 3);
    CHECK(dead_letters_of(objects, third).front().number == 9);
}

}  // namespace
}  // namespace weir::connect
