#include "adapters/mysql_events.h"

#include "base/ascii.h"
#include "base/number_text.h"
#include "record/compress.h"
#include "record/inflate.h"

#include <algorithm>
#include <array>
#include <bit>

namespace weir::adapters::mysql {
namespace {

constexpr std::size_t header_bytes = 19, checksum_bytes = 4;

enum class EventType : std::uint8_t {
    query = 2,
    stop = 3,
    rotate = 4,
    intvar = 5,
    append_block = 9,
    delete_file = 11,
    rand = 13,
    user_variable = 14,
    format = 15,
    xid = 16,
    begin_load = 17,
    execute_load = 18,
    table_map = 19,
    insert_v1 = 23,
    update_v1 = 24,
    remove_v1 = 25,
    incident = 26,
    heartbeat = 27,
    ignorable = 28,
    rows_query = 29,
    insert = 30,
    update = 31,
    remove = 32,
    gtid = 33,
    anonymous_gtid = 34,
    previous_gtids = 35,
    transaction_context = 36,
    view_change = 37,
    xa_prepare = 38,
    partial_update = 39,
    payload = 40,
    tagged_gtid = 42,
    // MariaDB's
    annotation = 160,
    checkpoint = 161,
    domain_gtid = 162,
    gtid_list = 163,
    start_encryption = 164,
    compressed_query = 165,
    compressed_insert = 166,
    compressed_update = 167,
    compressed_remove = 168,
};

Error bad_event(std::string_view what) {
    return make_error(Errc::invalid_argument, "the binlog has ", what, " that cannot be read");
}

// zlib's CRC-32.
std::uint32_t event_checksum(std::string_view bytes) {
    static constexpr auto table = [] {
        std::array<std::uint32_t, 256> entries{};
        for (std::uint32_t byte = 0; byte < entries.size(); byte++) {
            entries[byte] = byte;
            for (int bit = 0; bit < 8; bit++)
                entries[byte] = entries[byte] >> 1 ^ ((entries[byte] & 1) != 0 ? 0xedb88320 : 0);
        }
        return entries;
    }();
    std::uint32_t sum = UINT32_MAX;
    for (const char byte : bytes)
        sum = table[(sum ^ static_cast<std::uint8_t>(byte)) & 0xff] ^ sum >> 8;
    return ~sum;
}

bool has_bit(std::string_view bits, std::size_t at) {
    return (bits[at / 8] >> (at % 8) & 1) != 0;
}

// Reads a variable-length integer. The number of trailing 1 bits in the first byte is the number of bytes that follow.
std::uint64_t serialized_number(ByteReader& in) {
    const std::uint8_t first = in.u8();
    const auto more = static_cast<unsigned>(std::countr_one(first));
    return more == 8 ? in.u64() : (in.little(more) << 8 | first) >> (more + 1);
}

// The event's fields are numbered: 0 flags, 1 UUID, 2 number, 3 tag.
bool read_tagged_gtid(ByteReader& in, Gtid& gtid) {
    for (int skipped = 0; skipped < 5; skipped++)  // version, size, last field that is needed; field 0
        serialized_number(in);
    if (serialized_number(in) != 1) return false;
    for (int byte = 0; byte < 16; byte++)
        gtid.uuid += static_cast<char>(serialized_number(in));
    if (serialized_number(in) != 2) return false;
    gtid.number = serialized_number(in) >> 1;  // the lowest bit is its sign
    if (serialized_number(in) == 3) gtid.tag = in.take(serialized_number(in));
    return gtid.tag.size() <= 32 && is_word_with(gtid.tag, "_") && (gtid.tag.empty() || !is_digit(gtid.tag[0]));
}

// Makes the rest of `in` the event's body. Returns false if it cannot be inflated within the limit.
bool take_body(ByteReader& in, bool is_compressed, Event& event) {
    if (is_compressed) in.take(in.u8() & 7U);  // the size
    event.body = in.rest();
    if (!is_compressed) return true;
    Result<std::string> inflated = record::undeflate_body(event.body, inflated_bytes_max);
    if (inflated) event.body = event.inflated = std::move(inflated.value());
    return inflated.has_value();
}

void read_query(ByteReader& in, bool is_compressed, Event& event) {
    in.u32();  // the session
    event.duration_s = in.u32();
    const std::uint8_t schema_bytes = in.u8();
    in.u16();  // an error
    ByteReader variables(in.take(in.u16()));
    std::uint8_t variable = variables.u8();
    if (variable == 0) variables.u32(), variable = variables.u8();
    event.sql_mode = variable == 1 ? variables.u64() : 0;
    event.schema = in.take(schema_bytes);
    in.u8();
    event.kind = take_body(in, is_compressed, event) ? Event::Kind::statement : Event::Kind::text_write;
}

// `first`: the type of an insert in the same version. Update and remove follow it.
void read_rows(ByteReader& in, EventType first, bool is_mariadb, Event& event) {
    constexpr std::uint16_t ignores_foreign_keys = 2, logs_cascades = 16;
    constexpr std::array kinds{Event::Kind::insert, Event::Kind::update, Event::Kind::remove};
    event.kind = kinds.at(event.type - static_cast<std::size_t>(first));
    event.table_id = in.little(6);
    event.hides_cascades = (in.u16() & (is_mariadb ? ignores_foreign_keys : ignores_foreign_keys | logs_cascades)) == 0;
    if (first == EventType::insert) in.take(in.u16() - std::size_t{2});
    event.column_count = std::min<std::size_t>(in.packed(), columns_max + 1);
    event.has_all_columns = true;
    for (int image = event.kind == Event::Kind::update ? 2 : 1; image > 0; image--) {
        const std::string_view present = in.take((event.column_count + 7) / 8);
        for (std::size_t c = 0; c < event.column_count && in.ok(); c++)
            event.has_all_columns &= has_bit(present, c);
    }
    if (!take_body(in, first == EventType::compressed_insert, event)) event.kind = Event::Kind::unreadable_rows;
}

void read_payload(ByteReader& in, Event& event) {
    constexpr std::uint64_t compression_field = 2, zstd = 0, none = 255;
    std::uint64_t compression = none;
    for (std::uint64_t field = in.packed(); field != 0; field = in.packed())
        if (ByteReader value(in.packed_text()); field == compression_field) compression = value.packed();
    event.body = in.rest();
    event.kind = compression == none ? Event::Kind::payload : Event::Kind::unreadable;
    if (compression != zstd) return;
    Result<std::string> inflated = record::inflate(record::Codec::zstd, event.body, inflated_bytes_max);
    if (!inflated) return;
    event.body = event.inflated = std::move(inflated.value());
    event.kind = Event::Kind::payload;
}

// Returns false if the body is not what its type says.
bool read_body(ByteReader& in, bool is_mariadb, Event& event) {
    using enum EventType;
    using Kind = Event::Kind;
    constexpr std::uint8_t is_standalone = 1, is_prepared_xa = 64;
    switch (const auto type = static_cast<EventType>(event.type)) {
        case query:
        case compressed_query:
            read_query(in, type == compressed_query, event);
            break;
        case rotate:
        case heartbeat:
            event.kind = Kind::position;
            event.is_heartbeat = type == heartbeat;
            if (type == rotate) event.end = static_cast<std::uint32_t>(std::min<std::uint64_t>(in.u64(), UINT32_MAX));
            event.file = file_number(in.rest());
            break;
        case table_map:
            event.kind = Kind::table_map;
            event.table_id = in.little(6);
            in.u16();
            event.schema = in.take(in.u8());
            in.u8();
            event.table = in.take(in.u8());
            in.u8();
            event.body = in.rest();
            break;
        case insert_v1:
        case update_v1:
        case remove_v1:
        case insert:
        case update:
        case remove:
        case compressed_insert:
        case compressed_update:
        case compressed_remove:
            read_rows(in,
                      type < insert              ? insert_v1
                      : type < compressed_insert ? insert
                                                 : compressed_insert,
                      is_mariadb, event);
            break;
        case partial_update:
            event.kind = Kind::unreadable_rows;
            event.table_id = in.little(6);
            break;
        case gtid:
            event.kind = Kind::gtid;
            in.u8();
            event.gtid.uuid = in.take(16);
            event.gtid.number = in.u64();
            break;
        case tagged_gtid:
            event.kind = Kind::gtid;
            return read_tagged_gtid(in, event.gtid);
        case domain_gtid: {
            event.kind = Kind::gtid;
            event.gtid.number = in.u64();
            event.gtid.domain = in.u32();
            const std::uint8_t flags = in.u8();
            event.has_begun = (flags & is_standalone) == 0;
            event.is_xa = (flags & is_prepared_xa) != 0;
            break;
        }
        case anonymous_gtid:
            event.kind = Kind::anonymous;
            break;
        case xid:
            event.kind = Kind::commit;
            break;
        case xa_prepare:
            event.kind = Kind::prepare;
            event.is_committed = in.u8() != 0;
            break;
        case payload:
            read_payload(in, event);
            break;
        case incident:
            event.kind = Kind::unreadable;
            break;
        case execute_load:
            event.kind = Kind::text_write;
            break;
        case stop:
        case intvar:
        case append_block:
        case delete_file:
        case rand:
        case user_variable:
        case format:
        case begin_load:
        case ignorable:
        case rows_query:
        case previous_gtids:
        case transaction_context:
        case view_change:
        case annotation:
        case checkpoint:
        case gtid_list:
        case start_encryption:
            event.kind = Kind::ignored;
            break;
    }
    return true;
}

void read_column_sizes(ByteReader& in, LoggedColumn& column) {
    using enum ColumnType;
    const ColumnType type = column.type;
    if (type == timestamp || type == datetime || type == time) {
        column.scale = in.u8();
    } else if (type == single || type == real || type == blob || type == compressed_blob || type == geometry ||
               type == json || type == vector) {
        column.size = in.u8();
    } else if (type == varchar || type == compressed_varchar) {
        column.size = in.u16();
    } else if (type == decimal) {
        column.size = in.u8();
        column.scale = in.u8();
    } else if (type == bit) {
        column.size = in.u8() > 0 ? 1 : 0;
        column.size += in.u8();
    } else if (type == fixed) {
        // The first byte is the real type. Its bits 4 and 5 also hold the two high bits of the size, inverted.
        const std::uint8_t first = in.u8();
        column.size = in.u8() | ((first & 0x30U) ^ 0x30U) << 4;
        if (const auto own = static_cast<ColumnType>(first); own == label || own == set) column.type = own;
    }
}

// The columns grouped by type. Most fields of a table map's optional metadata have entries for only one of these
// groups.
struct CountedColumns {
    std::vector<LoggedColumn*> numbers, texts, enums, sets, labelled;

    void add(LoggedColumn& column, bool is_mariadb) {
        using enum ColumnType;
        const auto is = [&column](std::initializer_list<ColumnType> types) {
            return std::ranges::count(types, column.type) > 0;
        };
        if (is({tiny, small, medium, integer, big, single, real, decimal, year})) numbers.push_back(&column);
        if (is({varchar, fixed, blob, vector, compressed_blob, compressed_varchar}) || (is_mariadb && is({geometry})))
            texts.push_back(&column);
        if (is({label, set})) labelled.push_back(&column);
        if (is({label, set})) (is({label}) ? enums : sets).push_back(&column);
    }
};

// The field has either one collation for each column, or a default collation followed by the exceptions.
bool read_collations(ByteReader& in, const std::vector<LoggedColumn*>& columns, bool has_default) {
    const std::uint64_t usual = has_default ? in.packed() : 0;
    for (LoggedColumn* column : columns)
        column->collation = static_cast<std::uint32_t>(has_default ? usual : in.packed());
    while (has_default && !in.at_end()) {
        const std::uint64_t at = in.packed();
        if (at >= columns.size()) return false;
        columns[at]->collation = static_cast<std::uint32_t>(in.packed());
    }
    return in.at_end();
}

bool read_metadata(std::uint8_t field, ByteReader& in, std::vector<LoggedColumn>& columns,
                   const CountedColumns& counted) {
    constexpr std::uint8_t signs = 1, default_collation = 2, collations = 3, names = 4, set_labels = 5, enum_labels = 6,
                           default_label_collation = 10, label_collations = 11;
    if (field == signs) {
        const std::string_view bits = in.take((counted.numbers.size() + 7) / 8);
        for (std::size_t n = 0; n < counted.numbers.size() && in.ok(); n++)
            counted.numbers[n]->is_unsigned = has_bit(bits, n ^ 7);
    } else if (field == default_collation || field == collations) {
        return read_collations(in, counted.texts, field == default_collation);
    } else if (field == default_label_collation || field == label_collations) {
        return read_collations(in, counted.labelled, field == default_label_collation);
    } else if (field == names) {
        for (LoggedColumn& column : columns)
            column.name = in.packed_text();
    } else if (field == set_labels || field == enum_labels) {
        for (LoggedColumn* column : field == set_labels ? counted.sets : counted.enums)
            for (std::uint64_t count = in.packed(); count > 0 && in.ok(); count--)
                if (column->labels.emplace_back(in.packed_text()); column->labels.size() > UINT16_MAX) return false;
    }
    return true;
}

}  // namespace

Status EventDecoder::read(std::string_view bytes, Event& event) {
    constexpr std::uint16_t is_of_session = 4, is_ignorable = 0x80;
    if (bytes.size() < header_bytes) return bad_event("an event");
    ByteReader header(bytes);
    event = {};
    event.time_ms = std::int64_t{header.u32()} * 1000;
    event.type = header.u8();
    event.gtid.server = header.u32();
    header.u32();
    event.end = header.u32();
    const std::uint16_t flags = header.u16();
    event.may_use_temporary = (flags & is_of_session) != 0;
    event.kind = (flags & is_ignorable) != 0 ? Event::Kind::ignored : Event::Kind::unknown;
    if (event.type == static_cast<std::uint8_t>(EventType::format)) {
        has_checksums_ = bytes[bytes.size() - checksum_bytes - 1] == 1;
    } else if (has_checksums_) {
        if (header.left() < checksum_bytes) return bad_event("an event");
        const std::uint32_t sent = ByteReader(bytes.substr(bytes.size() - checksum_bytes)).u32();
        bytes.remove_suffix(checksum_bytes);
        if (event_checksum(bytes) != sent) return Error{Errc::io, "an event of the binlog has a wrong checksum"};
    }
    ByteReader in(bytes.substr(header_bytes));
    if (read_body(in, is_mariadb_, event) && in.ok()) return {};
    return bad_event(concat("an event of type ", event.type));
}

std::string_view take_event(std::string_view& events) {
    ByteReader header(events);
    header.take(9);
    const std::string_view event = events.substr(0, std::max<std::size_t>(header.u32(), header_bytes));
    events.remove_prefix(event.size());
    return event;
}

std::uint32_t file_number(std::string_view name) {
    return leading_number<std::uint32_t>(name.substr(name.rfind('.') + 1));
}

Result<std::vector<LoggedColumn>> logged_columns(std::string_view body, bool is_mariadb) {
    ByteReader in(body);
    const std::string_view types = in.packed_text();
    if (types.empty() || types.size() > columns_max) return bad_event("a table map");
    ByteReader sizes(in.packed_text());
    std::vector<LoggedColumn> columns(types.size());
    CountedColumns counted;
    for (std::size_t c = 0; c < columns.size(); c++) {
        columns[c].type = static_cast<ColumnType>(types[c]);
        read_column_sizes(sizes, columns[c]);
        counted.add(columns[c], is_mariadb);
    }
    in.take((columns.size() + 7) / 8);  // which of them may be NULL
    bool is_sound = sizes.ok() && sizes.at_end();
    while (is_sound && !in.at_end()) {
        const std::uint8_t field = in.u8();
        ByteReader value(in.packed_text());
        is_sound = read_metadata(field, value, columns, counted) && value.ok();
    }
    if (!is_sound || !in.ok()) return bad_event("a table map");
    return columns;
}

Status RowImage::read(ByteReader& in, const std::vector<LoggedColumn>& columns, const ToUtf8& to_utf8) {
    const std::string_view nulls = in.take((columns.size() + 7) / 8);
    cells.assign(columns.size(), {});
    texts.resize(columns.size());
    for (std::size_t c = 0; c < columns.size() && in.ok(); c++) {
        if (has_bit(nulls, c)) continue;
        texts[c].clear();
        TRY(append_cell(in, columns[c], to_utf8, texts[c]));
        cells[c] = {DatabaseCell::State::text, texts[c]};
    }
    return in.ok() ? Status() : bad_event("a row");
}

}  // namespace weir::adapters::mysql
