// Traces: the `traceparent` header (W3C Trace Context), and spans as an OTLP export request in Protobuf.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

namespace weir::obs {

struct TraceParent {
    std::string trace_id;  // 16 bytes; empty: the request begins a new trace
    std::string span_id;   // 8 bytes
    bool is_sampled = false;
};
// nullopt: not valid, which counts as no header.
std::optional<TraceParent> parse_traceparent(std::string_view header);

using Attributes = std::vector<std::pair<std::string, std::variant<std::string, std::int64_t>>>;

struct Span {
    std::string trace_id, id;
    std::string parent_id;  // empty: none
    std::string name;
    std::int64_t start_us = 0, end_us = 0;  // of the Unix epoch
    bool is_server = false;                 // otherwise internal
    bool has_failed = false;
    Attributes attributes = {};  // UTF-8
};

// An ExportTraceServiceRequest.
std::string encode_spans(const Attributes& resource, std::span<const Span> spans);

}  // namespace weir::obs
