#include "base/protobuf.h"

#include "base/varint.h"

#include <catch2/catch_test_macros.hpp>

#include <cstdint>
#include <string>
#include <string_view>

using namespace weir;
using namespace std::string_view_literals;

TEST_CASE("protobuf: each type of field is written and read") {
    std::string bytes;
    protobuf::Writer out(bytes);
    out.varint(1, 300);
    out.bytes(2, "hi");
    out.fixed32(3, 7);
    out.real(16, 1.5);
    CHECK(bytes == "\x08\xAC\x02\x12\x02hi\x1D\x07\0\0\0\x81\x01\0\0\0\0\0\0\xF8\x3F"sv);

    protobuf::Reader in(bytes);
    protobuf::Field field;
    CHECK((in.next(field) && field.tag() == protobuf::tag(1, protobuf::Type::varint) && field.value == 300));
    CHECK((in.next(field) && field.number == 2 && field.bytes == "hi"));
    CHECK((in.next(field) && field.type == protobuf::Type::fixed32 && field.value == 7 && field.bytes.empty()));
    CHECK((in.next(field) && field.number == 16 && field.as_double() == 1.5));
    CHECK((!in.next(field) && in.ok()));
}

TEST_CASE("protobuf: a nested message gets its length") {
    for (const std::size_t size : {0U, 125U, 126U, 20'000U}) {
        std::string inner, flat, nested;
        protobuf::Writer(inner).bytes(1, std::string(size, 'x'));
        protobuf::Writer(flat).bytes(4, inner);
        protobuf::Writer out(nested);
        const std::size_t opened = out.open(4);
        out.bytes(1, std::string(size, 'x'));
        out.close(opened);
        CHECK(nested == flat);
    }
}

TEST_CASE("protobuf: broken messages end the reader") {
    const auto f = [](std::string_view bytes, bool want) {
        protobuf::Reader in(bytes);
        for (protobuf::Field field; in.next(field);) {
        }
        CHECK((in.ok() == want && in.at_end()));
    };
    f("", true);
    f("\x08\xFF\xFF\xFF\xFF\xFF\xFF\xFF\xFF\xFF\x01", true);
    f("\x08\xFF\xFF\xFF\xFF\xFF\xFF\xFF\xFF\xFF\x02", false);
    f("\x08\x80", false);
    f("\0\0"sv, false);
    f("\x0B", false);
    f("\x0A\x02x", false);
    f("\x0A\xFF\xFF\xFF\xFF\xFF\xFF\xFF\xFF\xFF\x01", false);
    f("\x09xxxxxxx", false);
    f("\x80\x80\x80\x80\x10\x01", false);
}

TEST_CASE("protobuf: zigzag") {
    CHECK(to_zigzag(-1) == 1);
    CHECK(to_zigzag(1) == 2);
    CHECK(from_zigzag(to_zigzag(INT64_MIN)) == INT64_MIN);
    CHECK(from_zigzag(to_zigzag(INT64_MAX)) == INT64_MAX);
}
