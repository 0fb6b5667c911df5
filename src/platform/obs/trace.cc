#include "obs/trace.h"

#include "base/encodings.h"
#include "base/protobuf.h"

#include <cstddef>

namespace weir::obs {
namespace {

// Field numbers are those of opentelemetry/proto/trace/v1/trace.proto and common/v1/common.proto.
void write_attributes(protobuf::Writer& out, std::uint32_t number, const Attributes& attributes) {
    for (const auto& [key, value] : attributes) {
        const std::size_t pair = out.open(number);
        out.bytes(1, key);
        const std::size_t any = out.open(2);
        if (const auto* text = std::get_if<std::string>(&value))
            out.bytes(1, *text);
        else
            out.varint(3, static_cast<std::uint64_t>(std::get<std::int64_t>(value)));
        out.close(any);
        out.close(pair);
    }
}

void write_span(protobuf::Writer& out, const Span& span) {
    constexpr std::uint64_t kind_internal = 1, kind_server = 2, status_error = 2;
    out.bytes(1, span.trace_id);
    out.bytes(2, span.id);
    if (!span.parent_id.empty()) out.bytes(4, span.parent_id);
    out.bytes(5, span.name);
    out.varint(6, span.is_server ? kind_server : kind_internal);
    out.fixed64(7, static_cast<std::uint64_t>(span.start_us) * 1000);
    out.fixed64(8, static_cast<std::uint64_t>(span.end_us) * 1000);
    write_attributes(out, 9, span.attributes);
    if (!span.has_failed) return;
    const std::size_t status = out.open(15);
    out.varint(3, status_error);
    out.close(status);
}

}  // namespace

// version(2)-trace(32)-parent(16)-flags(2) in lower-case hex. Later versions may add fields after a dash.
std::optional<TraceParent> parse_traceparent(std::string_view header) {
    constexpr std::size_t size = 55;
    if (header.size() < size || header.starts_with("ff")) return std::nullopt;
    if (header.size() > size && (header.starts_with("00") || header[size] != '-')) return std::nullopt;
    for (std::size_t i = 0; i < size; ++i) {
        const std::string_view allowed = i == 2 || i == 35 || i == 52 ? "-" : "0123456789abcdef";
        if (allowed.find(header[i]) == std::string_view::npos) return std::nullopt;
    }
    TraceParent parent{from_hex(header.substr(3, 32)).value(), from_hex(header.substr(36, 16)).value(),
                       (from_hex(header.substr(53, 2)).value()[0] & 1) != 0};
    const auto is_zero = [](const std::string& id) { return id.find_first_not_of('\0') == std::string::npos; };
    if (is_zero(parent.trace_id) || is_zero(parent.span_id)) return std::nullopt;
    return parent;
}

std::string encode_spans(const Attributes& resource, std::span<const Span> spans) {
    std::string bytes;
    protobuf::Writer out(bytes);
    const std::size_t resource_spans = out.open(1);
    const std::size_t of_resource = out.open(1);
    write_attributes(out, 1, resource);
    out.close(of_resource);
    const std::size_t scope_spans = out.open(2);
    const std::size_t scope = out.open(1);
    out.bytes(1, "weir");
    out.close(scope);
    for (const Span& span : spans) {
        const std::size_t one = out.open(2);
        write_span(out, span);
        out.close(one);
    }
    out.close(scope_spans);
    out.close(resource_spans);
    return bytes;
}

}  // namespace weir::obs
