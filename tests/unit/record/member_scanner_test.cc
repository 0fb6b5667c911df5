#include "record/member_scanner.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::record {
namespace {

// Gives the members as "path=value", without the values of objects.
std::string members_found(MemberScanner& scanner, std::string_view json, std::size_t room = 10) {
    const std::string padded = std::string(json) + std::string(JsonLookUp::padding_bytes, '"');
    if (!scanner.walk(std::string_view(padded).substr(0, json.size()), room)) return "malformed";
    std::string all;
    for (const MemberScanner::Found& found : scanner.found()) {
        for (const std::string& name : scanner.path(found.member))
            all += "/" + name;
        if (found.value.kind != JsonPiece::Kind::object) all += "=" + std::string(found.value.raw);
        all += ' ';
    }
    return all;
}

TEST_CASE("a member scanner learns members at any depth, and keeps their numbers") {
    MemberScanner scanner;
    CHECK(members_found(scanner, R"({"a":{"b":{"c":1}},"d":[{"e":2}]})") == R"(/a /d=[{"e":2}] /a/b /a/b/c=1 )");
    CHECK(members_found(scanner, R"( {"":null,"d":"x","a":true} )") == R"(/a=true /d="x" /=null )");
    CHECK(members_found(scanner, R"([{"f":1}])").empty());
    CHECK(scanner.members() == 5);
    CHECK_FALSE(scanner.has_left_out());
}

TEST_CASE("a member scanner reads the first of equal names, however they are written") {
    MemberScanner scanner;
    CHECK(members_found(scanner, R"({"\u0061":1,"a":{"b":2},"a":3})", 1) == "/a=1 ");
    CHECK_FALSE(scanner.has_left_out());
}

TEST_CASE("a member scanner learns nothing from what is no JSON") {
    MemberScanner scanner;
    for (const char* text : {R"({"a":1)", R"({"a":1} x)", "{\"a\":\"\xFF\"}", ""})
        CHECK(members_found(scanner, text) == "malformed");
    CHECK(scanner.members() == 0);
}

TEST_CASE("a member scanner says when it has left a member out") {
    MemberScanner full, named;
    CHECK(members_found(full, R"({"a":{"c":1},"b":2})", 2) == "/a /b=2 ");
    CHECK(full.has_left_out());
    CHECK(members_found(named, R"({")" + std::string(MemberScanner::name_bytes_max + 1, 'x') + R"(":1,"b":2})") ==
          "/b=2 ");
    CHECK(named.has_left_out());
}

TEST_CASE("json elements: only a whole array is split") {
    const auto elements_of = [](const std::string& json) -> std::string {
        const std::string padded = json + std::string(JsonLookUp::padding_bytes, ']');
        JsonElements elements;
        if (!elements.split({padded.data(), json.size()})) return "no array";
        std::string all;
        for (const JsonPiece& piece : elements.found())
            all.append(piece.raw).append("|");
        return all;
    };
    CHECK(elements_of(" [ ] ").empty());
    CHECK(elements_of(R"([1, "a,]" ,{"b": [2]},null])") == R"(1|"a,]"|{"b": [2]}|null|)");
    for (const char* const other : {"", "{}", "1", "[", "[1", "[1,", "[1,]", "[,1]", "[1 2]", "[1]]", "[tru]"})
        CHECK(elements_of(other) == "no array");
}

}  // namespace
}  // namespace weir::record
