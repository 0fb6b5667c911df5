#include "query/wire.h"

#include "base/check.h"

#include <algorithm>
#include <bit>
#include <cstring>

namespace weir::query {
namespace {

Error broken(std::string_view what) {
    return {Errc::corrupt, "the query's process sent a broken " + std::string(what)};
}

// Codes that a worker may report; anything else it says is broken.
bool is_code(std::uint8_t code) {
    return code <= static_cast<std::uint8_t>(Errc::shutting_down);
}

enum DoneFlag : std::uint8_t { done_is_truncated = 1, done_met_damage = 2 };
enum PartFlag : std::uint8_t { part_begins = 1, part_ends = 2, part_is_json = 4 };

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
    le32 length;
    std::memcpy(&length, waiting.data(), head);
    const std::size_t size = std::uint32_t{length};
    if (size == 0 || size > bytes_max_) return broken("frame length");
    if (waiting.size() < head + size) return std::optional<Frame>();
    taken_ += head + size;
    const auto type = static_cast<std::uint8_t>(waiting[head]);
    if (type < 1 || type > static_cast<std::uint8_t>(FrameType::part)) return broken("frame type");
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
    if (type > static_cast<std::uint8_t>(store::ValueType::blob)) {
        ok = false;
        return {};
    }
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
    return {};
}

std::string hello_frame(const Hello& hello) {
    std::string out;
    const std::size_t start = begin_frame(out, FrameType::hello);
    WireWriter writer(out);
    writer.u64(hello.memory_bytes);
    writer.u64(hello.fingerprint_seed);
    end_frame(out, start);
    return out;
}

Result<Hello> read_hello(std::string_view body) {
    WireReader reader(body);
    Hello hello;
    hello.memory_bytes = reader.u64();
    hello.fingerprint_seed = reader.u64();
    if (!reader.ok() || !reader.at_end()) return broken("hello");
    return hello;
}

std::string query_frame(const QueryRequest& request) {
    std::string out;
    const std::size_t start = begin_frame(out, FrameType::query);
    WireWriter writer(out);
    writer.bytes(request.sql);
    writer.i64(request.timeout_ms);
    writer.i64(request.rows_max);
    writer.i64(request.now_ms);
    writer.i64(request.append_ms);
    writer.bytes(request.leader);
    writer.u8(request.is_admin ? 1 : 0);
    writer.u32(static_cast<std::uint32_t>(request.scope.patterns().size()));
    for (const std::string& pattern : request.scope.patterns())
        writer.bytes(pattern);
    writer.u32(static_cast<std::uint32_t>(request.parameters.size()));
    const auto put_owned = [&](const OwnedValue& value) {
        put_value(writer, {value.type, value.integer, value.real, value.text});
    };
    std::ranges::for_each(request.parameters, put_owned);
    writer.u32(static_cast<std::uint32_t>(request.tables.size()));
    for (const TableRows& table : request.tables) {
        writer.bytes(table.name);
        writer.u32(static_cast<std::uint32_t>(table.columns.size()));
        for (const auto& [name, type] : table.columns) {
            writer.bytes(name);
            writer.bytes(type);
        }
        writer.u32(static_cast<std::uint32_t>(table.rows.size()));
        for (const auto& row : table.rows) {
            CHECK(row.size() == table.columns.size());
            std::ranges::for_each(row, put_owned);
        }
    }
    end_frame(out, start);
    return out;
}

Result<QueryRequest> read_query(std::string_view body) {
    WireReader reader(body);
    QueryRequest request;
    request.sql = reader.bytes();
    request.timeout_ms = reader.i64();
    request.rows_max = reader.i64();
    request.now_ms = reader.i64();
    request.append_ms = reader.i64();
    request.leader = reader.bytes();
    request.is_admin = reader.u8() != 0;
    std::vector<std::string> patterns;
    for (std::uint32_t left = reader.u32(); left > 0 && reader.ok(); --left)
        patterns.emplace_back(reader.bytes());
    if (!patterns.empty()) {
        auto scope = sql::StreamScope::of(std::move(patterns));
        if (!scope) return broken("query");
        request.scope = std::move(scope).value();
    }
    const std::uint32_t count = reader.u32();
    if (count > reader.left()) return broken("query");  // a value takes a byte at least
    bool ok = true;
    const auto get_owned = [&] {
        const store::Value value = get_value(reader, ok);
        return OwnedValue{value.type, value.integer, value.real, std::string(value.text)};
    };
    for (std::uint32_t i = 0; i < count && ok && reader.ok(); ++i)
        request.parameters.push_back(get_owned());
    for (std::uint32_t tables = reader.u32(); tables > 0 && ok && reader.ok(); --tables) {
        TableRows& table = request.tables.emplace_back();
        table.name = reader.bytes();
        for (std::uint32_t columns = reader.u32(); columns > 0 && reader.ok(); --columns) {
            std::string name(reader.bytes());
            table.columns.emplace_back(std::move(name), reader.bytes());
        }
        if (table.columns.empty()) return broken("query");  // rows of nothing would take no bytes
        for (std::uint32_t rows = reader.u32(); rows > 0 && ok && reader.ok(); --rows) {
            auto& row = table.rows.emplace_back();
            for (std::size_t i = 0; i < table.columns.size() && ok && reader.ok(); ++i)
                row.push_back(get_owned());
        }
    }
    if (!ok || !reader.ok() || !reader.at_end()) return broken("query");
    return request;
}

std::string columns_frame(const std::vector<QueryColumn>& columns) {
    std::string out;
    const std::size_t start = begin_frame(out, FrameType::columns);
    WireWriter writer(out);
    writer.u32(static_cast<std::uint32_t>(columns.size()));
    for (const QueryColumn& column : columns) {
        writer.bytes(column.name);
        writer.bytes(column.type);
    }
    end_frame(out, start);
    return out;
}

Result<std::vector<QueryColumn>> read_columns(std::string_view body) {
    WireReader reader(body);
    const std::uint32_t count = reader.u32();
    if (count == 0 || count > result_columns_max) return broken("list of columns");
    std::vector<QueryColumn> columns;
    for (std::uint32_t i = 0; i < count && reader.ok(); ++i) {
        QueryColumn column;
        column.name = reader.bytes();
        column.type = reader.bytes();
        columns.push_back(std::move(column));
    }
    if (!reader.ok() || !reader.at_end()) return broken("list of columns");
    return columns;
}

std::string done_frame(LogIndex applied, bool truncated, const std::vector<std::string>& warnings,
                       bool met_damaged_column_file) {
    std::string out;
    const std::size_t start = begin_frame(out, FrameType::done);
    WireWriter writer(out);
    writer.u64(applied.value);
    writer.u8(static_cast<std::uint8_t>((truncated ? done_is_truncated : 0) |
                                        (met_damaged_column_file ? done_met_damage : 0)));
    for (const std::string& warning : warnings)
        writer.bytes(warning);
    end_frame(out, start);
    return out;
}

Result<Done> read_done(std::string_view body) {
    WireReader reader(body);
    Done done;
    done.applied = LogIndex(reader.u64());
    const std::uint8_t flags = reader.u8();
    done.truncated = (flags & done_is_truncated) != 0;
    done.met_damaged_column_file = (flags & done_met_damage) != 0;
    constexpr std::size_t count_max = 32, bytes_max = 512;
    while (reader.ok() && !reader.at_end() && done.warnings.size() < count_max)
        done.warnings.emplace_back(reader.bytes().substr(0, bytes_max));
    if (!reader.ok() || !reader.at_end()) return broken("end of a result");
    return done;
}

std::string error_frame(const Error& error) {
    constexpr std::size_t detail_bytes_max = 4096;
    std::string out;
    const std::size_t start = begin_frame(out, FrameType::error);
    WireWriter writer(out);
    writer.u8(static_cast<std::uint8_t>(error.code));
    writer.i64(error.position);
    writer.i32(error.os_errno);
    writer.bytes(std::string_view(error.detail).substr(0, detail_bytes_max));
    end_frame(out, start);
    return out;
}

Error decode_error(std::string_view body) {
    WireReader reader(body);
    Error error;
    const std::uint8_t code = reader.u8();
    error.position = reader.i64();
    error.os_errno = reader.i32();
    error.detail = reader.bytes();
    if (!reader.ok() || !reader.at_end() || !is_code(code)) return broken("error");
    error.code = static_cast<Errc>(code);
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
    std::string out;
    const std::size_t start = begin_frame(out, FrameType::part);
    WireWriter writer(out);
    writer.u32(static_cast<std::uint32_t>(part.column));
    const int flags = (part.begins ? part_begins : 0) | (part.ends ? part_ends : 0) | (part.is_json ? part_is_json : 0);
    writer.u8(static_cast<std::uint8_t>(flags));
    put_value(writer, part.value);
    end_frame(out, start);
    return out;
}

Result<RowPart> PartsReader::next(std::string_view body, std::size_t columns) {
    WireReader reader(body);
    RowPart part;
    part.column = reader.u32();
    const std::uint8_t flags = reader.u8();
    part.begins = (flags & part_begins) != 0;
    part.ends = (flags & part_ends) != 0;
    part.is_json = (flags & part_is_json) != 0;
    bool ok = true;
    part.value = get_value(reader, ok);
    const bool is_long = part.value.type == store::ValueType::text || part.value.type == store::ValueType::blob;
    ok = ok && reader.ok() && reader.at_end() && flags <= (part_begins | part_ends | part_is_json) &&
         part.column == column_ && column_ < columns && part.begins != is_amid_value_ &&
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
