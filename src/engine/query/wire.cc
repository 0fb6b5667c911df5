#include "query/wire.h"

#include "base/check.h"
#include "base/message.h"
#include "base/reason.h"
#include "query/row_source.h"

#include <algorithm>
#include <bit>
#include <cstring>

namespace weir::query {
namespace {

constexpr std::size_t sent_warnings_max = 32;

// A reader refuses a frame with more warnings. Those whose code occurs earlier are left out first, because callers
// act on the codes.
Warnings within_limit(Warnings warnings) {
    for (std::size_t i = warnings.size(); i > 0 && warnings.size() > sent_warnings_max; --i)
        if (std::ranges::count(warnings, warnings[i - 1].code, &Warning::code) > 1)
            warnings.erase(warnings.begin() + static_cast<std::ptrdiff_t>(i - 1));
    if (warnings.size() > sent_warnings_max) warnings.resize(sent_warnings_max);
    return warnings;
}

Error broken(std::string_view what) {
    return {Errc::corrupt, concat("the query's process sent a broken ", what)};
}

std::string frame_of(FrameType type, const auto& write_body) {
    std::string bytes;
    const std::size_t start = begin_frame(bytes, type);
    MessageWriter out(bytes);
    write_body(out);
    end_frame(bytes, start);
    return bytes;
}

void owned_field(MessageWriter& out, const OwnedValue& value) {
    put_value(out, borrow(value));
}

void owned_field(MessageReader& in, OwnedValue& owned) {
    bool is_known = true;
    owned = own(get_value(in, is_known));
    in.require(is_known);
}

// A parameter that was sent as true or false is an integer with that word as its text. It travels as a REAL with those
// digits, which needs format 9.
void parameter_field(MessageWriter& out, const OwnedValue& value) {
    const bool is_truth = value.type == store::ValueType::integer && !value.text.empty();
    put_value(out, is_truth ? store::Value{store::ValueType::real, 0, 0, value.text} : borrow(value));
}

void parameter_field(MessageReader& in, OwnedValue& owned) {
    owned_field(in, owned);
    if (owned.type != store::ValueType::real || (owned.text != "true" && owned.text != "false")) return;
    owned.type = store::ValueType::integer;
    owned.integer = owned.text == "true" ? 1 : 0;
}

void row_fields(MessageWriter& out, const std::vector<OwnedValue>& row, std::size_t columns) {
    CHECK(row.size() == columns);
    for (const OwnedValue& value : row)
        owned_field(out, value);
}

void row_fields(MessageReader& in, std::vector<OwnedValue>& row, std::size_t columns) {
    in.require(columns > 0);  // rows of nothing would take no bytes
    while (row.size() < columns && in.ok())
        owned_field(in, row.emplace_back());
}

void query_fields(auto& wire, auto& query) {
    wire(query.sql, query.timeout_ms, query.rows_max, query.now_ms, query.append_ms, query.leader, query.is_admin);
    wire.coded(query.scope, &sql::StreamScope::entries, sql::StreamScope::of_entries);
    wire.list(query.parameters, [&](auto& value) { parameter_field(wire, value); });
    wire.list(query.tables, [&](auto& table) {
        wire(table.name);
        wire.list(table.columns, [&](auto& column) { wire(column.first, column.second); });
        wire.list(table.rows, [&](auto& row) { row_fields(wire, row, table.columns.size()); });
    });
}

constexpr std::uint8_t real_with_digits = 16;  // in the place of a ValueType, for a parameter. Needs format 5

void result_columns_fields(auto& wire, auto& columns) {
    wire.list(columns, [&](auto& column) { wire(column.name, column.type); });
}

bool has_buckets(const std::vector<QueryColumn>& columns) {
    return std::ranges::any_of(columns, [](const QueryColumn& column) { return column.bucket != sql::TimeBucket(); });
}

void bucket_fields(auto& wire, auto& columns) {
    for (auto& column : columns)
        wire(column.bucket.size, column.bucket.zone);
}

void identity_fields(auto& wire, auto& identities) {
    wire.list(identities, [&](auto& identity) { wire(identity); });
}

bool has_binding_fields(const QueryRequest& request) {
    return !request.bindings.empty() || request.has_exact_parameters || request.wants_identities ||
           request.searches_added_digits || request.wants_near_misses || request.extends_timeout ||
           request.scope.is_for_no_customer() || request.refuses_doubts || request.is_for_change;
}

void binding_fields(auto& wire, auto& request) {
    wire.list(request.bindings, [&](auto& one) { wire(one.view, one.encoded); });
    bool is_for_no_customer = request.scope.is_for_no_customer();
    wire.flags(request.has_exact_parameters, request.wants_identities, request.searches_added_digits,
               request.wants_near_misses, request.extends_timeout, is_for_no_customer, request.refuses_doubts,
               request.is_for_change);
    if constexpr (!std::is_const_v<std::remove_reference_t<decltype(request)>>)
        if (is_for_no_customer) request.scope = request.scope.for_no_customer();
    for (auto& table : request.tables)
        identity_fields(wire, table.identities);
}

}  // namespace

char* FrameBuffer::room(std::size_t bytes) {
    if (taken_ > 0) {
        // Not erase(): behind what is filled there is room, and to move that takes longer than a short query.
        std::memmove(bytes_.data(), bytes_.data() + taken_, filled_ - taken_);
        filled_ -= taken_;
        taken_ = 0;
    }
    if (bytes_.size() < filled_ + bytes) bytes_.resize(filled_ + bytes);
    return bytes_.data() + filled_;
}

Result<std::optional<Frame>> FrameBuffer::next() {
    constexpr std::size_t head = sizeof(le32);
    const std::string_view waiting = std::string_view(bytes_).substr(taken_, filled_ - taken_);
    if (waiting.size() < head) return std::optional<Frame>();
    const std::size_t size = WireReader(waiting).u32();
    if (size == 0 || size > bytes_max_) return broken("frame length");
    if (waiting.size() < head + size) return std::optional<Frame>();
    taken_ += head + size;
    const auto type = static_cast<std::uint8_t>(waiting[head]);
    if (type < 1 || type > static_cast<std::uint8_t>(FrameType::spill)) return broken("frame type");
    return std::optional<Frame>(Frame{static_cast<FrameType>(type), waiting.substr(head + 1, size - 1)});
}

std::size_t begin_frame(std::string& out, FrameType type) {
    const std::size_t start = out.size();
    WireWriter writer(out);
    writer.u32(0);
    writer.u8(static_cast<std::uint8_t>(type));
    return start;
}

void end_frame(std::string& out, std::size_t start) {
    const std::size_t size = out.size() - start - sizeof(le32);
    CHECK(size <= frame_bytes_max);
    const le32 length(static_cast<std::uint32_t>(size));
    std::memcpy(out.data() + start, &length, sizeof length);
}

void put_value(WireWriter& writer, const store::Value& value) {
    if (value.type == store::ValueType::real && !value.text.empty()) {
        writer.u8(real_with_digits);
        writer.u64(std::bit_cast<std::uint64_t>(value.real));
        return writer.bytes(value.text);
    }
    writer.u8(static_cast<std::uint8_t>(value.type));
    switch (value.type) {
        case store::ValueType::null:
            return;
        case store::ValueType::integer:
            return writer.i64(value.integer);
        case store::ValueType::real:
            return writer.u64(std::bit_cast<std::uint64_t>(value.real));
        case store::ValueType::text:
        case store::ValueType::blob:
            return writer.bytes(value.text);
    }
}

store::Value get_value(WireReader& reader, bool& ok) {
    const std::uint8_t type = reader.u8();
    if (type == real_with_digits)
        return {store::ValueType::real, 0, std::bit_cast<double>(reader.u64()), reader.bytes()};
    switch (static_cast<store::ValueType>(type)) {
        case store::ValueType::null:
            return {};
        case store::ValueType::integer:
            return store::Value::of(reader.i64());
        case store::ValueType::real:
            return store::Value::of(std::bit_cast<double>(reader.u64()));
        case store::ValueType::text:
            return store::Value::of(reader.bytes());
        case store::ValueType::blob:
            return store::Value::of_blob(reader.bytes());
    }
    ok = false;
    return {};
}

std::string hello_frame(const Hello& hello) {
    return frame_of(FrameType::hello,
                    [&](MessageWriter& out) { out(hello.memory_bytes, hello.fingerprint_seed, hello.threads); });
}

Result<Hello> read_hello(std::string_view body) {
    MessageReader in(body);
    Hello hello;
    in(hello.memory_bytes, hello.fingerprint_seed, hello.threads);
    if (!in.is_whole()) return broken("hello");
    return hello;
}

std::string query_frame(const QueryRequest& request) {
    return frame_of(FrameType::query, [&](MessageWriter& out) {
        query_fields(out, request);
        // Version 0.9 refuses a query whose last fields have only defaults.
        const bool has_series_field = request.series_rows_max > 0 || has_binding_fields(request);
        if (request.wants_buckets || !request.time_zone.empty() || has_series_field)
            out(request.time_zone, request.wants_buckets);
        if (has_series_field) out(request.series_rows_max);
        if (has_binding_fields(request)) binding_fields(out, request);
        if (request.has_exact_parameters && request.amount_parameters != 0) out(request.amount_parameters);
    });
}

Result<QueryRequest> read_query(std::string_view body) {
    MessageReader in(body);
    QueryRequest request;
    query_fields(in, request);
    if (in.goes_on()) {
        in(request.time_zone, request.wants_buckets);
        in.require(request.wants_buckets || !request.time_zone.empty() || in.goes_on());
    }
    if (in.goes_on()) {
        in(request.series_rows_max);
        in.require(request.series_rows_max > 0 || (request.series_rows_max == 0 && in.goes_on()));
    }
    if (in.goes_on()) {
        binding_fields(in, request);
        in.require(has_binding_fields(request));
    }
    if (in.goes_on()) {
        in(request.amount_parameters);
        in.require(request.has_exact_parameters && request.amount_parameters != 0);
    }
    for (const TableRows& table : request.tables)
        in.require(!table.columns.empty());
    if (!in.is_whole()) return broken("query");
    return request;
}

std::string columns_frame(const std::vector<QueryColumn>& columns) {
    return frame_of(FrameType::columns, [&](MessageWriter& out) {
        result_columns_fields(out, columns);
        if (has_buckets(columns)) bucket_fields(out, columns);
    });
}

Result<std::vector<QueryColumn>> read_columns(std::string_view body) {
    MessageReader in(body);
    const std::uint32_t count = WireReader(body).u32();
    in.require(count > 0 && count <= result_columns_max);
    std::vector<QueryColumn> columns;
    result_columns_fields(in, columns);
    if (in.goes_on()) {
        bucket_fields(in, columns);
        in.require(has_buckets(columns));
    }
    if (!in.is_whole()) return broken("list of columns");
    return columns;
}

std::string scan_frame(ObjectId stream, bool searches_text) {
    return frame_of(FrameType::scan, [&](MessageWriter& out) {
        out.u64(stream.packed());
        out.flags(searches_text);
    });
}

std::string done_frame(LogIndex applied, bool truncated, const Warnings& warnings, bool met_damaged_column_file,
                       const std::vector<std::string>& identities) {
    return frame_of(FrameType::done, [&](MessageWriter& out) {
        out(applied);
        const bool has_identities = !identities.empty();
        out.flags(truncated, met_damaged_column_file, has_identities);
        if (has_identities) identity_fields(out, identities);
        for (const Warning& warning : within_limit(warnings))
            out(sent_warning(warning));
    });
}

Result<Done> read_done(std::string_view body) {
    MessageReader in(body);
    Done done;
    in(done.applied);
    bool has_identities = false;
    in.flags(done.truncated, done.met_damaged_column_file, has_identities);
    if (has_identities) identity_fields(in, done.identities);
    in.require(has_identities != done.identities.empty());
    constexpr std::size_t bytes_max = 512, search_bytes_max = 8192;
    while (in.goes_on() && done.warnings.size() < sent_warnings_max) {
        Warning& warning = done.warnings.emplace_back(received_warning(in.bytes()).value());
        warning.text.resize(std::min(warning.text.size(), bytes_max));
        if (warning.instead.size() > search_bytes_max) warning.instead.clear();
    }
    if (!in.is_whole()) return broken("end of a result");
    return done;
}

std::string spill_frame(std::uint64_t bytes) {
    return frame_of(FrameType::spill, [&](MessageWriter& out) { out(bytes); });
}

Error out_of_query_memory() {
    return with_reason(
        Reason::out_of_memory,
        {Errc::too_large,
         "the query exceeded its memory limit: read fewer events with WHERE, aggregate in a view, or raise "
         "limits.query_memory"});
}

std::string error_frame(const Error& error) {
    constexpr std::size_t detail_bytes_max = 4096;
    return frame_of(FrameType::error, [&](MessageWriter& out) {
        out(error.code, error.position, error.os_errno, error.detail.substr(0, detail_bytes_max));
        if (error.reason != Reason::none) out(error.reason, error.subject.substr(0, detail_bytes_max));
    });
}

Error decode_error(std::string_view body) {
    MessageReader in(body);
    Error error;
    in(error.code, error.position, error.os_errno, error.detail);
    if (in.goes_on()) in(error.reason, error.subject);
    if (!in.is_whole() || error.code > Errc::shutting_down) return broken("error");
    if (error.position < -1) error.position = -1;
    return error;
}

Result<bool> RowsReader::next(std::vector<store::Value>& values) {
    if (left_ == 0) {
        if (!reader_.ok() || !reader_.at_end()) return broken("row");
        return false;
    }
    --left_;
    values.clear();
    bool ok = true;
    for (std::size_t i = 0; i < columns_ && ok; ++i)
        values.push_back(get_value(reader_, ok));
    if (!ok || !reader_.ok()) return broken("row");
    return true;
}

std::string_view part_of(const store::Value& value) {
    const std::string_view text = value.text;
    if (text.size() <= part_bytes_max) return text;
    const auto goes_on = [text](std::size_t at) { return (static_cast<unsigned char>(text[at]) & 0xc0) == 0x80; };
    std::size_t end = part_bytes_max;
    while (value.type == store::ValueType::text && end > part_bytes_max - 3 && goes_on(end))
        --end;
    // No character is that long: it is no UTF-8.
    return text.substr(0, value.type == store::ValueType::text && goes_on(end) ? part_bytes_max : end);
}

std::string part_frame(const RowPart& part) {
    return frame_of(FrameType::part, [&](MessageWriter& out) {
        out.u32(static_cast<std::uint32_t>(part.column));
        out.flags(part.begins, part.ends, part.is_json);
        put_value(out, part.value);
    });
}

Result<RowPart> PartsReader::next(std::string_view body, std::size_t columns) {
    MessageReader in(body);
    RowPart part;
    part.column = in.u32();
    bool ok = in.flags(part.begins, part.ends, part.is_json) == 0;
    part.value = get_value(in, ok);
    const bool is_long = part.value.type == store::ValueType::text || part.value.type == store::ValueType::blob;
    ok = ok && in.is_whole() && part.column == column_ && column_ < columns && part.begins != is_amid_value_ &&
         (is_long || (part.begins && part.ends));
    if (ok && is_amid_value_) ok = part.value.type == last_.value.type && part.is_json == last_.is_json;
    if (!ok) return broken("part of a row");
    last_ = part;
    last_.value.text = {};
    is_amid_value_ = !part.ends;
    if (part.ends) column_ = column_ + 1 == columns ? 0 : column_ + 1;
    return part;
}

}  // namespace weir::query
