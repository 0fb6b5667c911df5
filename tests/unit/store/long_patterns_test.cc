#include "base/prng.h"
#include "store/detail/pattern.h"
#include "store/detail/regex_reach.h"
#include "store/flow_format.h"

#include <catch2/catch_test_macros.hpp>
#include <sqlite3.h>

#include <string>

namespace weir::store::detail {
namespace {

TEST_CASE("long patterns: LIKE gives what SQLite's own gives, also at the ends of blocks") {
    Prng chance(7);
    int matched = 0;
    for (int round = 0; round < 600; ++round) {
        std::string text, pattern;
        const std::uint64_t parts = 127 * (1 + chance.below(3)) - 3 + chance.below(7);
        for (std::uint64_t part = 0; part < parts; ++part) {
            const std::string character = chance.below(4) == 0 ? "ß" : chance.below(2) == 0 ? "a" : "b";
            if (chance.below(60) == 0) pattern += '%';
            if (pattern.ends_with('%')) text.append(chance.below(3), 'a');
            pattern += chance.below(10) == 0 ? "_" : character;
            text += chance.below(500) == 0 ? "c" : character;
        }
        if (chance.below(2) == 0) pattern += '%';
        if (chance.below(4) == 0) text += 'b';
        const bool want = sqlite3_strlike(pattern.c_str(), text.c_str(), 0) == 0;
        matched += want ? 1 : 0;
        CAPTURE(pattern, text);
        CHECK(Pattern(PatternKind::like, pattern).matches(text) == std::optional(want));
    }
    CHECK(matched > 100);
    CHECK(matched < 500);
}

TEST_CASE("long patterns: the limit rises with the format, also within a scope") {
    Format in_force = Format::v10;
    {
        const FlowFormatScope scope(in_force);
        CHECK(pattern_bytes_max() == 100);
        in_force = since::long_patterns;
        CHECK(pattern_bytes_max() == 50'000);
        in_force = Format::v10;
    }
    CHECK(pattern_bytes_max() == 50'000);
}

TEST_CASE("long patterns: which regular expressions may read far beyond their match") {
    for (const char* pattern : {R"(\s+)", "<[^>]*>", R"((\d+)-(\d+))", R"(\s+|,)", "(foo|bar)[a-z]+x", R"((\r\n)+)",
                                "[|(]+a", R"(\|.*z)", "(?i)a{2,}b", "[[:alpha:]|]+x", "(?:https?://)\\S+"}) {
        CAPTURE(pattern);
        CHECK(!may_read_ahead(pattern));
    }
    for (const char* pattern :
         {"a.*z|a", "a(.*z)?", "(a.*z)*a", "(a.*|b)z", "a(.{2,}z|)", "((a.*)z)|a", "(a[^z]*z?y)+", "a(b[^z]*)?z|a"}) {
        CAPTURE(pattern);
        CHECK(may_read_ahead(pattern));
    }
}

}  // namespace
}  // namespace weir::store::detail
