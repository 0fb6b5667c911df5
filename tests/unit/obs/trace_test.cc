#include "obs/trace.h"

#include "base/encodings.h"

#include <catch2/catch_test_macros.hpp>

#include <string>

namespace weir::obs {
namespace {

TEST_CASE("traceparent: only the form of the specification counts") {
    const std::string trace = "0af7651916cd43dd8448eb211c80319c", span = "b7ad6b7169203331";
    const std::string ids = '-' + trace + '-' + span + '-';
    const TraceParent parent = parse_traceparent("00" + ids + "03").value();
    CHECK(to_hex(parent.trace_id) == trace);
    CHECK(to_hex(parent.span_id) == span);
    CHECK(parent.is_sampled);
    CHECK_FALSE(parse_traceparent("00" + ids + "02").value().is_sampled);
    CHECK(parse_traceparent("01" + ids + "01-more"));
    for (const std::string& bad :
         {std::string(), "00" + ids + "0", "00" + ids + "01-more", "01" + ids + "011", "ff" + ids + "01",
          "00" + ids + "0A", "00" + ids + "0g", "00-" + std::string(32, '0') + '-' + span + "-01",
          "00-" + trace + '-' + std::string(16, '0') + "-01", "00_" + trace + '-' + span + "-01"}) {
        INFO(bad);
        CHECK_FALSE(parse_traceparent(bad));
    }
}

}  // namespace
}  // namespace weir::obs
